"""Looks after local state: the parts of a value that a change sets, and that no merge carries to another copy.

A textbook CRDT may keep a sequence number beside its replica ID. A write stores the merge of the old and the new value,
which has the old number, so the next change would make the same tag again. A single server has one copy, and stores such a
part. A site cannot, because a read merges the fields of all sites into one value; nor can any server keep a part that merge()
or the encoding resets. A cache or a flag looks the same and needs no keeping, so the write only warns.

A part that merge() does carry is not local: if the merge undoes its change, as a maximum undoes a decrease, then the type has
decided so.
"""

import contextlib
import functools
from collections.abc import Callable, Iterator
from typing import Any, Generic, NamedTuple

from ._crdt_attributes import SCALARS, alike, equal
from ._crdt_identity import possible_ids
from ._crdt_paths import ABSENT, SEQUENCES, Above, Parts, Path, assign, children, differing, ends_walk, part, show, split
from ._crdt_value import CRDTValue, V, converts_itself, inherits_merge, merged, needs_no_arguments, storable, warn_once

Start = Callable[[], V | None]  # returns the caller's empty value, if there is one


class Merge(NamedTuple, Generic[V]):
    """The merge of a value with a later one, and the later one's local state, which the merge lacks."""

    result: V
    left_alone: Parts
    reset: Parts


def merge(before: V, old: str, after: V, given_up: V, start: Start[V]) -> Merge[V]:
    """Merges given_up, which is after or a copy of after, into before, which the caller gives up too. old encodes before."""
    cls, result = type(before), merged(before, given_up)
    kept = storable(result)[1] if converts_itself(cls) else result
    if equal(children(after), children(kept)):
        return Merge(result, {}, {})
    if inherits_merge(cls):
        return Merge(result, {}, dict(dropped_parts(kept, after, kept)))
    if not (dropped := dict(dropped_parts(before := cls.deserialize(old), after, kept))):
        return Merge(result, {}, {})
    try:
        new = after.serialize()
    except TypeError:  # the change has set a helper that cannot be stored, and the result does without
        return Merge(result, {}, dropped)
    # If the other order of the merge gives the same, then either the type has decided, or the part is reset.
    reverse = merged(cls.deserialize(new), cls.deserialize(old))
    left_alone = {path: item for path, item in dropped.items() if _equal(part(reverse, path), item)}
    itself = after if len(left_alone) == len(dropped) else merged(cls.deserialize(new), cls.deserialize(new))
    reset = {path: item for path, item in dropped.items() if isinstance(path[-1], str) and not _equal(part(itself, path), item)}
    return Merge(result, _not_carried(left_alone, before, old, after, new, start), reset)


def warn_of_loss(cls: type, lost: Parts) -> None:
    for path in lost:
        warn_once(cls, f"a change of {show(cls, path)} is not stored, because merge() or to_dict() leaves it out: merge it")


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


def dropped_parts(before: Any, after: Any, result: Any, path: Path = (), above: Above = ()) -> Iterator[tuple[Path, Any]]:
    """Each part that differs between before and after, and that the result has as it was before."""
    if ends_walk(after, above) or type(after) in (dict, list, tuple, set) and equal(after, result):
        return
    if before is ABSENT and isinstance(after, CRDTValue):
        before = result  # a new object, which merge() has made for itself
    if _is_parent(after) and type(after) is type(result) and (before is ABSENT or type(before) is type(after)):
        steps = {step: item for step, _, item in differing(result, after)}
        if type(after) is dict:
            steps |= {(key,): ABSENT for key in result.keys() - after.keys()}
        else:
            steps |= dict.fromkeys(children(result).keys() - children(after).keys(), ABSENT)
        for step, item in steps.items():
            yield from dropped_parts(part(before, (step,)), item, part(result, (step,)), (*path, step), (*above, id(after)))
    elif not _equal(after, result) and _equal(before, result):
        yield path, after


def _is_parent(item: object) -> bool:
    """Reports whether the children are compared one by one. The indexes of a sequence of plain data mean nothing."""
    if isinstance(item, CRDTValue | dict):
        return True
    return isinstance(item, SEQUENCES) and bool(item) and all(isinstance(inner, CRDTValue) for inner in item)


def _not_carried(parts: Parts, before: V, old: str, after: V, new: str, start: Start[V]) -> Parts:
    """Those of the parts that merge() does not bring to an empty value, neither from before nor from after."""

    @functools.cache
    def merges(holder: Path) -> list[CRDTValue]:
        """The empty counterpart of an object, and its merges. There are none if the object's class has no empty value."""
        cls: Any = type(part(after, holder))
        blank = part(start(), holder)
        with contextlib.suppress(Exception):  # the constructor and merge() are the user's
            if type(blank) is cls or needs_no_arguments(cls):
                empty = (blank if type(blank) is cls else cls()).serialize()
                states = [item.serialize() for value in (before, after) if holder and type(item := part(value, holder)) is cls]
                return [merged(cls.deserialize(empty), cls.deserialize(state)) for state in (empty, *(states or (old, new)))]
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
    numbers = {other: item for other, item in possible_ids(old) if type(item) in (int, float) and other != path}
    variants: list[Parts] = [{other: item + step for other, item in numbers.items()} for step in (-1, 1) if numbers]
    cls, old_state, new_state = type(old), old.serialize(), new.serialize()
    for variant in *variants, {path: None if isinstance(path[-1], str) else ABSENT}:
        with contextlib.suppress(Exception):  # merge() is the user's, and may refuse the variant
            result = merged(assign(cls.deserialize(old_state), variant), cls.deserialize(new_state))
            if _equal(part(result, path), part(new, path)):
                return True
    return False
