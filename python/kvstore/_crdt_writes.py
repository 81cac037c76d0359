"""Computes the value that a write stores. A change runs once, and its result is stored as computed.

A site's field is the site's replica, so it keeps the local state of a change: the parts that merge() leaves alone, such as
a sequence number. But a site's first replica is a copy of another site's, node_id included. If two replicas count under one
ID, a merge keeps only the greater count. So a write refuses to count under a node_id that another site has stored.
check_laws() finds the shared IDs that have other names.
"""

import contextlib
import functools
import weakref
from collections.abc import Callable
from typing import Generic, NamedTuple

from ._crdt_attributes import alike
from ._crdt_paths import Path, changes, children, node_ids, show
from ._crdt_value import (
    SHIPPED,
    CRDTValue,
    V,
    canonical,
    changed,
    constructed,
    copied,
    inherits_merge,
    merged,
    storable,
    warn_once,
)

# The encoded states from which each living value was read, by id(value). Single operations on a dict need no lock.
_read_from: dict[int, list[str]] = {}


class CRDTError(Exception):
    """A stored CRDT cannot be read or written. Nothing was changed."""


class ContentionError(CRDTError):
    """Other clients have written first: in every attempt, or to a count that the value has changed since it was read."""


class Site(NamedTuple):
    """The site of a write, with the encoded states of all fields of the key, and of those that other sites write."""

    writer: str
    states: list[str]
    others: list[str]


def note_read(value: CRDTValue, states: list[str]) -> None:
    """Remembers that a value has its node_id and its local state from the store."""
    if type(value) not in SHIPPED.values():
        with contextlib.suppress(TypeError):  # a subclass of tuple or int has no weak references
            weakref.finalize(value, functools.partial(_read_from.pop, id(value), [])).atexit = False
            _read_from[id(value)] = states


def _counts(before: CRDTValue, after: CRDTValue, node_id: object) -> set[Path]:
    """The numbers that have changed under a key that is the node_id."""
    return {path for path, item in changes(before, after).items() if type(item) in (int, float) and (node_id,) in path}


def require_own_ids(before: CRDTValue, after: CRDTValue, site: Site) -> None:
    """Raises for a count under a node_id that another site has stored, unless the count is under the writer ID too."""
    for path, node_id in node_ids(after).items():
        # The encoded states are searched, because from_dict() may give each value the node_id of its own process.
        member = f'"node_id":{canonical(node_id)}'
        if any(member + end in state for state in site.others for end in ",}"):
            if any(site.writer not in repr(count) for count in _counts(before, after, node_id)):
                raise CRDTError(
                    f"the change counts under {show(type(after), path)} {node_id!r:.60}, which another site has stored, so a "
                    "merge would lose counts: count under writer_id() in crdt_update()"
                )


def as_computed(before: V, after: V) -> V:
    """The value after a change, with whatever merge() would bring back from before. The caller gives both up.

    A field may be replaced only by a state that has merged it, so a change cannot lower a maximum. after is both the
    receiver, whose local state stays, and the last argument, which wins where merge() takes the other value as the newer.
    """
    return merged(merged(storable(after)[1], before), after)


def _warn_of_unmerged(value: CRDTValue, other: CRDTValue) -> None:
    """Warns of each attribute that a subclass adds to a shipped class without merging it, and in which two copies differ."""
    if inherits_merge(cls := type(value)):
        theirs = children(other)
        for name, item in children(value).items():
            if not alike(item, theirs.get(name)):
                warn_once(cls, f"a change of {show(cls, (name,))} reaches no other copy, because merge() leaves it out: merge it")


def updated(cls: type[V], change: Callable[[V], object], initial: Callable[[], V] | None, stored: V | None, site: Site) -> V:
    """The value that crdt_update() stores."""
    before = storable(constructed(cls, initial))[1] if stored is None else stored
    after = changed(copied(before), change, site.writer)
    if cls in SHIPPED.values():  # which count under the writer ID, and have no local state
        return merged(before, after)
    if site.others:
        require_own_ids(before, after, site)
        _warn_of_unmerged(after, before)
    return as_computed(before, after)


class Merging(Generic[V]):
    """One crdt_merge(). A value that was read from the store is a change of what was read. Any other is the caller's replica."""

    def __init__(self, value: V) -> None:
        self._value, self._cls = value, type(value)
        self._state, self._written = storable(value)
        self._read = _read_from.get(id(value))

    def next_value(self, stored: V | None, site: Site) -> V:
        if stored is None:
            return self._cls.deserialize(self._state)
        if self._read == site.states and len(site.states) == 1 and not site.others:
            return as_computed(stored, self._cls.deserialize(self._state))
        if self._read and (ids := node_ids(self._written)):
            read = functools.reduce(merged, map(self._cls.deserialize, self._read))
            require_own_ids(read, self._written, site)
            for path, node_id in ids.items():
                if _counts(read, self._written, node_id) & _counts(read, stored, node_id):
                    name, advice = show(self._cls, path), "read the key again, or use crdt_update()"
                    raise ContentionError(f"another client has counted under {name} meanwhile: {advice}")
            if ids != node_ids(read):  # the caller has set its own ID, so the site need not keep a copy of another site's
                return as_computed(stored, self._cls.deserialize(self._state))
        result = merged(stored, self._cls.deserialize(self._state))
        _warn_of_unmerged(self._written, result)
        return result

    def finish(self, state: str, result: V) -> V:
        """The stored result. The owner of a replica gets it under the replica's node_id, and can go on counting."""
        ids = node_ids(self._written)
        if self._read:
            _read_from[id(self._value)] = [self._state]
        if ids and (not self._read or ids != node_ids(result)):
            return merged(self._cls.deserialize(self._state), result)
        note_read(result, [state])
        return result
