"""Computes the value that a write stores: the merge of the stored value with the changed or the given one.

A write raises only if it collides with another, or for a loss that it can prove.
A suspicion is a warning, and check_laws() is the strict place.
"""

import contextlib
import dis
import functools
import inspect
import re
import weakref
from collections.abc import Callable
from typing import Generic

from . import _crdt_identity as identity
from . import _crdt_local as local
from ._crdt_identity import Site
from ._crdt_paths import ABSENT, Entries, Parts, Path, assign, entries, part, show, split
from ._crdt_value import (
    SHIPPED,
    CRDTValue,
    V,
    changed,
    constructed,
    copied,
    inherits_merge,
    merged,
    needs_no_arguments,
    storable,
    warn_once,
)

# The encoded states from which each living value was read, by id(value). Single operations on a dict need no lock.
_read_from: dict[int, list[str]] = {}

# Programs rely on a ContentionError for a count under these names, and on none under others.
_WRITERS = "node|replica|site|actor|writer|peer|process|worker|server|host|region|dc|instance|client|device|origin|me|my|self"
_ID_NAME = re.compile(rf"(?:.*_)?(?:{_WRITERS})(?:_?(?:id|name|index|idx))?|_*(?:id|pid|i|idx|index)", re.IGNORECASE)


class CRDTError(Exception):
    """A stored CRDT cannot be read or written. Nothing was changed."""


class ContentionError(CRDTError):
    """Other clients have written first: in every attempt, or to a count that the value has changed since it was read."""


def note_read(value: CRDTValue, states: list[str]) -> None:
    """Remembers that a value has its IDs and its local state from the store."""
    if type(value) not in SHIPPED.values():
        with contextlib.suppress(TypeError):  # a subclass of tuple or int has no weak references
            weakref.finalize(value, functools.partial(_read_from.pop, id(value), [])).atexit = False
            _read_from[id(value)] = states


def updated(cls: type[V], function: Callable[[V], object], initial: Callable[[], V] | None, stored: V | None, site: Site) -> V:
    """The value that crdt_update() stores. The merge drops a change that merge() would undo."""
    before = storable(constructed(cls, initial))[1] if stored is None else stored
    if cls in SHIPPED.values():  # which count under the writer ID, and have no local state
        return merged(before, changed(copied(before), function, site.writer))
    change = identity.Change(before, function, site, initial)
    update = change.update()
    identity.warn_of_sharing(cls, update.suspects)
    for path, item in update.replaced.items():
        if item != site.writer:
            identity.warn_of_sharing(cls, {path: item})
        elif initial:
            warn_once(cls, f"writers share {show(cls, path)}, so the writer ID has taken its place: count under writer_id()")
    if site.has_other_writers and not site.own_states and not update.replaced:
        _warn_of_ignored_initial(change)
    old = change.state if update.before is before else update.before.serialize()
    outcome = local.merge(update.before, old, update.after, update.after, lambda: change.start)
    keeps = not site.number and not update.replaced
    local.warn_of_loss(cls, outcome.reset if keeps else outcome.reset | outcome.left_alone)
    return assign(outcome.result, outcome.left_alone) if keeps else outcome.result


def _warn_of_ignored_initial(change: identity.Change[V]) -> None:
    """For an ID that labels nothing in the state, such as one that is hashed."""
    if change.initial and change.start is not None:
        own = {path: item for path, item in identity.possible_ids(change.start) if part(change.before, path) != item}
        for path in identity.unreplicated(change.cls, change.state, own):
            name = show(change.cls, path)
            warn_once(change.cls, f"changes see the stored {name}, not that of initial(): if it is an ID, use writer_id()")


def _keeps_maxima(cls: type, name: object) -> bool:
    """Reports whether a class stores a max() under an attribute outside merge(), and none of its methods adds or subtracts."""
    codes = {key: method.__code__ for key, method in inspect.getmembers(cls, inspect.isfunction)}
    merging, found = ("merge", *getattr(codes.get("merge"), "co_names", ())), False
    for key, code in codes.items():
        words = {word for step in dis.get_instructions(code) for word in (step.opname, step.argrepr)}
        if code.co_flags & inspect.CO_VARARGS or not words.isdisjoint({"+", "+=", "-", "-="}):  # a decorator may hide a sum
            return False
        found |= key not in merging and "STORE_SUBSCR" in words and {name, "max"} <= set(code.co_names)
    return found


def _may_be_id(value: CRDTValue, path: Path) -> bool:
    holder, rest = split(path)
    names = [name for step in rest if isinstance(name := step if isinstance(step, str) else step[0], str)]
    return bool(_ID_NAME.fullmatch(names[-1])) and not _keeps_maxima(type(part(value, holder)), rest[0])


