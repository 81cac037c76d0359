"""Keeps two writers from counting under one replica ID.

A textbook CRDT has a part that says whose copy it is, and files its counts or tags under that replica ID. The ID is stored
with the state, or set by from_dict(), so every reader would have the same ID, and a merge would keep only the greater of
their counts. A part is a replica ID if merge() does not replicate it, and if either it is an attribute named node_id or the
change function is seen to count under it. The part may be an attribute, or lie in a dict or a sequence.

At a site, a change runs under the first of these that works:

1. The site's writer ID, in place of each node_id. That ID is also safe after a restore. A change that has no further effect
   when it is made twice counts nothing, so a node_id that the state knows may be data, and is kept.
2. The IDs of the caller's initial() value, into which the stored state is merged. This serves a type with fixed members,
   an ID that is no str, and an ID of another name, whose meaning is the caller's.

The write is refused if the ID is another site's. _crdt_reads.py does the same for a value that was read and is merged back.
"""

import contextlib
import functools
import re
import uuid
from collections.abc import Callable, Hashable, Iterator
from typing import Any, Generic, NamedTuple, Self

from ._crdt_attributes import CONTENT
from ._crdt_paths import ABSENT, SEQUENCES, Above, Path, assign, ends_walk, objects, own_attributes, part, show, split, walk
from ._crdt_value import CRDTValue, V, changed, copied, merged, needs_no_arguments

IDs = dict[Path, Any]
Change = Callable[[V], object]

_NODE_ID = "node_id"
_SCALARS = (str, int, float, bytes, uuid.UUID)
_DIGITS = re.compile("[0-9]+")
_NO_MEMBER = (LookupError, ValueError, AttributeError)  # what a type with fixed members raises for another ID
_ID_LENGTH_MAX = 64  # of a label that is cut from an ID


class SharedIDError(TypeError):
    """A change would count under a replica ID that is not the writer's own."""

    @classmethod
    def of(cls, value_class: type, path: Path, replica_id: object) -> Self:
        name = show(value_class, path)
        return cls(
            f"{name} is {replica_id!r} at more than one site, so a merge would lose changes: count under writer_id() in "
            "crdt_update(), or pass an initial= that gives each site its own ID"
        )


class Site(NamedTuple):
    """The site of a write, with the encoded states of the key's fields. A single server has the number 0."""

    number: int
    writer: str
    own_states: list[str]
    other_states: list[str]


class Update(NamedTuple, Generic[V]):
    before: V
    after: V
    caller_ids: IDs
    """The IDs under which the change has counted, other than the writer ID."""
    taken_over: bool = False
    """Whether one of these IDs is the stored one, because initial() names none."""
    is_only_replica: bool = False
    """Whether the change has run in the stored copy of a single server, so that local state belongs to that copy."""


def _is_id(item: object) -> bool:
    """Reports whether an item has the type of a replica ID. A flat tuple is one ID."""
    if type(item) is tuple or isinstance(item, tuple) and not isinstance(item, CRDTValue):
        return bool(item) and all(inner is None or type(inner) in _SCALARS for inner in item)
    return type(item) in _SCALARS


def _candidates(value: CRDTValue) -> Iterator[tuple[Path, Any]]:
    """Each part that could be a replica ID."""
    for path, item in walk(value, _is_id):
        if path[-1] != CONTENT and _is_id(item) or path[-1] == _NODE_ID and isinstance(item, Hashable):
            yield path, item


def _ids(value: CRDTValue) -> IDs:
    return dict(_candidates(value))


def _copy_with(value: V, ids: IDs) -> V:
    """A copy that has these IDs, whether or not they are stored."""
    return assign(copied(value), ids)


def _other_id(item: Any, step: int) -> Any:
    if isinstance(item, tuple):
        return tuple.__new__(type(item), [_other_id(inner, step) for inner in item])
    if isinstance(item, uuid.UUID):
        return uuid.UUID(int=item.int ^ step)
    if type(item) in (int, float):
        return item + step
    return b"other%d" % step if type(item) is bytes else f"other{step}"


def _other(ids: IDs, step: int) -> IDs:
    """Different IDs of the same types."""
    return {path: _other_id(item, step) for path, item in ids.items()}


