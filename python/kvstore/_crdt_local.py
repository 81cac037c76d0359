"""Looks after local state: the parts of a value that a change sets, and that no merge carries to another copy.

A textbook CRDT may keep a sequence number beside its replica ID. A write stores the merge of the old and the new value,
which has the old number, so the next change would make the same tag again.

    the part is                         on a single server        at a site
    left alone by merge()               stored                    refused if the change depends on it, else a warning
    reset by merge() or the encoding    refused if the change depends on it

A site cannot keep local state, because a read merges the fields of all sites into one value. A part that merge() does
carry is not local: if the merge undoes its change, as a maximum undoes a decrease, then the type has decided so.
"""

import contextlib
import copy
import functools
import logging
import re
from collections.abc import Callable, Iterator
from typing import Any, Generic, NamedTuple

from . import _crdt_identity as identity
from ._crdt_attributes import alike
from ._crdt_paths import (
    ABSENT,
    SCALARS,
    SEQUENCES,
    Above,
    Parts,
    Path,
    assign,
    children,
    ends_walk,
    leaves,
    part,
    show,
    split,
    walk,
)
from ._crdt_value import CRDTValue, V, changed, converts_itself, copied, merged, merged_in, needs_no_arguments

log = logging.getLogger("kvstore")

Start = Callable[[], V | None]  # returns the caller's empty value, if there is one


class LocalStateError(TypeError):
    """A change depends on a part of the value that the write cannot keep."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self._name = name

    def __str__(self) -> str:
        return (
            f"{self._name} is changed, but merge() or to_dict() leaves it out, so the next change would start from its old "
            "value: keep it in a merged dict under writer_id(), or store and merge a sequence number with max()"
        )


class Merge(NamedTuple, Generic[V]):
    """The merge of a value with a later one, and the later one's local state, which the merge lacks."""

    result: V
    left_alone: Parts
    reset: Parts


def merge(before: V, after: V, start: Start[V]) -> Merge[V]:
    """Merges after into before, and changes neither."""
    result = merged_in(copied(before), copied(after))
    dropped = dict(_dropped(before, after, copied(result) if converts_itself(type(result)) else result))
    if not (local := _not_carried(dropped, before, after, start)):
        return Merge(result, {}, {})
    reverse, itself = (copied(merged(copied(after), copied(other))) for other in (before, after))
    left_alone = {path: item for path, item in local.items() if _equal(part(reverse, path), item)}
    return Merge(result, left_alone, {path: item for path, item in local.items() if not _equal(part(itself, path), item)})


def after_change(before: V, after: V, change: Callable[[V], object], writer: str, start: Start[V], keeps: bool) -> V:
    """The value to store after a change. keeps says whether the store has one copy, which can have local state."""
    outcome = merge(before, after, start)
    lost = outcome.reset if keeps else outcome.reset | outcome.left_alone
    lost = {path: item for path, item in lost.items() if part(before, split(path)[0]) is not ABSENT}
    if lost and _depends_on(lost, before, change, writer):
        culprit = next((path for path in lost if _depends_on({path: lost[path]}, before, change, writer)), next(iter(lost)))
        raise LocalStateError(show(type(before), culprit))
    if keeps:
        return assign(outcome.result, outcome.left_alone)
    _warn_of_loss(type(before), {path: item for path, item in lost.items() if path in outcome.left_alone})
    return outcome.result


class Edits(NamedTuple):
    """The local state that a value has got since it was read."""

    parts: Parts
    numbers: list[Path]
    """The parts that may be sequence numbers. With no change function to try, that is any int that recurs in the state."""
    has_new_id: bool
    """Whether the writer has assigned an ID, which makes the value another replica than the stored one."""

    def drop(self, cls: type) -> None:
        """Raises or warns for a write that cannot keep the parts."""
        if self.numbers:
            raise LocalStateError(show(cls, self.numbers[0]))
        if not self.has_new_id:
            _warn_of_loss(cls, self.parts)


def edits(read: V, written: V, start: Start[V]) -> Edits:
    if not (local := merge(read, written, start).left_alone):
        return Edits({}, [], False)
    old, new = leaves(read, {}), leaves(written, local)
    changes = {path: item for path, item in new.items() if path not in old or not _equal(old[path], item)}
    count_keys = {path[-1] for path, item in changes.items() if type(item) in (int, float)}
    numbers = [path for path, item in local.items() if type(item) is int and (item,) not in count_keys and path[-1] != "node_id"]
    rest = {path: item for path, item in local.items() if path not in numbers}
    # A stale sequence number makes a tag again, so nothing else may have changed.
    used = set(re.findall("[0-9]+", repr(changes or new))) if numbers else set()
    numbers = [path for path in numbers if not used.isdisjoint(str(abs(local[path] - back)) for back in (0, 1))]
    has_new_id = identity.has_id(rest, read, written)
    # Under an ID that has made no tag yet, any sequence number will do.
    return Edits(local, [] if has_new_id and not identity.labels_state(rest, read) else numbers, has_new_id)


def _warn_of_loss(cls: type, lost: Parts) -> None:
    for path in lost:
        _warn_once(cls.__name__, tuple(step for step in path if isinstance(step, str)))


