"""Keeps a value that was read, and is merged back, from counting under a replica ID that it shares with other readers.

There is no change function to try, and a count under an ID looks like a maximum under a setting. So the write is refused only
if the part also has the name of an ID. Otherwise the write is made, with a warning.
"""

import contextlib
import functools
import logging
import re
import weakref
from collections.abc import Callable, Hashable, Iterable
from typing import Any, NamedTuple

from . import _crdt_identity as identity
from ._crdt_paths import Path, leaves, own_attributes, part, show
from ._crdt_value import CRDTValue, V, merged

log = logging.getLogger("kvstore")

_WRITERS = "node|replica|site|actor|writer|peer|process|worker|server|host|region|dc|instance|client|device|origin|me|my|self"
_ID_NAME = re.compile(rf"(?:.*_)?(?:{_WRITERS})(?:_?(?:id|name|index|idx))?|_*(?:id|pid|i|idx|index)", re.IGNORECASE)
_WORD = re.compile(r"[^\W_]+")

# The encoded states from which each living value was read, by id(value). Single operations on a dict need no lock.
_read_from: dict[int, list[str]] = {}


def note_read(value: CRDTValue, states: list[str]) -> None:
    """Remembers that a value has its IDs from the store."""
    if own_attributes(value):
        with contextlib.suppress(TypeError):  # a subclass of tuple or int has no weak references
            weakref.finalize(value, functools.partial(_read_from.pop, id(value), [])).atexit = False
            _read_from[id(value)] = states


def note_merged(value: CRDTValue, state: str) -> None:
    """Remembers that the store has what a value has counted so far, and its local state."""
    if states := _read_from.get(id(value)):
        _read_from[id(value)] = [_merge_all(type(value), [state, *states]).serialize()]


def note_own_id(value: CRDTValue) -> None:
    """Remembers that the IDs of a value are no longer those of the store."""
    _read_from.pop(id(value), None)


def _merge_all(cls: type[V], states: Iterable[str]) -> V:
    return functools.reduce(merged, map(cls.deserialize, states))


class Borrowed(NamedTuple):
    """The stored IDs under which a value has counted since it was read."""

    ids: identity.IDs
    read: CRDTValue | None = None

    def is_overtaken(self, stored: V, site: identity.Site, start: Callable[[], V | None]) -> bool:
        """Reports whether the store has other counts under an ID by now. Raises SharedIDError for an ID of another site."""
        if self.read is None or not self.ids:
            return False
        cls, counts_under = type(stored), _counting(self.read, stored)
        for path, item in self.ids.items():
            try:
                identity.require_own(cls, {path: item}, site, start)
                if not counts_under(item):
                    continue
                if _has_name_of_id(path):
                    return True
            except identity.SharedIDError:
                if _has_name_of_id(path):
                    raise
            _warn_once(show(cls, path))
        return False


def borrowed(value: CRDTValue) -> Borrowed:
    if not (states := _read_from.get(id(value))):
        return Borrowed({})
    read = _merge_all(type(value), states)
    counts_under = _counting(read, value)

    def is_id(path: Path, item: Any) -> bool:
        """A number may equal a key by chance."""
        return counts_under(item) and (type(item) not in (int, float) or _has_name_of_id(path))

    return Borrowed(identity.unreplicated_ids(read, value, is_id), read)


def _has_name_of_id(path: Path) -> bool:
    names = [name for step in path if isinstance(name := step if isinstance(step, str) else step[0], str)]
    return bool(_ID_NAME.fullmatch(names[-1]))


def _counting(old: CRDTValue, new: CRDTValue) -> Callable[[Any], bool]:
    """A function that reports whether the new value has another count under an ID, or a new tag of the ID and a number."""
    had, keys = leaves(old, {}), set[Any]()
    for path, item in leaves(new, {}).items():
        if path in had and (type(item) not in (int, float) or had[path] == item):
            continue
        for end, step in enumerate(path):
            if isinstance(step, str):
                continue
            if isinstance(parent := part(new, path[:end]), tuple):
                if type(item) is int and end == len(path) - 1 and had.get(path) == item - 1:  # a Lamport timestamp
                    keys.update(inner for inner in parent if type(inner) is not int and isinstance(inner, Hashable))
            elif type(item) is int or type(item) is float and end == len(path) - 1:
                keys.update(_pieces(step[0]))
            elif isinstance(step[0], tuple | str) and any(map(_has_number, pieces := _pieces(step[0]))):
                keys.update(pieces)
    words = {word for key in keys if type(key) is str for word in _WORD.findall(key)}

    def counts_under(item: Any) -> bool:
        if item in keys or str(item) in keys:
            return True
        may_be_word = type(item) is str and words.issuperset(_WORD.findall(item))
        return may_be_word and any(identity.has_word(key, item) for key in keys)

    return counts_under


def _pieces(key: Hashable) -> list[Hashable]:
    """A key, and all that is nested in it."""
    return [key, *(piece for inner in key for piece in _pieces(inner))] if isinstance(key, tuple) else [key]


def _has_number(piece: Hashable) -> bool:
    return type(piece) is int or type(piece) is str and any(map(str.isdigit, _WORD.findall(piece)[1:]))


@functools.lru_cache(maxsize=256)
def _warn_once(name: str) -> None:
    log.warning("several writers change numbers under %s: if that is a replica ID, counts are lost, so use crdt_update()", name)
