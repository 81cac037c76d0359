"""What the methods of both servers send, and what they make of the replies. _steps.py has the form."""

import builtins
import json
import re
from collections.abc import Iterable, Mapping
from typing import Any, Literal

import redis

from . import _crdt_store, _steps
from ._crdt_value import CRDTValue
from ._steps import Command, Key, Steps, Value

Document = Mapping[str, Any] | list[Any] | None
_DOCUMENT_DEPTH_MAX = 127
_NO_DOCUMENT = "Existing key has wrong Redis type"


def set(
    key: Key, value: Value | Iterable[Value] | CRDTValue | Document, ttl: float | None = None,
    crdt_type: Literal["lww", "orset", "counter", "json"] = "lww",
) -> Steps[bool]:
    """Replaces a key, which then lives for ttl seconds, or for ever.

    crdt_type says what it becomes, and so how sites merge it: "lww" a string, "orset" a set of the
    items of value or of that one value, "counter" an integer for crdt_increment, "json" a JSON document.
    A CRDTValue is merged into the stored one.
    """
    if isinstance(value, CRDTValue):
        yield from _crdt_store.set_value(key, value, ttl)
        return True
    millis = _steps.ttl_millis(ttl)
    command: Command
    if crdt_type == "lww":
        command = ("SET", key, _value(value))
        yield command if millis is None else (*command, "PX", millis)
        return True
    if crdt_type == "json":
        yield from _set_document(key, value, millis)
        return True
    if crdt_type == "orset":
        if isinstance(value, dict) or not isinstance(value, (Iterable, int, float)):
            raise TypeError(f"an orset is made of a list or a set, or of one value, not of {type(value).__name__}")
        members = [_value(member) for member in ([value] if isinstance(value, (str, bytes, int, float)) else value)]
        command = ("CRDT.SET", key, "ORSET", *members) if members else ("DEL", key)
    elif crdt_type == "counter":
        command = ("CRDT.SET", key, "COUNTER", _integer(value))
    else:
        raise ValueError(f'crdt_type must be "lww", "orset", "counter" or "json", not {crdt_type!r}')
    yield command if millis is None else [command, ("PEXPIRE", key, millis)]
    return True


def _set_document(key: Key, value: object, millis: int | None) -> Steps[None]:
    text = json.dumps(value, allow_nan=False, ensure_ascii=False, separators=(",", ":")).encode()
    if _depth(value) > _DOCUMENT_DEPTH_MAX:
        raise ValueError(f"a document is nested at most {_DOCUMENT_DEPTH_MAX} deep")
    try:  # This deletes nothing. A server that refuses JSON writes says so here, before the transaction has deleted the key.
        yield ("JSON.DEL", key, "$[0:0]")
    except redis.ResponseError as error:
        if str(error) != _NO_DOCUMENT:
            raise
    commands: list[Command] = [("DEL", key), ("JSON.SET", key, "$", text)]
    yield commands if millis is None else [*commands, ("PEXPIRE", key, millis)]


def _depth(value: object) -> int:
    if isinstance(value, dict):
        value = list(value.values())
    return 1 + max(map(_depth, value), default=0) if isinstance(value, (list, tuple)) else 0


def get(key: Key) -> Steps[str | builtins.set[str] | Any | None]:
    """The text of a string or a counter, the members of a set, a JSON document, or None if there is no such key."""
    try:
        return (yield from _get_text_or_members(key))
    except redis.ResponseError as error:
        if str(error).startswith("WRONGTYPE") and (text := (yield from _document_text(key))) is not None:
            return json.loads(text)
        raise


def _document_text(key: Key) -> Steps[str | None]:
    try:  # The name is bytes, so that the decoder which client.json() installs leaves the reply alone.
        text: str | None = yield (b"JSON.GET", key)
    except redis.ResponseError:  # another type, or an older server
        return None
    return text


