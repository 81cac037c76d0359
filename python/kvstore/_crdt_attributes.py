"""Reads and sets all that an instance holds: its __dict__, its __slots__, and the content of a built-in base class."""

import collections
import functools
import inspect
import types
from collections.abc import Callable
from typing import Any, NamedTuple

CONTENT = "__content__"
"""The name under which the content of a built-in base class, such as the items of a dict, counts as an attribute."""

SCALARS = frozenset({str, int, float, bool, bytes, type(None)})

_IMMUTABLE_TYPE = 1 << 8  # the flag of a type that is written in C
_DEPTH_MAX = 4  # of alike(); objects that differ only below that depth pass for alike


class _Base(NamedTuple):
    """How a built-in class is read and refilled. Both bypass the methods that a subclass may have overridden."""

    read: Callable[[Any], Any]
    refill: Callable[[Any, Any], object] | None = None  # None if the class is immutable


def _refill_dict(value: Any, content: Any) -> None:
    dict.clear(value)
    dict.update(value, content)


def _refill_ordered_dict(value: Any, pairs: Any) -> None:
    collections.OrderedDict.clear(value)
    for key, item in pairs:
        collections.OrderedDict.__setitem__(value, key, item)


_BASES: dict[type, _Base] = {
    collections.OrderedDict: _Base(lambda value: list(collections.OrderedDict.items(value)), _refill_ordered_dict),
    dict: _Base(lambda value: dict(dict.items(value)), _refill_dict),
    set: _Base(lambda value: set(set.__iter__(value)), set.__init__),
    list: _Base(list.copy, list.__init__),
    collections.deque: _Base(
        lambda value: [list(collections.deque.__iter__(value)), value.maxlen],
        lambda value, content: collections.deque.__init__(value, *content),
    ),
    bytearray: _Base(lambda value: bytes(memoryview(value)), bytearray.__init__),
    frozenset: _Base(lambda value: frozenset(frozenset.__iter__(value))),
    tuple: _Base(lambda value: tuple(tuple.__iter__(value))),
    str: _Base(str.__str__),
    bytes: _Base(lambda value: bytes(memoryview(value))),
    int: _Base(int.__int__),
    float: _Base(float.__float__),
}


@functools.lru_cache(maxsize=256)
def builtin_base(cls: type) -> type | None:
    """The base class that keeps state outside the attributes, if there is one."""
    in_c = [base for base in cls.__mro__ if base.__flags__ & _IMMUTABLE_TYPE and base is not types.SimpleNamespace]
    stateful = [base for base in in_c if base.__basicsize__ > object.__basicsize__]
    return next((base for base in stateful if base in _BASES), stateful[0] if stateful else None)


def is_immutable(cls: type) -> bool:
    base = builtin_base(cls)
    return base is not None and base in _BASES and _BASES[base].refill is None


@functools.lru_cache(maxsize=256)
def slots(cls: type) -> tuple[str, ...]:
    members = (name for name in dir(cls) if isinstance(inspect.getattr_static(cls, name, None), types.MemberDescriptorType))
    return tuple(name for name in members if not name.startswith("__"))


def attributes(value: object) -> dict[str, Any]:
    """All that a value holds, by name. The content of a base class that cannot be read is missing."""
    cls: type = type(value)
    found = vars(value) | {name: getattr(value, name) for name in slots(cls) if hasattr(value, name)}
    found.pop("__orig_class__", None)  # typing.Generic notes its parameters there
    if (base := builtin_base(cls)) is not None and base in _BASES:
        found[CONTENT] = _BASES[base].read(value)
    return found


def set_attribute(value: object, name: str, item: Any) -> None:
    """Sets what attributes() reads, without calling __setattr__ or a property."""
    cls: type = type(value)
    if name == CONTENT:
        base = builtin_base(cls)
        if base is None or base not in _BASES or (refill := _BASES[base].refill) is None:
            raise ValueError(f"{cls.__name__} has no base class whose content can be set")
        refill(value, item)
    elif name in slots(cls):
        object.__setattr__(value, name, item)
    else:
        vars(value)[name] = item


def equal(one: object, other: object) -> bool:
    try:
        return (one == other) is True
    except Exception:  # an item's __eq__ is the user's, and a cycle has no end
        return False


def alike(one: Any, other: Any, depth: int = 0) -> bool:
    """Equality for objects that may lack __eq__. Two locks are alike, and so are two functions."""
    if type(one) is not type(other):
        return False
    if one is other or callable(one) or depth > _DEPTH_MAX:
        return True
    if type(one) is dict:
        return one.keys() == other.keys() and all(alike(item, other[key], depth + 1) for key, item in one.items())
    if type(one) in (list, tuple):
        return len(one) == len(other) and all(alike(a, b, depth + 1) for a, b in zip(one, other, strict=True))
    if any("__eq__" in vars(base) for base in type(one).__mro__[:-1]):
        return equal(one, other)
    names = [*getattr(one, "__dict__", ()), *slots(one.__class__)]
    return all(alike(getattr(one, name, None), getattr(other, name, None), depth + 1) for name in names)