def _unreplicated(value: CRDTValue, ids: IDs, newer: CRDTValue | None = None) -> IDs:
    """Those of the parts that merge() does not carry from one copy to another. newer is the value after a change.

    A merge of two equal states may keep either side's data. So a part of a container, which is data as a rule, must also
    stay behind when the other side lacks its entry, and when the other side is older.
    """
    entries = {path: item for path, item in ids.items() if not isinstance(path[-1], str)}
    local = _not_restored(value, entries)
    if newer is not None:
        local = _left_alone(value, newer, local)
    return _left_alone(value, value, {path: item for path, item in ids.items() if path in local or path not in entries})


def _not_restored(value: CRDTValue, entries: IDs) -> IDs:
    """Those of the parts that merge() does not bring to a copy that lacks them, or lacks a container around them."""
    for depth in range(1, max((len(split(path)[1]) for path in entries), default=0)):
        removals: IDs = {}
        for path in entries:
            if (end := len(split(path)[0]) + depth) < len(path):
                container = part(value, path[:end])
                removals |= {path[: end + 1]: ABSENT} if isinstance(container, dict) else {path[:end]: []}
        with contextlib.suppress(Exception):  # merge() is the user's, and may need the entry
            if removals:
                lacking = [_copy_with(value, removals) for _ in range(3)]
                given, alone = _ids(merged(lacking[0], copied(value))), _ids(merged(lacking[1], lacking[2]))
                entries = {path: item for path, item in entries.items() if given.get(path) != item or alone.get(path) == item}
    return entries


def _left_alone(value: CRDTValue, peer: CRDTValue, ids: IDs) -> IDs:
    """Those of the parts on which two values that differ in them do not agree after a merge."""
    if not ids:
        return {}
    one, two = _other(ids, 1), _other(ids, 2)
    try:
        left = _ids(merged(_copy_with(value, one), _copy_with(peer, two)))
        right = _ids(merged(_copy_with(peer, two), _copy_with(value, one)))
    except Exception:  # merge() is the user's, and may insist that two copies agree on a setting
        return {} if len(ids) == 1 else {path: item for path, item in ids.items() if _left_alone(value, peer, {path: item})}
    replicated = {path for path in ids if left.get(path) == right.get(path) and left.get(path) in (one[path], two[path])}
    return {path: item for path, item in ids.items() if path not in replicated}


def local_parts(value: CRDTValue) -> IDs:
    """The IDs and settings of a value: the parts that could be an ID, and that merge() does not replicate."""
    return _unreplicated(value, _ids(value))


def find_node_ids(value: CRDTValue) -> IDs:
    return _unreplicated(value, _named_node_id(value))


def _named_node_id(value: CRDTValue) -> IDs:
    found = {(*path, _NODE_ID): own_attributes(holder).get(_NODE_ID, ABSENT) for path, holder in objects(value)}
    return {path: item for path, item in found.items() if item is not ABSENT and isinstance(item, Hashable)}


def _labels(old: Any, new: Any, above: Above = ()) -> Iterator[Any]:
    """The keys, indexes, tags and names of numbers under which the new state differs from the old one."""
    if type(new) in (int, float) or ends_walk(new, above):
        return
    above = (*above, id(new))
    if isinstance(new, CRDTValue):
        had = own_attributes(old) if isinstance(old, CRDTValue) else {}
        for name, item in own_attributes(new).items():
            if type(item) in (int, float) and item != had.get(name):
                yield name
            yield from _labels(had.get(name), item, above)
    elif old == new:
        return
    elif isinstance(new, dict):
        for key, item in new.items():
            if not isinstance(old, dict) or key not in old or old[key] != item:
                yield key
                yield from _labels(None, key, above)
                yield from _labels(old.get(key) if isinstance(old, dict) else None, item, above)
    elif isinstance(new, set | frozenset):
        for item in new - old if isinstance(old, set | frozenset) else new:
            yield from _labels(None, item, above)
    elif isinstance(new, SEQUENCES):
        olds = list(old) if isinstance(old, SEQUENCES) else []
        for index, item in enumerate(new):
            if len(olds) == len(new) and olds[index] != item:
                yield index
            if isinstance(new, tuple):
                yield item
            yield from _labels(olds[index] if index < len(olds) else None, item, above)
    elif isinstance(new, str | bytes | uuid.UUID):
        yield new


