"""Serves the classes that count under a replica ID of their own, instead of writer_id().

Such an ID is stored with the state, so every writer has the same ID, and a merge keeps only the greatest of their counts.
But the same attribute may be plain data. So a change first runs on the value as it is stored, and that result stands, unless
it may conflict with another writer:

1. The change has written a number or a numbered tag under a part that merge() does not replicate.
2. Another ID can take the part's place: the writer ID for a node_id, or else that of initial().
3. Further runs prove that the change counts under the part, so that one of two concurrent changes would be lost.

Then the result under the other ID is stored. An entry under a node_id need not be a count if initial() names another node_id.
Nothing here refuses a write.
"""

import contextlib
import re
import uuid
from collections.abc import Callable, Iterator
from typing import Any, Generic, NamedTuple, TypeVar

from ._crdt_attributes import CONTENT
from ._crdt_paths import ABSENT, Entries, Parts, Path, assign, children, entries, objects, part, show, split
from ._crdt_value import CRDTValue, V, changed, constructed, copied, merged, needs_no_arguments, warn_once

T = TypeVar("T")

NODE_ID = "node_id"
_ID_TYPES = frozenset({str, int, float, bytes, uuid.UUID, type(None)})
_SETTINGS_MAX, _SETTINGS_DEPTH_MAX = 32, 4  # a larger or deeper container is data, and is not searched for an ID
_SEQUENCE_MAX = 10**9  # a greater number in a tag is a time or random, so no other writer makes the same tag
_NUMBERED = re.compile(r"(?<![0-9])[0-9]{1,9}$|^[0-9]{1,9}[\W_]")
_PROSE = re.compile(r"\s[^\W\d]|[^\W\d]\s")


def possible_ids(item: Any, path: Path = (), depth: int = 0) -> Iterator[tuple[Path, Any]]:
    """Each part that has the type of a replica ID. A flat tuple is one ID."""
    is_object = isinstance(item, CRDTValue)
    if type(item) in _ID_TYPES or not is_object and isinstance(item, tuple) and _ID_TYPES.issuperset(map(type, item)):
        if path[-1] != CONTENT:
            yield path, item
    elif depth <= _SETTINGS_DEPTH_MAX and (is_object or isinstance(item, dict | list | tuple) and len(item) <= _SETTINGS_MAX):
        for step, inner in children(item).items():
            yield from possible_ids(inner, (*path, step), depth + 1)


def _other_id(item: Any, step: int = 1) -> Any:
    if isinstance(item, tuple):
        return tuple.__new__(type(item), [_other_id(inner, step) for inner in item])
    if isinstance(item, uuid.UUID):
        return uuid.UUID(int=item.int ^ step)
    return item + step if type(item) in (int, float) else b"other%d" % step if type(item) is bytes else f"other{step}"


def unreplicated(cls: type[CRDTValue], state: str, ids: Parts) -> Parts:
    """Those of the parts on which two copies that differ in them do not agree after a merge."""

    def is_replicated(path: Path, *items: Any) -> bool:
        try:
            pairs = ([assign(cls.deserialize(state), {path: item}) for item in order] for order in (items, items[::-1]))
            left, right = (part(merged(*pair), path) for pair in pairs)
        except Exception:  # merge() is the user's, and may insist that two copies agree on a setting
            return True
        return bool(left == right and left in items)

    return {path: item for path, item in ids.items() if not is_replicated(path, _other_id(item), _other_id(item, 2))}


def node_ids(value: CRDTValue) -> Parts:
    found = {(*path, NODE_ID): children(holder).get(NODE_ID, ABSENT) for path, holder in objects(value)}
    return {path: item for path, item in found.items() if type(item) in _ID_TYPES or isinstance(item, tuple)}


def _spells(label: object, item: Any) -> bool:
    """Reports whether a label is an ID, the ID's beginning, or a tag such as "node-1:7". A sentence is no tag."""
    if isinstance(item, tuple):
        return any(_spells(label, inner) for inner in item)
    if type(label) is not str or not label or item in (None, "", b""):
        return type(label) is type(item) and label == item
    if type(item) in (int, float):
        return str(item) in label and str(item) in re.findall(r"[0-9]+(?:\.[0-9]+)?", label)
    for text in [item.hex(), item.decode("latin-1")] if type(item) is bytes else [str(item), str(item).replace("-", "") or "-"]:
        if text in label and not _PROSE.search(label.replace(text, "")) or text.lower().startswith(label.lower()):
            return True
    return False


def _is_number(label: Any) -> bool:
    return abs(label) < _SEQUENCE_MAX if type(label) is int else type(label) is str and bool(_NUMBERED.search(label))


def counts(written: Entries, item: Any) -> Parts:
    """The numbers and numbered tags that lie under an ID."""
    found = {}
    for path, (leaf, labels) in written.items():
        if any(_spells(label, item) for label in labels):
            if type(leaf) in (int, float) or sum(map(_is_number, labels)) > (item in labels and _is_number(item)):
                found[path] = leaf
    return found