@functools.lru_cache(maxsize=256)
def _warn_once(class_name: str, names: tuple[str, ...]) -> None:
    log.warning("a change of %s is not stored, because merge() leaves it out: merge it", ".".join([class_name, *names]))


def _equal(one: Any, other: Any) -> bool:
    if type(one) in SCALARS:
        return type(one) is type(other) and (one == other or one != one and other != other)  # NaN too
    if isinstance(one, CRDTValue) and type(one) is type(other):
        with contextlib.suppress(TypeError):  # the value need not be storable, if its parent's to_dict() leaves it out
            return bool(one.serialize() == other.serialize())
    if isinstance(one, (dict, *SEQUENCES)) and type(one) is type(other):
        with contextlib.suppress(Exception):  # an item's __eq__ is the user's, and a cycle has no end
            ones, others = children(one), children(other)
            return bool(one == other) or ones.keys() == others.keys() and all(_equal(ones[step], others[step]) for step in ones)
    return alike(one, other)


def _dropped(before: Any, after: Any, result: Any, path: Path = (), above: Above = ()) -> Iterator[tuple[Path, Any]]:
    """Each part that differs between before and after, and that the result has as it was before."""
    if ends_walk(after, above) or type(after) in (dict, list, tuple, set) and _is_plainly_equal(after, result):
        return
    if before is ABSENT and isinstance(after, CRDTValue):
        before = result  # a new object, which merge() has made for itself
    if _is_parent(after) and type(after) is type(result) and (before is ABSENT or type(before) is type(after)):
        old, new, have = children(before), children(after), children(result)
        for step in old | new:
            if (item := new.get(step, ABSENT)) is not have.get(step, ABSENT):
                yield from _dropped(old.get(step, ABSENT), item, have.get(step, ABSENT), (*path, step), (*above, id(after)))
    elif not _equal(after, result) and _equal(before, result):
        yield path, after


def _is_plainly_equal(one: object, other: object) -> bool:
    try:
        return (one == other) is True
    except Exception:  # an item's __eq__ is the user's, and a cycle has no end
        return False


def _is_parent(item: object) -> bool:
    """Reports whether the children are compared one by one. The indexes of a sequence of plain data mean nothing."""
    if isinstance(item, CRDTValue | dict):
        return True
    return isinstance(item, SEQUENCES) and bool(item) and all(isinstance(inner, CRDTValue) for inner in item)


def _not_carried(parts: Parts, before: V, after: V, start: Start[V]) -> Parts:
    """Those of the parts that merge() does not bring to an empty value, neither from before nor from after."""

    @functools.cache
    def merges(holder: Path) -> list[CRDTValue]:
        """The empty counterpart of an object, and its merges. There are none if the object's class has no empty value."""
        cls: type = type(part(after, holder))
        blank = part(start(), holder)
        with contextlib.suppress(Exception):  # the constructor and merge() are the user's
            if type(blank) is cls or needs_no_arguments(cls):
                blank = copied(blank if type(blank) is cls else cls())
                sources = [source for value in (before, after) if type(source := part(value, holder)) is cls]
                return [merged(copied(blank), copied(source)) for source in (blank, *sources)]
        return []

    def is_carried(holder: Path, rest: Path) -> bool:
        found = [part(value, rest) for value in merges(holder)]
        if not found:
            return _is_decided_by_merge(part(before, holder), part(after, holder), rest)
        return any(not _equal(item, found[0]) for item in found[1:])

    return {path: item for path, item in parts.items() if not is_carried(*split(path))}


def _is_decided_by_merge(old: Any, new: Any, path: Path) -> bool:
    """For a class without an empty value. Reports whether merge() takes a part once a tie is broken, or the part is unset."""
    if not isinstance(old, CRDTValue):
        return False
    numbers = {other: item for other, item in walk(old, lambda _: False) if type(item) in (int, float) and other != path}
    variants: list[Parts] = [{other: item + step for other, item in numbers.items()} for step in (-1, 1)]
    for variant in *variants, {path: None if isinstance(path[-1], str) else ABSENT}:
        with contextlib.suppress(Exception):  # merge() is the user's, and may refuse the variant
            if _equal(part(merged(assign(copied(old), variant), copied(new)), path), part(new, path)):
                return True
    return False


def _depends_on(local: Parts, before: V, change: Callable[[V], object], writer: str) -> bool:
    """Reports whether a change has another effect on the rest of the state, once the value has the new local state."""

    def effect(parts: Parts) -> Parts:
        return leaves(copied(changed(assign(copied(before), parts), change, writer)), local)

    try:
        first, trial, second = effect({}), effect(_detached(local)), effect({})
    except Exception:  # the change is the user's, and may refuse to be made again
        return False
    if first == second:
        return trial != first
    # What differs between the two plain runs, such as the time, says nothing.
    return any(path not in trial or item == second[path] != trial[path] for path, item in first.items() if path in second)


def _detached(parts: Parts) -> Parts:
    return {path: item if item is ABSENT else copy.deepcopy(item) for path, item in parts.items()}
