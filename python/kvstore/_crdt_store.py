"""Keeps a CRDTValue under a key, so that the server needs no merge code. Go's crdtstore uses the same protocol.

The key is a hash with one field per site. A field has the whole state as its site last wrote it:

    crdt:<site>:<lineage>:<version>  ->  json <type name> <state>

A read merges all fields. A write:

1. Reads all fields, asks INFO for the site_id and the run_id, and merges the other fields into the site's own.
2. Applies the change.
3. Replaces the site's field, if that is still the field that was read (compare-and-set). Otherwise the write starts again.

Each write has a random version, so a field is never overwritten, and is deleted only by a writer who has merged it. A
site that is restored from a backup therefore cannot destroy the later state that other sites hold for it. Its next write
after they reconnect folds its two fields into one.

Counters and sets need a writer ID that never forgets its own changes. A site forgets when it is restored, which gives it
a new run_id, and when the key is deleted or expires, after which its field starts a new random lineage. So the writer ID
is made of both. A server that is no site is site 0; its lost history never comes back, so its run_id is left out.
"""

import functools
import hashlib
import json
import random
import re
import secrets
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import redis

from ._crdt_value import SHIPPED, CRDTValue, V, check_class, merged, storable
from ._crdt_writes import ContentionError as ContentionError
from ._crdt_writes import CRDTError as CRDTError
from ._crdt_writes import Merging, Site, note_read, updated
from ._steps import Key, Pause, Steps, ttl_millis

ATTEMPTS = 100
_BACKOFF_SECONDS_MIN, _BACKOFF_SECONDS_MAX = 0.002, 0.25

_FIELD = re.compile(r"crdt:([0-9]{1,3}):([0-9a-f]{16}):[0-9a-f]{16}")
_INFO = re.compile(r"\n(run_id|crdt_site_id):(\w+)")
_CONTENT = re.compile(r'json ("(?:[^"\\]|\\.)*") (.*)', re.DOTALL)

# ARGV: the site's prefix, the new field, its content, the TTL in milliseconds (0 keeps, -1 removes), whether the key
# existed, and the fields to replace. HSET comes before HDEL, because a hash that becomes empty loses its TTL.
_REPLACE = """
local present, replaced = {}, {}
for i = 6, #ARGV do replaced[ARGV[i]] = true end
local fields = redis.call('HKEYS', KEYS[1])
for _, field in ipairs(fields) do present[field] = true end
if present[ARGV[2]] then return 1 end -- the client has sent this write again
if ARGV[5] == '1' and #fields == 0 then return 0 end
for field in pairs(replaced) do if not present[field] then return 0 end end
for _, field in ipairs(fields) do
  if field:sub(1, #ARGV[1]) == ARGV[1] and not replaced[field] then return 0 end
end
if not redis.acl_check_cmd('HDEL', KEYS[1], ARGV[2]) or ARGV[4] == '-1' and not redis.acl_check_cmd('PERSIST', KEYS[1])
  or tonumber(ARGV[4]) > 0 and not redis.acl_check_cmd('PEXPIRE', KEYS[1], ARGV[4]) then
  return redis.error_reply('NOPERM writing a CRDT needs HDEL, and PEXPIRE or PERSIST to change its TTL')
end
redis.call('HSET', KEYS[1], ARGV[2], ARGV[3])
for i = 6, #ARGV do redis.call('HDEL', KEYS[1], ARGV[i]) end
if ARGV[4] == '-1' then redis.call('PERSIST', KEYS[1]) elseif ARGV[4] ~= '0' then redis.call('PEXPIRE', KEYS[1], ARGV[4]) end
return 1
"""
_KEEP_TTL, _REMOVE_TTL = 0, -1


class WrongTypeError(CRDTError):
    """The key holds another type than the one that was asked for."""


class DamagedFieldError(CRDTError):
    """A field of the hash cannot be decoded. After HDEL key field, the key has what the other fields have."""

    def __init__(self, key: Key, field: str, cause: str) -> None:
        super().__init__(key, field, cause)
        self.key, self.field, self._cause = key, field, cause

    def __str__(self) -> str:
        return f"field {self.field!r} of key {self.key!r} cannot be decoded: {self._cause}"


class _Field(NamedTuple):
    name: str
    site: int
    lineage: str
    type_name: str
    state: str


def _text(reply: str | bytes) -> str:
    return reply.decode(errors="surrogateescape") if isinstance(reply, bytes) else reply


def _read(key: Key) -> Steps[list[_Field]]:
    try:
        reply: Mapping[Any, Any] = yield ("HGETALL", key)
    except redis.ResponseError as error:
        if str(error).startswith("WRONGTYPE"):
            raise WrongTypeError(f"key {key!r} holds no CRDTValue: it is not a hash") from error
        raise
    fields = []
    for name, content in sorted((_text(name), _text(content)) for name, content in reply.items()):
        if not (parts := _FIELD.fullmatch(name)):
            raise WrongTypeError(f"key {key!r} holds no CRDTValue: it has the field {name[:60]!r}")
        if content.startswith("go "):
            raise WrongTypeError(f"key {key!r} holds a CRDT of the Go library")
        try:
            if not (body := _CONTENT.fullmatch(content)):
                raise ValueError("unknown format")
            fields.append(_Field(name, int(parts[1]), parts[2], json.loads(body[1]), body[2]))
        except ValueError as error:
            raise DamagedFieldError(key, name, str(error)) from error
    return fields