def _get_text_or_members(key: Key) -> Steps[str | builtins.set[str] | None]:
    try:
        text: str | None = yield ("GET", key)
        return text
    except redis.ResponseError as error:
        if not str(error).startswith("WRONGTYPE"):
            raise
    try:
        return builtins.set((yield ("SMEMBERS", key))) or None
    except redis.ResponseError as error:
        if str(error).startswith("WRONGTYPE"):
            error.add_note("get() reads strings, sets and JSON documents. A CRDTValue is read with crdt_get(key, its class).")
        raise


def delete(key: Key) -> Steps[bool]:
    """Removes a key, and says whether it was there."""
    return bool((yield ("DEL", key)))


def exists(key: Key) -> Steps[bool]:
    """Says whether a key is there."""
    return bool((yield ("EXISTS", key)))


def scan(cursor: int = 0, pattern: Key = "*", count: int = 10) -> Steps[tuple[int, list[str]]]:
    """The next cursor, which is 0 at the end, and those of about count keys that match."""
    cursor, keys = yield ("SCAN", cursor, "MATCH", pattern, "COUNT", count)
    return int(cursor), keys


def expire(key: Key, ttl: float) -> Steps[bool]:
    """Lets a key live for ttl seconds from now, and says whether it was there. 0 or less removes it."""
    return bool((yield ("PEXPIRE", key, _steps.millis(ttl))))


def ttl(key: Key) -> Steps[float | None]:
    """The seconds that a key has left; None if it does not expire, or is not there."""
    millis: int = yield ("PTTL", key)
    return millis / 1000 if millis >= 0 else None


def persist(key: Key) -> Steps[bool]:
    """Lets a key live for ever, and says whether it had a time to live."""
    return bool((yield ("PERSIST", key)))


def publish(channel: Key, message: Value) -> Steps[int]:
    """Sends a message, and says to how many subscribers."""
    return int((yield ("PUBLISH", channel, _value(message))))


def crdt_add(key: Key, item: Value) -> Steps[bool]:
    """Adds to a set, and says whether the item is new."""
    return bool((yield ("SADD", key, _value(item))))


def crdt_contains(key: Key, item: Value) -> Steps[bool]:
    """Says whether a set has an item."""
    return bool((yield ("SISMEMBER", key, _value(item))))


def crdt_increment(key: Key, amount: int = 1) -> Steps[int]:
    """Adds to a counter, and returns it. What several sites add at the same time is summed."""
    return int((yield ("INCRBY", key, _integer(amount))))


def crdt_decrement(key: Key, amount: int = 1) -> Steps[int]:
    """Subtracts from a counter, and returns it."""
    return int((yield ("DECRBY", key, _integer(amount))))


def crdt_value(key: Key) -> Steps[Any]:
    """What a key shows: a counter as int, a string, the members of a set, a document, value() of a type of kvstore.crdt, or None."""
    try:
        value = yield from _get_text_or_members(key)
    except redis.ResponseError as error:
        if not str(error).startswith("WRONGTYPE"):
            raise
    else:
        return int(value) if isinstance(value, str) and re.fullmatch(r"0|-?[1-9][0-9]{0,39}", value) else value
    if (text := (yield from _document_text(key))) is not None:
        return json.loads(text)
    return (yield from _crdt_store.shipped_value(key))


def _value(value: object) -> Value:
    if isinstance(value, bool) or not isinstance(value, (str, bytes, int, float)):
        raise TypeError(f"a value is str, bytes, int or float, not {type(value).__name__}: encode it, for example as JSON")
    # redis-py sends the repr() of a number, which for a subclass such as an IntEnum is no number.
    return int(value) if isinstance(value, int) else float(value) if isinstance(value, float) else value


def _integer(value: object) -> int:
    if isinstance(value, bool) or not isinstance(value, int):
        raise TypeError(f"a counter takes int, not {type(value).__name__}")
    if not -(2**63) <= value < 2**63:
        raise ValueError(f"a counter has 64 bits, too few for {value}")
    return int(value)