def labelling(value: CRDTValue, written: Entries) -> Parts:
    """The unchanged parts of a value under which the entries have counts."""
    found: Parts = {}
    for holder in {split(path)[0] for path in written} | {()} if written else ():
        found.update(possible_ids(part(value, holder), holder))
    # In a container that the change has written to, only an entry with a name can be an ID.
    changing = {path[:-1] for path in written if not isinstance(path[-1], str)}
    found = {path: item for path, item in found.items() if path[:-1] not in changing or type(path[-1][0]) is type(item) is str}
    return {path: item for path, item in found.items() if path not in written and counts(written, item)}


def warn_of_sharing(cls: type, ids: Parts) -> None:
    for path in ids:
        advice = "if several writers count under that ID, counts are lost, so count under writer_id() in crdt_update()"
        warn_once(cls, f"numbers change under {show(cls, path)}: {advice}")


class Site(NamedTuple):
    """The site of a write, with the encoded states of all fields of the key and of the site's own. A single server is site 0."""

    number: int
    writer: str
    states: list[str]
    own_states: list[str]

    @property
    def has_other_writers(self) -> bool:
        return len(self.own_states) < len(self.states)


class Update(NamedTuple, Generic[V]):
    before: V
    after: V
    replaced: Parts
    """The IDs that the change has seen in place of the stored ones."""
    suspects: Parts
    """The stored parts under which the change may have counted."""


class _Lazy(Generic[T]):
    """functools.cached_property without the lock that all objects share in Python 3.11, and that a fork could leave held."""

    def __init__(self, method: Callable[[Any], T]) -> None:
        self._method = method

    def __get__(self, holder: object, _: object = None) -> T:
        result = vars(holder)[self._method.__name__] = self._method(holder)
        return result


