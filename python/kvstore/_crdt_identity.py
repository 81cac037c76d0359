"""Keeps two writers from counting under one replica ID.

A textbook CRDT has an attribute that says whose copy it is, and files its counts or tags under that replica ID. The
attribute is stored with the state, so every reader would take over the ID of the first writer, and a merge would keep only
the greater of their counts. An attribute is a replica ID if merge() does not replicate it, and if either it is named
node_id or the change function is seen to count under it.

At a site, a change runs under the first of these that works:

1. The site's writer ID, in place of each node_id. That ID is also safe after a restore.
2. The IDs of the caller's initial() value, into which the stored state is merged. This serves a type with fixed members,
   an ID that is no str, and an ID of another name, whose meaning is the caller's.

The write is refused if the ID is another site's. A value that was read and is merged back has the stored IDs, so that write
is also refused if another client has counted under them meanwhile.
"""

import collections
import contextlib
import functools
import weakref
from collections.abc import Callable, Hashable, Iterable, Iterator
from typing import Any, Generic, NamedTuple, Self

from ._crdt_attributes import CONTENT, attributes, set_attribute
from ._crdt_value import SHIPPED, CRDTValue, V, attribute_names, changed, copied, merged

Path = tuple[Hashable, ...]  # the attribute names, keys and indexes that lead to an attribute
IDs = dict[Path, Any]
Change = Callable[[V], object]

_NODE_ID = "node_id"
_SEQUENCES = (list, tuple, collections.deque)


class SharedIDError(TypeError):
    """A change would count under a replica ID that is not the writer's own."""

    @classmethod
    def of(cls, value_class: type, path: Path, replica_id: object) -> Self:
        name = ".".join([value_class.__name__, *map(str, path)])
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


def _own_attributes(value: CRDTValue) -> dict[str, Any]:
    """The attributes without those of a shipped base class, which looks after its own ID."""
    shipped = next((attribute_names(base) for base in type(value).__mro__ if base in SHIPPED.values()), None) or frozenset()
    return {name: item for name, item in attributes(value).items() if name not in shipped}


def _candidates(item: Any, path: Path = ()) -> Iterator[tuple[Path, CRDTValue, Any]]:
    """Each attribute that could be a replica ID, nested ones too, with the object that has it."""
    if isinstance(item, CRDTValue):
        for name, inner in _own_attributes(item).items():
            if name != CONTENT and (type(inner) in (str, int) or name == _NODE_ID and isinstance(inner, Hashable)):
                yield (*path, name), item, inner
            else:
                yield from _candidates(inner, (*path, name))
    elif isinstance(item, (dict, *_SEQUENCES)):
        for key, inner in item.items() if isinstance(item, dict) else enumerate(item):
            if not isinstance(inner, str | int | float):
                yield from _candidates(inner, (*path, key))


def _ids(value: CRDTValue) -> IDs:
    return {path: item for path, _, item in _candidates(value)}


def _assign(value: V, ids: IDs) -> V:
    for path, holder, _ in list(_candidates(value)):
        if path in ids:
            set_attribute(holder, str(path[-1]), ids[path])
    return value


def _other(ids: IDs, step: int) -> IDs:
    """Different IDs of the same types."""
    return {path: item + step if type(item) is int else f"other{step}" for path, item in ids.items()}


def _unreplicated(value: CRDTValue, ids: IDs) -> IDs:
    """Those of the attributes that merge() does not carry from one copy to another."""
    if not ids:
        return {}
    one, two = _other(ids, 1), _other(ids, 2)
    try:
        left = _ids(merged(_assign(copied(value), one), _assign(copied(value), two)))
        right = _ids(merged(_assign(copied(value), two), _assign(copied(value), one)))
    except Exception:  # merge() is the user's, and may insist that two copies agree on a setting
        return {} if len(ids) == 1 else {path: item for path, item in ids.items() if _unreplicated(value, {path: item})}
    replicated = {path for path in ids if left.get(path) == right.get(path) and left.get(path) in (one[path], two[path])}
    return {path: item for path, item in ids.items() if path not in replicated}


def _node_ids(value: CRDTValue) -> IDs:
    return _unreplicated(value, {path: item for path, item in _ids(value).items() if path[-1] == _NODE_ID})