def _mentions(ids: IDs, old: CRDTValue, new: CRDTValue) -> set[tuple[Path, int]]:
    """Each ID that labels a difference, with the index if it is a tuple.

    An ID may also be within a tag such as "node-1:7", and a label may be the beginning of an ID, in any case.
    """
    if not ids:
        return set()
    labels = {label for label in _labels(old, new) if type(label) in _SCALARS}
    words = [label.decode("latin-1") if type(label) is bytes else label for label in labels if type(label) in (str, bytes)]
    texts = "\0".join(words)
    numbers, beginnings = set(_DIGITS.findall(texts)), {word.lower() for word in words if 0 < len(word) <= _ID_LENGTH_MAX}
    lengths = set(map(len, beginnings))

    @functools.lru_cache(maxsize=None, typed=True)
    def is_mentioned(item: Any) -> bool:
        if type(item) is int:
            return item in labels or item.bit_length() <= 128 and str(item) in numbers
        spellings = [item.hex(), item.decode("latin-1")] if type(item) is bytes else [str(item)]
        spellings += [item.hex] if type(item) is uuid.UUID else []
        if item in labels or item is not None and any(text and text in texts for text in spellings):
            return True
        return type(item) is str and any(item[:length].lower() in beginnings for length in lengths)

    pieces = ((path, enumerate(item if isinstance(item, tuple) else [item])) for path, item in ids.items())
    return {(path, index) for path, items in pieces for index, item in items if is_mentioned(item)}


def _mentioned(ids: IDs, old: CRDTValue, new: CRDTValue) -> IDs:
    paths = {path for path, _ in _mentions(ids, old, new)}
    return {path: item for path, item in ids.items() if path in paths}


def _counts(value: CRDTValue, replica_id: object) -> list[Any]:
    """The numbers that the state has under an ID as their key or index."""
    return [item for path, item in walk(value, _is_id) if path[-1] == (replica_id,) and isinstance(item, int | float)]


def _counted_under(before: V, after: V, change: Change[V], writer: str, own: IDs) -> IDs:
    """The parts under which a change has counted, given the IDs that were assigned for it.

    Runs the change again only if one of the parts labels its result.
    """
    unchanged = {path: item for path, item in _mentioned(_ids(before), before, after).items() if part(after, path) == item}
    if not (suspects := _unreplicated(before, unchanged, after)):
        return {}
    elsewhere, twice = changed(_copy_with(before, own), change, writer + "'"), before
    with contextlib.suppress(Exception):  # a change may refuse to be made twice
        twice = changed(_copy_with(after, own), change, writer)

    def collides(replica_id: object) -> bool:
        """A change is lost if another site gets the same result from it, although making it twice has a further effect."""
        old, new, theirs, again = (_counts(value, replica_id) for value in (before, after, elsewhere, twice))
        if old != new:  # whatever else the change does, such as noting the time
            return theirs == new != again
        return elsewhere.serialize() == after.serialize() != twice.serialize()

    def moves_with(path: Path) -> bool:
        other = _other({path: suspects[path]}, 1)
        trial = _copy_with(_copy_with(before, own | other), own | other)  # from_dict() may derive more from the ID
        try:
            moved = changed(_copy_with(trial, own | other), change, writer)
        except _NO_MEMBER:
            return True  # the type has fixed members
        return bool(_mentions(other, trial, moved) - _mentions(other, before, after))

    return {path: item for path, item in suspects.items() if collides(item) and moves_with(path)}


def _under_writer_id(before: V, change: Change[V], writer: str, node_ids: IDs) -> V | None:
    """The changed value, or None if the type cannot count under the writer ID."""
    if not all(item is None or type(item) is str for item in node_ids.values()):
        return None
    try:
        after = changed(_copy_with(before, dict.fromkeys(node_ids, writer)), change, writer)
    except _NO_MEMBER:
        return None  # if the change itself is at fault, it raises again under the caller's ID
    assign(after, {path: node_ids[path] for path, item in _ids(after).items() if path in node_ids and item == writer})
    if writer in after.serialize() and writer not in merged(copied(before), copied(after)).serialize():
        return None  # merge() takes only the members that it knows
    return after


