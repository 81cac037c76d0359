"""Reads and replaces a part of a CRDTValue, however it is nested in attributes, dicts and sequences.

A path is the steps that lead to the part. A step is the name of an attribute, or a key or an index in a tuple of one:

    value.pages["home"].replica    ("pages", ("home",), "replica")
"""

import collections
import functools
from collections.abc import Hashable, Iterator, Mapping
from typing import Any

from ._crdt_attributes import CONTENT, SCALARS, attributes, equal, is_immutable, set_attribute
from ._crdt_value import SHIPPED, CRDTValue, V, attribute_names

Step = str | tuple[Hashable]
Path = tuple[Step, ...]
Parts = dict[Path, Any]
Above = tuple[int, ...]  # the id() of each object that a walk is inside of

ABSENT: Any = object()  # stands for a part that a value lacks
_SEQUENCES = (list, tuple, collections.deque)
_DEPTH_MAX = 200  # a walk goes no deeper


@functools.lru_cache(maxsize=256)
def _shipped_names(cls: type) -> frozenset[str]:
    return frozenset(name for base in cls.__mro__ if base in SHIPPED.values() for name in attribute_names(base) or ())


def children(item: Any) -> dict[Step, Any]:
    """The attributes of a shipped class are left out, since that class looks after its own ID."""
    kind: type = type(item)
    if kind not in (dict, list, tuple) and isinstance(item, CRDTValue):
        shipped = _shipped_names(kind)
        return {name: inner for name, inner in attributes(item).items() if name not in shipped}
    if isinstance(item, dict):
        return {(key,): inner for key, inner in item.items()}
    return {(index,): inner for index, inner in enumerate(item)} if isinstance(item, _SEQUENCES) else {}


def _ends_walk(item: object, above: Above) -> bool:
    """Reports whether a walk has come to a cycle, such as a reference to a parent that to_dict() leaves out."""
    return id(item) in above or len(above) > _DEPTH_MAX


def _differing(old: Any, new: Any) -> Iterator[tuple[Step, Any, Any]]:
    """Each child of new that old lacks or has otherwise, as its step, its old value and its new value."""
    if type(old) is type(new) is dict:  # without a step for each equal entry
        for key, item in new.items():
            if item != old.get(key, ABSENT) if type(item) in SCALARS else not equal(item, old.get(key, ABSENT)):
                yield (key,), old.get(key, ABSENT), item
        return
    had = children(old)
    for step, item in children(new).items():
        if not equal(item, had.get(step, ABSENT)):
            yield step, had.get(step, ABSENT), item


def changes(old: Any, new: Any) -> Parts:
    """The scalars and tuples that new has and old has not. A member of a set counts as a key, whose value is None."""
    found: Parts = {}

    def visit(old: Any, new: Any, path: Path, above: Above) -> None:
        if type(new) in SCALARS:
            found[path] = new
        elif isinstance(new, set | frozenset) and not isinstance(new, CRDTValue):
            for member in new - old if isinstance(old, set | frozenset) else new:
                found[*path, (member,)] = None
        elif not _ends_walk(new, above):
            if type(new) is tuple:
                found[path] = tuple(item for item in new if type(item) in SCALARS)
            for step, was, item in _differing(old, new):
                visit(was, item, (*path, step), (*above, id(new)))

    visit(old, new, (), ())
    return found


def objects(item: Any, path: Path = (), above: Above = ()) -> Iterator[tuple[Path, CRDTValue]]:
    """Each CRDTValue, with those that nested_types allows in it."""
    if _ends_walk(item, above):
        return
    if is_object := type(item) not in (dict, list, tuple) and isinstance(item, CRDTValue):
        yield path, item
        if not item.nested_types:
            return
    if is_object or not SCALARS.issuperset(map(type, item.values() if isinstance(item, dict) else item)):
        for step, inner in children(item).items():
            if type(inner) not in SCALARS and isinstance(inner, (dict, *_SEQUENCES, CRDTValue)):
                yield from objects(inner, (*path, step), (*above, id(item)))


def node_ids(value: CRDTValue) -> Parts:
    """The attribute node_id of the value, and of each of the user's CRDTs in it."""
    found = {(*path, "node_id"): children(holder).get("node_id") for path, holder in objects(value)}
    return {path: item for path, item in found.items() if item is not None and is_plain(item)}


def is_plain(item: object) -> bool:
    """Reports whether an item is a scalar or a tuple of scalars, as an ID is."""
    return type(item) in SCALARS or type(item) is tuple and SCALARS.issuperset(map(type, item))


def part(item: Any, path: Path) -> Any:
    """The part at a path, or ABSENT."""
    for step in path:
        if isinstance(step, str):
            if not isinstance(item, CRDTValue):
                return ABSENT
            item = vars(item)[step] if step in vars(item) else attributes(item).get(step, ABSENT)
        elif isinstance(item, dict):
            item = item.get(step[0], ABSENT)
        else:
            item = item[step[0]] if isinstance(item, _SEQUENCES) and type(step[0]) is int and step[0] < len(item) else ABSENT
    return item


def assign(value: V, parts: Mapping[Path, Any]) -> V:
    """Sets parts in place. A part whose parent is missing is left out."""
    _assigned(value, parts)
    return value


def _assigned(item: Any, parts: Mapping[Path, Any]) -> Any:
    if () in parts:
        return parts[()]
    by_step: dict[Step, Parts] = {}
    for path, new in parts.items():
        by_step.setdefault(path[0], {})[path[1:]] = new
    for step, inner in by_step.items():
        new = _assigned(old := part(item, (step,)), inner)
        if new is ABSENT:
            continue
        if isinstance(step, str):
            if isinstance(item, CRDTValue) and not (step == CONTENT and is_immutable(type(item))):
                set_attribute(item, step, new)
        elif new is old:
            continue
        elif isinstance(item, dict) or isinstance(item, list | collections.deque) and old is not ABSENT:
            item[step[0]] = new  # type: ignore[index]
        elif isinstance(item, tuple):
            item = tuple.__new__(type(item), [new if (index,) == step else other for index, other in enumerate(item)])
    return item


def split(path: Path) -> tuple[Path, Path]:
    """The path to the innermost CRDTValue, and the path from there, which begins with an attribute."""
    last = max(index for index, step in enumerate(path) if isinstance(step, str))
    return path[:last], path[last:]


def show(cls: type, path: Path) -> str:
    """The attributes of a path. Keys are data, and stay out of messages."""
    return ".".join([cls.__name__, *(step for step in path if isinstance(step, str) and step != CONTENT)])