def _merge_fields(key: Key, fields: list[_Field], cls: type[V]) -> V | None:
    states = []
    for field in fields:
        if field.type_name != cls.crdt_name:
            raise WrongTypeError(f"key {key!r} holds a {field.type_name[:60]!r} in {field.name!r}, not a {cls.crdt_name!r}")
        try:
            states.append(cls.deserialize(field.state))
        except Exception as error:  # from_dict() is the user's, and may raise anything
            raise DamagedFieldError(key, field.name, f"{type(error).__name__}: {error}") from error
    return functools.reduce(merged, states) if states else None


def _write(key: Key, cls: type[V], next_value: Callable[[V | None, Site], V], millis: int, attempts: int) -> Steps[tuple[str, V]]:
    """Returns the stored result, encoded and decoded."""
    if attempts < 1:
        raise ValueError(f"attempts must be 1 or more, not {attempts}")
    backoff = _BACKOFF_SECONDS_MIN
    for attempt in range(attempts):
        if attempt:
            yield Pause(random.uniform(0, backoff))
            backoff = min(2 * backoff, _BACKOFF_SECONDS_MAX)
        fields = yield from _read(key)
        # After the read, so that restored data never gets an earlier run_id. Under this name, redis-py leaves the reply unparsed.
        info = dict(_INFO.findall(_text((yield ("INFO server", "crdt")))))
        site = int(info.get("crdt_site_id", 0))
        lineage = next((field.lineage for field in fields if field.site == site), secrets.token_hex(8))
        digest = hashlib.sha256(f"{lineage}:{info['run_id'] if site else ''}".encode()).hexdigest()
        own = [field for field in fields if field.site in (site, 0)]
        others = [field for field in fields if field.site not in (site, 0)]
        here = Site(f"{site}-{digest[:16]}", [field.state for field in fields], [field.state for field in others if site])
        own.sort(key=lambda field: field.site == 0)  # the first field keeps its local state
        state, value = storable(next_value(_merge_fields(key, own + others, cls), here))
        prefix, content = f"crdt:{site}:", f"json {json.dumps(cls.crdt_name)} {state}"
        name = f"{prefix}{lineage}:{secrets.token_hex(8)}"
        if (yield ("EVAL", _REPLACE, 1, key, prefix, name, content, millis, int(bool(fields)), *(field.name for field in own))):
            return state, value
    raise ContentionError(f"key {key!r} was changed by other clients during each of {attempts} attempts")


def crdt_get(key: Key, cls: type[V]) -> Steps[V | None]:
    """The merge of all writes that this site has received, or None if there is no such key."""
    check_class(cls)
    fields = yield from _read(key)
    if (value := _merge_fields(key, fields, cls)) is not None:
        note_read(value, [field.state for field in fields])
    return value


def crdt_merge(key: Key, value: V, ttl: float | None = None, *, attempts: int = ATTEMPTS) -> Steps[V]:
    """Merges a value into the stored one, and returns the result. Without ttl, the key keeps its TTL."""
    return (yield from _merge_into(key, value, ttl_millis(ttl) or _KEEP_TTL, attempts))


def crdt_update(
    key: Key,
    cls: type[V],
    change: Callable[[V], object],
    ttl: float | None = None,
    *,
    initial: Callable[[], V] | None = None,
    attempts: int = ATTEMPTS,
) -> Steps[V]:
    """Applies change(value) to the stored value, atomically within the site, and returns the result.

    A missing key starts as initial(), or else as cls(). change is called again if another client has written first, so it
    must have no other effects. Without ttl, the key keeps its TTL.
    """
    check_class(cls)
    next_value = functools.partial(updated, cls, change, initial)
    state, value = yield from _write(key, cls, next_value, ttl_millis(ttl) or _KEEP_TTL, attempts)
    note_read(value, [state])
    return value


def set_value(key: Key, value: CRDTValue, ttl: float | None) -> Steps[CRDTValue]:
    """crdt_merge for set(), which removes the TTL unless it is given one."""
    return (yield from _merge_into(key, value, ttl_millis(ttl) or _REMOVE_TTL, ATTEMPTS))


def _merge_into(key: Key, value: V, millis: int, attempts: int) -> Steps[V]:
    if not isinstance(value, CRDTValue):
        raise TypeError(f"expected a CRDTValue, not {type(value).__name__}")
    merging = Merging(value)
    return merging.finish(*(yield from _write(key, type(value), merging.next_value, millis, attempts)))


def shipped_value(key: Key) -> Steps[Any]:
    """value() of the shipped type that a key holds, or None if there is no such key."""
    if not (fields := (yield from _read(key))):
        return None
    if (cls := SHIPPED.get(fields[0].type_name)) is None:
        raise WrongTypeError(f"key {key!r} holds a {fields[0].type_name[:60]!r}: read it with crdt_get(key, that class)")
    value: Any = _merge_fields(key, fields, cls)
    return value.value()
