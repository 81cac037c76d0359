"""Reads and replaces a part of a CRDTValue, however it is nested in attributes, dicts and sequences.

A path is the steps that lead to the part. A step is the name of an attribute, or a key or an index in a tuple of one:

    value.pages["home"].replica    ("pages", ("home",), "replica")
"""

import collections
from collections.abc import Callable, Hashable, Iterator, Mapping
from typing import Any

from ._crdt_attributes import CONTENT, attributes, is_immutable, remove_attribute, set_attribute
from ._crdt_value import SHIPPED, CRDTValue, V, attribute_names

Step = str | tuple[Hashable]
Path = tuple[Step, ...]
Parts = dict[Path, Any]
Above = tuple[int, ...]  # the id() of each object that a walk is inside of

ABSENT: Any = object()  # stands for a part that a value lacks
SCALARS = frozenset({str, int, float, bool, bytes, type(None)})
SEQUENCES = (list, tuple, collections.deque)
_DEPTH_MAX = 500  # a walk goes no deeper, and the encoding refuses such a state


def own_attributes(value: CRDTValue) -> dict[str, Any]:
    """The attributes without those of a shipped base class, which looks after its own ID."""
    shipped = next((attribute_names(base) for base in type(value).__mro__ if base in SHIPPED.values()), None) or frozenset()
    return {name: item for name, item in attributes(value).items() if name not in shipped}


def children(item: Any) -> dict[Step, Any]:
    if type(item) not in (dict, list, tuple) and isinstance(item, CRDTValue):
        return {name: inner for name, inner in own_attributes(item).items()}
    if isinstance(item, dict):
        return {(key,): inner for key, inner in item.items()}
    return {(index,): inner for index, inner in enumerate(item)} if isinstance(item, SEQUENCES) else {}


def ends_walk(item: object, above: Above) -> bool:
    """Reports whether a walk has come to a cycle, such as a reference to a parent that to_dict() leaves out."""
    return id(item) in above or len(above) > _DEPTH_MAX


def walk(value: CRDTValue, is_whole: Callable[[Any], bool]) -> list[tuple[Path, Any]]:
    """Each part that can have no children, or that is_whole() accepts."""
    found: list[tuple[Path, Any]] = []

    def visit(item: Any, path: Path, above: Above) -> None:
        for step, inner in children(item).items():
            if type(inner) in SCALARS or is_whole(inner) or not isinstance(inner, (dict, *SEQUENCES, CRDTValue)):
                found.append(((*path, step), inner))
            elif not ends_walk(inner, above):
                visit(inner, (*path, step), (*above, id(inner)))

    visit(value, (), (id(value),))
    return found


def leaves(value: CRDTValue, without: Parts) -> Parts:
    """The parts that have no children. A member of a set counts as a key."""
    found: Parts = {}
    for path, item in walk(value, lambda _: False):
        if not any(path[:end] in without for end in range(1, len(path) + 1)):
            found |= {(*path, (member,)): True for member in item} if isinstance(item, set | frozenset) else {path: item}
    return found


def objects(item: Any, path: Path = (), above: Above = ()) -> Iterator[tuple[Path, CRDTValue]]:
    """Each CRDTValue, nested ones too. Quicker than walk(), since it makes no path for plain data."""
    if ends_walk(item, above):
        return
    if is_object := type(item) not in (dict, list, tuple) and isinstance(item, CRDTValue):
        yield path, item
    if is_object or not SCALARS.issuperset(map(type, item.values() if isinstance(item, dict) else item)):
        for step, inner in children(item).items():
            if type(inner) not in SCALARS and isinstance(inner, (dict, *SEQUENCES, CRDTValue)):
                yield from objects(inner, (*path, step), (*above, id(item)))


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
            item = item[step[0]] if isinstance(item, SEQUENCES) and type(step[0]) is int and step[0] < len(item) else ABSENT
    return item


def assign(value: V, parts: Mapping[Path, Any]) -> V:
    """Sets parts in place. ABSENT removes an attribute or a key. A part whose parent is missing is left out."""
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
        if isinstance(step, str):
            if not isinstance(item, CRDTValue) or step == CONTENT and is_immutable(type(item)):
                continue
            if new is not ABSENT:
                set_attribute(item, step, new)
            elif old is not ABSENT:
                remove_attribute(item, step)
        elif new is old:
            continue
        elif isinstance(item, dict) and new is ABSENT:
            del item[step[0]]
        elif isinstance(item, dict) or isinstance(item, list | collections.deque) and old is not ABSENT and new is not ABSENT:
            item[step[0]] = new  # type: ignore[index]
        elif isinstance(item, tuple):
            item = tuple.__new__(type(item), [new if (index,) == step else other for index, other in enumerate(item)])
    return item


def split(path: Path) -> tuple[Path, Path]:
    """The path to the innermost CRDTValue, and the path from there, which begins with an attribute."""
    last = max(index for index, step in enumerate(path) if isinstance(step, str))
    return path[:last], path[last:]


def show(cls: type, path: Path) -> str:
    return cls.__name__ + "".join(f".{step}" if isinstance(step, str) else f"[{step[0]!r}]" for step in path if step != CONTENT)