def _labels(old: Any, new: Any) -> Iterator[Any]:
    """The keys, indexes and tags under which the new state differs from the old one."""
    if isinstance(new, CRDTValue):
        had = _own_attributes(old) if isinstance(old, CRDTValue) else {}
        for name, item in _own_attributes(new).items():
            yield from _labels(had.get(name), item)
    elif old == new:
        return
    elif isinstance(new, dict):
        for key, item in new.items():
            if not isinstance(old, dict) or key not in old or old[key] != item:
                yield key
                yield from _labels(None, key)
                yield from _labels(old.get(key) if isinstance(old, dict) else None, item)
    elif isinstance(new, set | frozenset):
        for item in new - old if isinstance(old, set | frozenset) else new:
            yield from _labels(None, item)
    elif isinstance(new, _SEQUENCES):
        olds = list(old) if isinstance(old, _SEQUENCES) else []
        for index, item in enumerate(new):
            if len(olds) == len(new) and olds[index] != item:
                yield index
            if isinstance(new, tuple):
                yield item
            yield from _labels(olds[index] if index < len(olds) else None, item)
    elif isinstance(new, str):
        yield new


def _mentioned(ids: IDs, old: CRDTValue, new: CRDTValue) -> IDs:
    """Those of the IDs that label a difference. A str may also be a part of a tag, such as "node-1:7"."""
    labels = {label for label in _labels(old, new) if type(label) in (str, int)}
    texts = "\0".join(label for label in labels if type(label) is str)
    return {path: item for path, item in ids.items() if (item in texts if item and type(item) is str else item in labels)}


def _counts(item: Any, replica_id: object) -> Iterator[Any]:
    """The numbers that the state has under an ID as their key or index."""
    if isinstance(item, CRDTValue):
        for inner in _own_attributes(item).values():
            yield from _counts(inner, replica_id)
    elif isinstance(item, dict | list):
        for key, inner in item.items() if isinstance(item, dict) else enumerate(item):
            if key == replica_id and isinstance(inner, int | float):
                yield inner
            else:
                yield from _counts(inner, replica_id)


def _counted_under(before: V, after: V, change: Change[V], writer: str) -> IDs:
    """The stored attributes under which a change has counted. Runs the change again only if one of them labels its result."""
    now = _ids(after)
    unchanged = {path: item for path, item in _ids(before).items() if now.get(path) == item}
    if not unchanged or not (suspects := _unreplicated(before, _mentioned(unchanged, before, after))):
        return {}
    elsewhere, twice = changed(copied(before), change, writer + "'"), before
    with contextlib.suppress(Exception):  # a change may refuse to be made twice
        twice = changed(copied(after), change, writer)

    def collides(replica_id: object) -> bool:
        """A change is lost if another site gets the same result from it, although making it twice has a further effect."""
        old, new, theirs, again = (list(_counts(value, replica_id)) for value in (before, after, elsewhere, twice))
        if old != new:  # whatever else the change does, such as noting the time
            return theirs == new != again
        return elsewhere.serialize() == after.serialize() != twice.serialize()

    def moves_with(path: Path) -> bool:
        other = _other({path: suspects[path]}, 1)
        trial = copied(_assign(copied(before), other))
        if _ids(trial).get(path) != other[path]:
            return False  # the ID is not stored: from_dict() sets it
        try:
            moved = changed(copied(trial), change, writer)
        except (LookupError, ValueError):
            return True  # the type has fixed members
        return bool(_mentioned(other, trial, moved)) and not _mentioned(other, before, after)

    return {path: item for path, item in suspects.items() if collides(item) and moves_with(path)}


def _under_writer_id(before: V, change: Change[V], writer: str, node_ids: IDs) -> V | None:
    """The changed value, or None if the type cannot count under the writer ID."""
    if not all(item is None or type(item) is str for item in node_ids.values()):
        return None
    try:
        after = changed(_assign(copied(before), dict.fromkeys(node_ids, writer)), change, writer)
    except (LookupError, ValueError):
        return None  # if the change itself is at fault, it raises again under the caller's ID
    _assign(after, {path: node_ids[path] for path, item in _ids(after).items() if path in node_ids and item == writer})
    if writer in after.serialize() and writer not in merged(copied(before), copied(after)).serialize():
        return None  # merge() takes only the members that it knows
    return after


def _under_caller_ids(before: V, change: Change[V], writer: str, ids: IDs, initial: Callable[[], V | None]) -> Update[V]:
    start = initial()
    given = {} if start is None else _ids(start)
    # An object that initial() lacks, such as a counter in a map, takes the ID that initial() has under the same name.
    by_name = {path[-1]: item for path, item in reversed(given.items())}
    own = {path: given.get(path, by_name.get(path[-1], item)) for path, item in ids.items()}
    if start is not None and own != ids:
        before = _assign(merged(copied(before), start), own)
    after = changed(_assign(copied(before), own), change, writer)
    counted = _counted_under(before, after, change, writer)
    return Update(before, after, counted, taken_over=any(path[-1] not in by_name for path in counted))