def _counts_nothing(before: V, after: V, change: Change[V], writer: str, node_ids: IDs) -> bool:
    """Reports whether a change gives the same result when it is tried again, and when it is made twice."""
    state = after.serialize()
    with contextlib.suppress(Exception):  # a change may refuse to be made twice
        results = (_under_writer_id(value, change, writer, node_ids) for value in (after, before))
        return all(result is not None and result.serialize() == state for result in results)
    return False


def _is_filed_by_merge(before: V, after: V, writer: str, node_ids: IDs) -> bool:
    """Reports whether merge() files the other side's change under its node_id, as for an own count that is kept apart."""

    def received(value: V) -> str:
        return assign(merged(copied(before), _copy_with(value, dict.fromkeys(node_ids, writer))), node_ids).serialize()

    with contextlib.suppress(Exception):  # merge() is the user's, and may refuse the ID
        state = received(after)
        return writer in state and state != received(before)
    return False


def _unless_default(start: V | None, node_ids: IDs) -> V | None:
    """The caller's empty value, unless each of its class has the same node_id, which then names nobody."""
    if start is None or not needs_no_arguments(type(start)):
        return start
    default = type(start)()
    return None if all(part(default, path) == part(start, path) for path in node_ids) else start


def _under_caller_ids(before: V, change: Change[V], writer: str, ids: IDs, initial: Callable[[], V | None]) -> Update[V]:
    start = initial()
    given = {} if start is None else _ids(start)
    # An object that initial() lacks, such as a counter in a map, takes the ID that initial() has under the same name.
    by_name = {split(path)[1]: item for path, item in reversed(given.items())}
    own = {path: given.get(path, by_name.get(split(path)[1], item)) for path, item in ids.items()}
    if start is not None and own != ids:
        before = assign(merged(copied(before), copied(start)), own)
    after = changed(_copy_with(before, own), change, writer)
    counted = _counted_under(before, after, change, writer, own)
    return Update(before, after, counted, taken_over=any(split(path)[1] not in by_name for path in counted))


def change_at_site(before: V, change: Change[V], writer: str, initial: Callable[[], V | None]) -> Update[V]:
    """Makes a change under an ID of this site's own. initial returns the caller's empty value, if there is one."""
    if node_ids := find_node_ids(before):
        after = _under_writer_id(before, change, writer, node_ids)
        if after is None:
            return _under_caller_ids(before, change, writer, node_ids, initial)
        if writer not in after.serialize():
            if _is_filed_by_merge(before, after, writer, node_ids):
                return Update(before, after, node_ids)
        elif writer not in before.serialize() and _counts_nothing(before, after, change, writer, node_ids):
            start = _unless_default(initial(), node_ids)
            given = node_ids if start is None else {path: part(start, path) for path in node_ids}
            if given == node_ids or labels_state(given, before):  # an ID that is new may be another at each call
                return _under_caller_ids(before, change, writer, node_ids, lambda: start)
    else:
        after = changed(copied(before), change, writer)
    if ids := _counted_under(before, after, change, writer, {}):
        return _under_caller_ids(before, change, writer, node_ids | ids, initial)
    return Update(before, after, {})


def change_on_single_server(before: V, change: Change[V], writer: str, initial: Callable[[], V] | None) -> Update[V]:
    """A single server serializes all changes, so they may share the stored ID, unless initial() names another node_id."""
    if initial is not None and (node_ids := find_node_ids(before)):
        start = initial()
        if type(start) is type(before) and any(node_ids.get(path, item) != item for path, item in _ids(start).items()):
            return change_at_site(before, change, writer, lambda: start)
    return Update(before, changed(copied(before), change, writer), {}, is_only_replica=True)