class Change(Generic[V]):
    """One change of one stored value. Making the object runs the change once."""

    def __init__(self, before: V, function: Callable[[V], object], site: Site, initial: Callable[[], V] | None) -> None:
        self.before, self.function, self.site, self.writer, self.initial = before, function, site, site.writer, initial
        self.cls, self.state = type(before), before.serialize()
        self.after = self.run(self.state, {})

    def run(self, state: str, ids: Parts) -> V:
        return changed(assign(self.cls.deserialize(state), ids), self.function, self.writer)

    @_Lazy
    def _default(self) -> V | None:
        return self.cls() if needs_no_arguments(self.cls) else None

    @_Lazy
    def start(self) -> V | None:
        """The caller's empty value, if there is one."""
        with contextlib.suppress(Exception):  # initial() may be there to refuse a missing key
            return constructed(self.cls, self.initial) if self.initial else self._default
        return None

    @_Lazy
    def _written(self) -> Entries:
        """What the change has written, other than under the writer ID."""
        return {path: entry for path, entry in entries(self.before, self.after).items() if self.writer not in repr(entry[1])}

    def update(self) -> Update[V]:
        """A single server serializes all changes, so they may share the stored ID, unless initial() names another node_id."""
        if self.site.number:
            return self._among_writers()
        if self.initial and self.site.states and any(self._given(*found) != found[1] for found in node_ids(self.before).items()):
            return self._among_writers()._replace(suspects={})
        return Update(self.before, self.after, {}, {})

    def _among_writers(self) -> Update[V]:
        suspects = labelling(self.before, self._written)
        writers = {path: self.writer for path, item in suspects.items() if path[-1] == NODE_ID and isinstance(item, str | None)}
        if writers and writers.keys() == suspects.keys() and all(map(self._has_moved, suspects.values())):
            with contextlib.suppress(Exception):  # an earlier write has proved the count, but this change may need the stored ID
                return self._under(writers)
        filed = self._filed_under_another_node_id()
        if not (ids := suspects | filed):
            return Update(self.before, self.after, {}, {})
        has_all = all(part(self.start, path) is not ABSENT for path in ids)  # then the empty value serves, and is smaller
        ids = unreplicated(self.cls, self.start.serialize() if self.start is not None and has_all else self.state, ids)
        suspects = {path: item for path, item in suspects.items() if path in ids}
        given = {path: self._given(path, item) for path, item in suspects.items() if self._is_anothers(path, item)}
        writers = {path: item for path, item in writers.items() if path in ids}
        for own in [given | writers, given] if writers else [given]:
            if update := self._counted_under({path: item for path, item in own.items() if self.is_count(ids[path])}):
                return update
        if own := {path: self._stable_id(path) for path in filed if path in ids}:
            with contextlib.suppress(Exception):  # a type with fixed members raises for another ID
                return self._under(own)
        return Update(self.before, self.after, {}, suspects)

    def _given(self, path: Path, stored: Any) -> Any:
        """The caller's ID. An object that initial() lacks, such as a counter in a map, takes the ID of the same name."""
        found = (part(self.start, where) for where in (path, split(path)[1]))
        return next((item for item in found if item not in (ABSENT, None, "")), stored)

    def _has_moved(self, item: Any) -> bool:
        """Reports whether each count under an ID lies beside one under a writer ID of this site."""
        writer = re.compile(rf"(?<![0-9]){self.site.number}-[0-9a-f]{{16}}")

        def has_writer(keys: object) -> bool:
            return isinstance(keys, dict | set | list) and any(writer.search(str(key)) for key in keys)

        paths = counts(self._written, item)
        return all(any(has_writer(part(self.before, path[:end])) for end in range(1, len(path))) for path in paths)

    def _is_anothers(self, path: Path, item: Any) -> bool:
        """Reports whether the caller has an ID of its own, and the stored one may be another writer's."""
        given, default = self._given(path, item), part(self._default, path)
        if item in (given, default):
            return bool(item != given)
        if self.start is not None and part(start := copied(self.start), path) == given:
            alone, joined = (merged(copied(start), other) for other in (copied(start), self.cls.deserialize(self.state)))
            if part(joined, path) == item != part(alone, path):
                return False  # merge() has brought the part, as the data of a later version
        return self.site.has_other_writers or given != default

    def _filed_under_another_node_id(self) -> Parts:
        """Each node_id that is a key or a member in the state, or in a new tag, although initial() names another."""
        return {
            path: item for path, item in (node_ids(self.before) if self.initial else {}).items()
            if self._given(path, item) not in (item, part(self._default, path))
            and (counts(self._written, item) or any((item,) in key for key in self._written | entries(None, self.before)))
        }

    def _stable_id(self, path: Path) -> Any:
        """The caller's ID, or the writer ID if each call of initial() draws another, which would add an entry per write."""
        is_drawn = part(constructed(self.cls, self.initial), path) != part(self.start, path)
        return self.writer if is_drawn and type(part(self.start, path)) is str else self._given(path, None)

    @_Lazy
    def _repeated(self) -> tuple[Entries, Entries]:
        """What the change writes when it is tried again, and when it is made a second time."""
        again, twice = {}, {}
        with contextlib.suppress(Exception):  # a change may refuse to be made twice
            state = self.after.serialize()
            if twice := entries(self.after, merged(self.cls.deserialize(state), self.run(state, {}))):
                again = entries(self.before, self.run(self.state, {}))
        return again, twice

    def is_count(self, item: Any) -> bool:
        """Reports whether two writers would write the same under an ID, although one writer's second change adds to it."""
        first, again, twice = (counts(written, item) for written in (self._written, *self._repeated))
        has_new_tag = bool(twice.keys() - first.keys())
        same = first.keys() & again.keys()
        return any(first[path] == again[path] or self._adds_to(path) if path in twice else has_new_tag for path in same)

    def _adds_to(self, path: Path) -> bool:
        """Tells a sum of varying amounts from a reading, such as the time: only the sum grows from a far greater number."""
        with contextlib.suppress(Exception):  # the part need not be a number, and the change may refuse this one
            far = 1000 * (abs(part(self.after, path)) + 1000)
            return bool(part(self.run(self.after.serialize(), {path: far}), path) > far)
        return False

    def moves_with(self, path: Path, item: Any) -> bool:
        """Reports whether the change reads the label of its count from a part, instead of matching the part by chance."""
        try:
            moved = entries(self.before, self.run(self.state, {path: _other_id(item)}))
            return counts(moved, item) != counts(self._written, item)
        except (LookupError, ValueError, AttributeError):  # the type has fixed members
            return True

    def _under(self, own: Parts) -> Update[V]:
        before, state = self.before, self.state
        is_callers = any(item != self.writer for item in own.values())
        if is_callers and self.start is not None and any(len(path) > 1 for path in entries(before, self.start)):
            before = merged(self.cls.deserialize(state), copied(self.start))  # the constructor may have made the ID's entry
            state = before.serialize()
        after = self.run(state, own)
        stored = {path: part(before, path) for path, item in own.items() if part(after, path) == item}
        return Update(before, assign(after, stored), own, {})

    def _counted_under(self, own: Parts) -> Update[V] | None:
        """The change under other IDs, if the count moves to them. The writer ID must also leave all other data as it was."""
        if not own:
            return None
        try:
            update = self._under(own)
            written = entries(update.before, update.after)
            new = {path for item in own.values() for path in counts(written, item) if written[path] != self._written.get(path)}
            if all(part(self.before, path) is ABSENT for path in new):  # merge() may take only the members that it knows
                if new.isdisjoint(entries(update.before, merged(self.cls.deserialize(self.state), copied(update.after)))):
                    return None
        except Exception:  # a type with fixed members raises for another ID
            return None
        if self.writer not in own.values():
            return update
        # Entries without an ID in them must be the same under both IDs, unless they differ in each run, as a time does.
        ids = [*own.values(), *(part(self.before, path) for path in own)]

        def data(found: Entries) -> Parts:
            rest = {path: entry for path, entry in found.items() if not any(_spells(x, item) for x in entry[1] for item in ids)}
            return {path: leaf if type(leaf) is str else None for path, (leaf, _) in rest.items()}

        old, moved = data(self._written), data(written)
        if self.writer in repr(moved) or old != moved and old == data(self._repeated[0]):
            return None
        return update