def change_at_site(before: V, change: Change[V], writer: str, initial: Callable[[], V | None]) -> Update[V]:
    """Makes a change under an ID of this site's own. initial returns a new copy of the caller's empty value, if there is one."""
    if node_ids := _node_ids(before):
        after = _under_writer_id(before, change, writer, node_ids)
        if after is None:
            return _under_caller_ids(before, change, writer, node_ids, initial)
    else:
        after = changed(copied(before), change, writer)
    if ids := _counted_under(before, after, change, writer):
        return _under_caller_ids(before, change, writer, node_ids | ids, initial)
    return Update(before, after, {})


def change_on_single_server(before: V, change: Change[V], writer: str, initial: Callable[[], V] | None) -> Update[V]:
    """A single server serializes all changes, so they may share the stored ID, unless initial() names another node_id."""
    if initial is not None and (node_ids := _node_ids(before)):
        start = initial()
        if type(start) is type(before) and any(node_ids.get(path, item) != item for path, item in _ids(start).items()):
            return change_at_site(before, change, writer, functools.partial(copied, start))
    return Update(before, changed(copied(before), change, writer), {})


def require_own(cls: type[CRDTValue], ids: IDs, site: Site, taken_over: bool = False) -> None:
    """Raises SharedIDError for an ID that the field of another site has, and no field of this site."""
    if not ids or not site.other_states:
        return
    if taken_over:
        raise SharedIDError.of(cls, *next(iter(ids.items())))
    own, others = ([_ids(cls.deserialize(state)) for state in states] for states in (site.own_states, site.other_states))
    for path, item in ids.items():
        if any(field.get(path) == item for field in others) and not any(field.get(path) == item for field in own):
            raise SharedIDError.of(cls, path, item)


def copy_node_ids(source: V, target: V) -> None:
    """Makes the result of a merge the copy of the writer who has merged, so that the writer can go on counting in it."""
    have = _ids(target)
    differing = {path: item for path, item in _ids(source).items() if path[-1] == _NODE_ID and have.get(path, item) != item}
    _assign(target, _unreplicated(source, differing))


# The encoded states from which each living value was read, by id(value). Single operations on a dict need no lock.
_read_from: dict[int, list[str]] = {}


def note_read(value: CRDTValue, states: list[str]) -> None:
    """Remembers that a value has its IDs from the store."""
    if next(_candidates(value), None):
        with contextlib.suppress(TypeError):  # a subclass of tuple or int has no weak references
            weakref.finalize(value, functools.partial(_read_from.pop, id(value), [])).atexit = False
            _read_from[id(value)] = states


def note_merged(value: CRDTValue, state: str) -> None:
    """Remembers that the store has what a value has counted so far."""
    if states := _read_from.get(id(value)):
        cls = type(value)
        _read_from[id(value)] = [merged(_merge_all(cls, states), cls.deserialize(state)).serialize()]


def _merge_all(cls: type[V], states: Iterable[str]) -> V:
    return functools.reduce(merged, map(cls.deserialize, states))


class Borrowed(NamedTuple):
    """The stored IDs under which a value has counted since it was read."""

    ids: IDs
    read: CRDTValue | None = None

    def overtaken(self, stored: CRDTValue) -> bool:
        """Reports whether the store has other counts under these IDs by now."""
        return self.read is not None and bool(_keyed_by(self.ids, self.read, stored))


def _keyed_by(ids: IDs, old: CRDTValue, new: CRDTValue) -> IDs:
    labels = list(_labels(old, new))
    return {path: item for path, item in ids.items() if item in labels}


def borrowed(value: CRDTValue) -> Borrowed:
    if not (states := _read_from.get(id(value))):
        return Borrowed({})
    read, now = _merge_all(type(value), states), _ids(value)
    kept = {path: item for path, item in _ids(read).items() if now.get(path) == item}
    # A number may equal a key by chance, so it counts only as a node_id.
    kept = {path: item for path, item in kept.items() if type(item) is str or path[-1] == _NODE_ID}
    ids = _unreplicated(read, _keyed_by(kept, read, value))
    other = _other(ids, 1)
    with contextlib.suppress(Exception):  # to_dict() is the user's, and may need an ID of the original type
        restored = _ids(copied(_assign(copied(read), other)))
        ids = {path: item for path, item in ids.items() if restored.get(path) == other[path]}  # else from_dict() sets the ID
    return Borrowed(ids, read)