def require_own(cls: type[V], ids: IDs, site: Site, start: Callable[[], V | None], taken_over: bool = False) -> None:
    """Raises SharedIDError for an ID that is another site's. start returns the caller's empty value, if there is one.

    A stored ID is another site's if the field of another site has it, and no field of this site. An ID that is not stored
    is another site's if that site has counts under it that this site has never written.
    """
    if not ids or not site.other_states:
        return
    own, others = ([cls.deserialize(state) for state in states] for states in (site.own_states, site.other_states))
    stored = _stored(functools.reduce(merged, map(copied, own + others)), ids)
    for path, item in ids.items():
        if path in stored:
            ours, theirs = (any(part(field, path) == item for field in fields) for fields in (own, others))
            shared = taken_over or theirs and not ours
        else:
            known = own if (blank := start()) is None else [*own, blank]
            shared = _has_more_under(item, known, others)
        if shared:
            raise SharedIDError.of(cls, path, item)


def _stored(value: CRDTValue, ids: IDs) -> IDs:
    """Those of the IDs that the encoding keeps. from_dict() sets the others."""
    other = _other(ids, 1)
    try:
        restored = copied(_copy_with(value, other))
    except Exception:  # to_dict() is the user's, and may need an ID of the original type
        return ids
    return {path: item for path, item in ids.items() if part(restored, path) in (other[path], ABSENT)}


def _has_more_under(replica_id: object, known: list[V], others: list[V]) -> bool:
    """Reports whether the other values add something under an ID to the known values."""
    old = functools.reduce(merged, map(copied, known)) if known else None
    new = functools.reduce(merged, map(copied, known + others))
    if counts := _counts(new, replica_id):
        return list(filter(None, counts)) != list(filter(None, [] if old is None else _counts(old, replica_id)))
    holders = {path: ABSENT for path, item in _candidates(new) if item == replica_id and isinstance(path[-1], str)}
    return any(has_word(label, replica_id) for label in _labels(old, assign(new, holders)))


def differing_node_ids(source: V, target: V) -> IDs:
    """The node_id attributes of source in whose place target has another."""
    differing = {path: item for path, item in _named_node_id(source).items() if part(target, path) not in (item, ABSENT)}
    return _unreplicated(source, differing)


def unreplicated_ids(read: V, written: V, accepts: Callable[[Path, Any], bool]) -> IDs:
    """The parts that both values have, that accepts() takes for a replica ID, and that merge() does not replicate."""
    common = {path: item for path, item in _candidates(read) if accepts(path, item) and part(written, path) == item}
    return _unreplicated(read, common, written)


def continues(stored: V, written: V, result: V) -> bool:
    """Reports whether a value has added to the stored one under the stored ID. result is the merge of the two."""
    return bool(_unreplicated(stored, _common_ids(_mentioned(_ids(stored), stored, result), written), written))


def has_id(parts: IDs, old: V, new: V) -> bool:
    """Reports whether one of the parts is a node_id, or labels a difference."""
    ids = {path: item for path, item in parts.items() if _is_id(item)}
    return any(path[-1] == _NODE_ID for path in parts) or bool(_mentioned(ids, old, _copy_with(new, dict.fromkeys(ids))))


def labels_state(parts: IDs, value: CRDTValue) -> bool:
    """Reports whether a value has something under one of the parts, other than the parts themselves."""
    ids = {path: item for path, item in parts.items() if _is_id(item)}
    labels = set(filter(_is_id, _labels(None, _copy_with(value, dict.fromkeys(ids)))))
    return any(has_word(label, item) for item in ids.values() for label in labels)


def has_word(label: object, replica_id: object) -> bool:
    """Reports whether a label is an ID, or a tag with the ID as a word. "node-1" is no word of "node-10:7"."""
    if type(label) is str and type(replica_id) is str and replica_id and replica_id in label:
        return bool(re.search(rf"(?<![^\W_]){re.escape(replica_id)}(?![^\W_])", label))
    return label == replica_id


def _common_ids(ids: IDs, value: CRDTValue) -> IDs:
    """Those of the IDs that a value has too. A number may equal a key by chance, so it counts only as a node_id."""
    named = {path: item for path, item in ids.items() if type(item) not in (int, float) or path[-1] == _NODE_ID}
    return {path: item for path, item in named.items() if part(value, path) == item}
