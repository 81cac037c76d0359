"""The experiments of check_laws(). They find two ways to lose changes that a lawful merge() does not prevent.

A shared ID: a replica ID in an attribute is stored with the state, so all sites count under the same ID, and a merge keeps
only the greatest count. A reset part: a sequence number that merge() or the encoding resets repeats its tags.

An experiment runs the user's change many times, on copies. No write does that.
"""

import contextlib
import copy
import uuid
from collections.abc import Callable, Iterator
from typing import Any, Generic

from ._crdt_attributes import CONTENT
from ._crdt_paths import ABSENT, Parts, Path, assign, changes, children, is_plain, part
from ._crdt_value import CRDTValue, V, changed, copied, merged
from ._crdt_writes import as_computed

_SETTINGS_MAX, _SETTINGS_DEPTH_MAX = 32, 4  # a larger or deeper container is data, and is not searched for an ID

Places = set[tuple[Path, Any]]  # where a change has written: each path, with its text or tuple, which may be a tag


def plain_parts(item: Any, path: Path = ()) -> Parts:
    """Each part that has the type of a replica ID."""
    if is_plain(item) or type(item) is uuid.UUID:
        return {} if path[-1] == CONTENT or type(item) is bool else {path: item}
    found: Parts = {}
    inner = children(item)
    if len(path) <= _SETTINGS_DEPTH_MAX and (isinstance(item, CRDTValue) or len(inner) <= _SETTINGS_MAX):
        for step, child in inner.items():
            found |= plain_parts(child, (*path, step))
    return found


def _other_id(item: Any, step: int = 1) -> Any:
    if type(item) is tuple:
        return tuple(_other_id(inner, step) for inner in item)
    if type(item) is uuid.UUID:
        return uuid.UUID(int=item.int ^ step)
    return item + step if type(item) in (int, float) else b"other%d" % step if type(item) is bytes else f"other{step}"


def unreplicated(value: CRDTValue, parts: Parts) -> Parts:
    """Those of the parts on which two copies that differ in them do not agree after a merge."""

    def is_replicated(path: Path, *items: Any) -> bool:
        try:
            pairs = ([assign(copied(value), {path: item}) for item in order] for order in (items, items[::-1]))
            left, right = (part(merged(*pair), path) for pair in pairs)
        except Exception:  # merge() is the user's, and may insist that two copies agree on a setting
            return True
        return bool(left == right and left in items)

    return {path: item for path, item in parts.items() if not is_replicated(path, _other_id(item), _other_id(item, 2))}


def _places(written: Parts) -> Places:
    return {(path, None if type(item) in (int, float) else item) for path, item in written.items()}


class Probe(Generic[V]):
    """One change of one stored value, at the site of a writer. The change must draw the same random numbers in each run."""

    def __init__(self, before: V, change: Callable[[V], object], writer: str) -> None:
        self._before, self._change, self._writer = before, change, writer

    def _run(self, value: V, writer: str = "") -> V:
        return changed(value, self._change, writer or self._writer)

    def _effects(self, start: V, writer: str = "") -> tuple[Parts, Parts]:
        """What the change writes, and what it writes when it is made a second time."""
        once = self._run(copy.deepcopy(start), writer)
        return changes(start, once), changes(once, self._run(copy.deepcopy(once), writer))

    def shared_id(self, starts: list[V]) -> Path | None:
        """The part under which the change counts, or () for an ID that only the values of initial() have.

        1. Two sites write the same, in their first change and in their second. So a merge loses the changes of one site.
        2. With another ID, the change writes elsewhere, and a merge keeps both changes. So the type expects IDs to differ.
        """
        before = self._before
        try:
            first, second = self._effects(before)
            their_first, their_second = self._effects(before, "another site")
        except Exception:  # the change is the user's, and may refuse to be made again
            return None
        # A number that differs from run to run, such as the time, is no count. Its key may still be a tag.
        firsts = _places(first) & _places(their_first)
        seconds = {
            (path, item) for path, item in _places(second) & _places(their_second)
            if path not in first or second[path] == their_second[path]
        }
        if not firsts or not seconds:
            return None

        def is_id(other: V) -> bool:
            moved_first, moved_second = self._effects(other)
            if firsts <= _places(moved_first) or seconds <= _places(moved_second):
                return False
            both = merged(copied(self._run(copied(before))), copied(self._run(other)))
            kept = _places(changes(before, both))
            return bool(kept & firsts - _places(moved_first) and kept & _places(moved_first) - _places(first))

        constants = {path: item for path, item in plain_parts(before).items() if path not in first}
        for path, item in unreplicated(before, constants).items():
            try:
                if is_id(assign(copied(before), {path: _other_id(item)})):
                    return path
            except Exception:  # a type with fixed members raises for another ID
                if any((item,) in place or item in place for place, _ in firsts & seconds):
                    return path
        for other in self._in_process(starts):
            with contextlib.suppress(Exception):  # the change and merge() are the user's
                if is_id(other):
                    return ()
        return None

    def _in_process(self, starts: list[V]) -> Iterator[V]:
        """The stored state in copies that have never left their process, as the author of a textbook type has in mind."""
        for start in starts:
            try:
                yield merged(copy.deepcopy(start), copied(self._before))
            except Exception:  # the value need not allow a deep copy
                return

    def reset_part(self) -> Path | None:
        """A part that the change sets, that the next change does not get back, and without which it has another effect."""
        before, after = self._before, self._run(copied(self._before))
        stored = merged(copied(as_computed(copied(before), copied(after))), copied(before))
        lost = {
            path: item for path, item in changes(before, after).items()
            if part(after, path) != part(stored, path) in (ABSENT, part(before, path))
        }

        def effect(kept: Parts) -> Parts:
            value = self._run(assign(copied(stored), kept))
            return {path: item for path, item in changes(stored, copied(value)).items() if path not in lost}

        for path in lost:
            try:
                first, second = effect(lost), effect(lost)
                without = effect({other: item for other, item in lost.items() if other != path})
            except Exception:  # the change is the user's, and may refuse to be made again
                continue
            # What differs between two equal runs, such as the time, says nothing.
            stable = first.keys() & second.keys()
            differs = any(key not in without or first[key] == second[key] != without[key] for key in stable)
            if differs or first == second != without:
                return path
        return None