def _require_no_collision(value: CRDTValue, ids: Parts, ours: Entries, theirs: Entries) -> None:
    """Raises if two writers have changed one count, made one tag, or advanced one sequence number. A merge would keep one."""
    both = {path: entry for path, entry in ours.items() if path in theirs}
    has_sequence = any(type(old := part(value, path)) is int and old + 1 in (ours[path][0], theirs[path][0]) for path in both)
    for path, item in ids.items():
        if identity.counts(theirs if has_sequence else both, item) and _may_be_id(value, path):
            name = show(type(value), path)
            raise ContentionError(f"another client has counted under {name} meanwhile: read the key again, or use crdt_update()")


class Merging(Generic[V]):
    """One crdt_merge(). Local state belongs to a single server's copy if the value has the stored ID."""

    def __init__(self, value: V) -> None:
        self._value, self._cls = value, type(value)
        self._state, self._written = storable(value)
        self._read = _read_from.get(id(value))

    def _start(self) -> V | None:
        return self._cls() if needs_no_arguments(self._cls) else None

    def _decoded(self, states: list[str]) -> V:
        return functools.reduce(merged, map(self._cls.deserialize, states))

    def _into(self, value: V, states: list[str]) -> local.Merge[V]:
        """The merge into a value that the caller gives up, and that was decoded from these states."""
        old = states[0] if len(states) == 1 else value.serialize()
        return local.merge(value, old, self._written, self._cls.deserialize(self._state), self._start)

    def next_value(self, stored: V | None, site: Site) -> V:
        cls = self._cls
        if stored is None:
            return cls.deserialize(self._state)
        if cls in SHIPPED.values():
            return merged(stored, cls.deserialize(self._state))
        if self._read:
            return self._merged_back(stored, site, self._read)
        result = merged(stored, cls.deserialize(self._state))
        if inherits_merge(cls):
            local.warn_of_loss(cls, dict(local.dropped_parts(result, self._written, result)))
        elif not site.number and any(identity.possible_ids(result)):
            if self._has_stored_id(stored := self._decoded(site.states), result):
                assign(result, self._into(stored, site.states).left_alone)
        return result

    def _has_stored_id(self, stored: V, result: V) -> bool:
        """Reports whether the value has counted under the stored ID. A number may equal a key by chance."""
        ids = identity.labelling(stored, entries(stored, result))
        ids = {path: item for path, item in ids.items() if type(item) not in (int, float) or path[-1] == identity.NODE_ID}
        ids = {path: item for path, item in ids.items() if part(self._written, path) == item}
        if not ids or not any(local.dropped_parts(stored, self._written, result)):
            return False
        return bool(identity.unreplicated(self._cls, self._state, ids))

    def _merged_back(self, stored: V, site: Site, states: list[str]) -> V:
        cls, is_current = self._cls, states == site.states
        read = stored if is_current else self._decoded(states)
        written = entries(read, self._written)
        if site.has_other_writers or not is_current:
            ids = identity.unreplicated(cls, self._state, identity.labelling(read, written))
            meanwhile = entries(read, stored, limit=None) if ids else {}
            _require_no_collision(read, ids, written, meanwhile)
            shared = {path: item for path, item in ids.items() if site.has_other_writers or identity.counts(meanwhile, item)}
            identity.warn_of_sharing(cls, shared)
        edits = self._into(read, states)
        result = edits.result if is_current else merged(stored, cls.deserialize(self._state))
        written = {path: entry for path, entry in written.items() if path not in edits.left_alone}
        ids = {path: item for path, item in edits.left_alone.items() if isinstance(item, str | bytes | tuple)}
        has_own_id = any(path[-1] == identity.NODE_ID or identity.counts(written, item) for path, item in ids.items())
        if has_own_id or site.number:
            lost = {path: item for path, item in edits.left_alone.items() if not has_own_id or path not in ids}
            local.warn_of_loss(cls, edits.reset | lost)
            return result
        # A sequence number that another client has advanced meanwhile must not go back.
        numbers = {path: item for path, item in edits.left_alone.items() if type(item) is type(part(result, path)) is int}
        behind = {path: item for path, item in numbers.items() if part(read, path) != part(result, path) > item}
        local.warn_of_loss(cls, edits.reset | behind)
        return assign(result, {path: item for path, item in edits.left_alone.items() if path not in behind})

    def finish(self, result: V) -> V:
        """The stored result as the copy of the writer who has merged, so that the writer can go on counting in it."""
        if self._cls in SHIPPED.values():
            return result
        own = {path: item for path, item in identity.node_ids(self._written).items() if part(result, path) not in (item, ABSENT)}
        if own := identity.unreplicated(self._cls, self._state, own):
            _read_from.pop(id(result), None)
            _read_from.pop(id(self._value), None)
            if any(local.dropped_parts(assign(result, own), self._written, result)):
                assign(result, self._into(copied(result), []).left_alone)
        elif self._read:
            _read_from[id(self._value)] = [self._state]
        return result
