"""The base class of CRDTs, and the encoding of their state.

State is JSON. A Python type that JSON lacks is an object with one tag, such as {"$set": [1, 2]}. Equal states have equal
encodings, because sets and dictionaries are sorted. Decoding builds only the types of this file's tables and the
classes that the caller's own class names, so stored data never selects code.
"""

import abc
import base64
import collections
import contextvars
import functools
import inspect
import json
import math
import types
from collections.abc import Callable, Iterable, Mapping
from typing import Any, ClassVar, Self, TypeVar, cast

V = TypeVar("V", bound="CRDTValue")
Classes = Mapping[str, type["CRDTValue"]]

# The shipped types by crdt_name. Any value may contain them. Filled once, by _crdt_types.py.
SHIPPED: dict[str, type["CRDTValue"]] = {}

current_writer: contextvars.ContextVar[str | None] = contextvars.ContextVar("crdt_writer", default=None)


def writer_id() -> str:
    """The ID under which the running crdt_update() counts or tags its change.

    The changes of one writer ID are serialized, and each sees all earlier ones. So a type may keep a count per writer ID.
    """
    if (writer := current_writer.get()) is None:
        raise RuntimeError("there is a writer ID only inside the change function of crdt_update() or check_laws()")
    return writer


class CRDTValue(abc.ABC):
    """A value whose copies converge, because merge() is commutative, associative and idempotent.

    The state is the instance's attributes, unless a subclass overrides to_dict() and from_dict().
    """

    crdt_name: ClassVar[str] = "CRDTValue"
    """The type name that is stored with the state: the class name by default. Set it to keep data across a rename."""

    nested_types: ClassVar[tuple[type["CRDTValue"], ...]] = ()
    """Your other subclasses of CRDTValue that the state contains."""

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        if "crdt_name" not in vars(cls):
            cls.crdt_name = cls.__name__

    @abc.abstractmethod
    def merge(self, other: Any) -> "CRDTValue | None":
        """Merges another value of the same class: either changes self and returns None, or returns the result."""

    def to_dict(self) -> dict[str, Any]:
        """The state."""
        cls = type(self)
        names = [*vars(self), *(name for name in dir(cls) if _is_slot(cls, name) and hasattr(self, name))]
        return {name: getattr(self, name) for name in names if _is_state(cls, name)}

    @classmethod
    def from_dict(cls, data: dict[str, Any]) -> Self:
        """The value with a state. If cls() needs no arguments, attributes that the state lacks keep their defaults."""
        value = cls() if _needs_no_arguments(cls) else cls.__new__(cls)
        for name, item in data.items():
            if not _is_state(cls, name):
                raise ValueError(f"{name!r} cannot be an attribute of {cls.__name__}")
            object.__setattr__(value, name, item)
        return value

    def serialize(self) -> str:
        """The state as JSON."""
        return _dumps(_encode_state(self, type(self).__name__))

    @classmethod
    def deserialize(cls, text: str | bytes) -> Self:
        """The value that serialize() has encoded."""
        return _decode_state(cls, json.loads(text))


def _is_slot(cls: type, name: str) -> bool:
    return isinstance(inspect.getattr_static(cls, name, None), types.MemberDescriptorType)


def _is_state(cls: type, name: str) -> bool:
    """Reports whether stored data may set an attribute: not a method, a property or one of Python's own."""
    if name.startswith("__") or name in ("crdt_name", "nested_types"):
        return False
    return _is_slot(cls, name) or not hasattr(inspect.getattr_static(cls, name, None), "__get__")


@functools.lru_cache(maxsize=256)
def _needs_no_arguments(cls: type) -> bool:
    try:
        inspect.signature(cls).bind()
    except (TypeError, ValueError):
        return False
    return True


def check_class(cls: object) -> None:
    if not (isinstance(cls, type) and issubclass(cls, CRDTValue)):
        raise TypeError(f"expected a subclass of CRDTValue, not {cls!r}")


def empty(cls: type[V], initial: Callable[[], V] | None) -> V:
    """The value that a first change starts from."""
    if initial is None and not _needs_no_arguments(cls):
        raise TypeError(f"{cls.__name__}() needs arguments: pass initial=, a function that returns the empty value")
    value = cls() if initial is None else initial()
    if type(value) is not cls:
        raise TypeError(f"initial must return {cls.__name__}, not {type(value).__name__}")
    return copied(value)


def copied(value: V) -> V:
    """The value as another process would read it."""
    return type(value).deserialize(value.serialize())


def merged(value: V, other: V) -> V:
    """The merge of two values. The user's merge() may change either, so the caller gives both up."""
    result = value.merge(other)
    if result is None:
        return value
    if type(result) is not type(value):
        _close(result)
        name = type(value).__name__
        raise TypeError(f"{name}.merge() must return {name} or None, not {type(result).__name__}")
    return cast(V, result)


def changed(value: V, change: Callable[[V], object], writer: str) -> V:
    """The value after a change function, which either changes its argument or returns a new value."""
    token = current_writer.set(writer)
    try:
        result = change(value)
    finally:
        current_writer.reset(token)
    if inspect.isawaitable(result):
        _close(result)
        raise TypeError("the change function must be a plain function, not async")
    return cast(V, result) if type(result) is type(value) else value


def _close(result: object) -> None:
    if inspect.iscoroutine(result):
        result.close()  # or Python also warns that it was never awaited


def canonical(item: object) -> str:
    """A text that is equal for equal data, and orders any two items the same way in every process."""
    return _dumps(_encode(item, SHIPPED, "the value"))


def _dumps(data: object) -> str:
    return json.dumps(data, separators=(",", ":"), sort_keys=True, allow_nan=False)


_COLLECTIONS: dict[str, Callable[[Iterable[Any]], Any]] = {"$tuple": tuple, "$set": set, "$frozenset": frozenset}
_DEFAULTS: dict[str, Any] = {kind.__name__: kind for kind in (int, float, str, bool, list, set, dict)}


def _classes(cls: type[CRDTValue]) -> Classes:
    return SHIPPED | {nested.crdt_name: nested for nested in (cls, *cls.nested_types)}


def _encode_state(value: CRDTValue, where: str) -> Any:
    state = value.to_dict()
    if not isinstance(state, dict):
        raise TypeError(f"{type(value).__name__}.to_dict() must return a dict, not {type(state).__name__}")
    return _encode(dict(state), _classes(type(value)), where)


def _decode_state(cls: type[V], data: Any) -> V:
    state = _decode(data, _classes(cls))
    if not isinstance(state, dict):
        raise ValueError(f"the state is {type(state).__name__}, not a dict")
    value = cls.from_dict(state)
    if type(value) is not cls:
        raise TypeError(f"{cls.__name__}.from_dict() must return {cls.__name__}, not {type(value).__name__}")
    return value


def _encode(item: Any, classes: Classes, where: str) -> Any:
    """Matches exact types: a subclass, such as an enum or a named tuple, would come back as something else."""
    kind = type(item)

    def each(items: Iterable[Any]) -> list[Any]:
        return [_encode(inner, classes, where) for inner in items]

    def pairs() -> list[Any]:
        return sorted((each(pair) for pair in item.items()), key=lambda pair: _dumps(pair[0]))

    if item is None or kind in (bool, int, str):
        return item
    if kind is float:
        return item if math.isfinite(item) else {"$float": repr(item)}
    if kind is bytes:
        return {"$bytes": base64.b64encode(item).decode()}
    if kind is list:
        return each(item)
    if kind is tuple:
        return {"$tuple": each(item)}
    if kind in (set, frozenset):
        return {"$" + kind.__name__: sorted(each(item), key=_dumps)}
    if kind is dict:
        if all(type(name) is str and not name.startswith("$") for name in item):
            return {name: _encode(inner, classes, f"{where}.{name}") for name, inner in item.items()}
        return {"$dict": pairs()}
    if kind is collections.Counter:
        return {"$counter": pairs()}
    if kind is collections.defaultdict:
        for name, factory in _DEFAULTS.items():
            if item.default_factory is factory:
                return {"$defaultdict": [name, pairs()]}
    if isinstance(item, CRDTValue):
        if classes.get(item.crdt_name) is not kind:
            raise TypeError(f"{where} contains a {kind.__name__}: list that class in nested_types")
        return {"$crdt": [item.crdt_name, _encode_state(item, where)]}
    raise TypeError(f"{where} contains a {kind.__name__}, which cannot be stored: convert it in to_dict() and from_dict()")


def _decode(data: Any, classes: Classes) -> Any:
    if isinstance(data, list):
        return [_decode(inner, classes) for inner in data]
    if not isinstance(data, dict):
        return data
    if not any(name.startswith("$") for name in data):
        return {name: _decode(inner, classes) for name, inner in data.items()}
    tag, body = min(data), data[min(data)]
    if len(data) == 1 and isinstance(body, str):
        if tag == "$float":
            return float(body)
        if tag == "$bytes":
            return base64.b64decode(body, validate=True)
    elif len(data) == 1 and isinstance(body, list):
        if tag in _COLLECTIONS:
            return _COLLECTIONS[tag](_decode(body, classes))
        if tag == "$dict":
            return dict(_decode(body, classes))
        if tag == "$counter":
            return collections.Counter(dict(_decode(body, classes)))
        if tag == "$defaultdict" and len(body) == 2 and body[0] in _DEFAULTS:
            return collections.defaultdict(_DEFAULTS[body[0]], _decode(body[1], classes))
        if tag == "$crdt" and len(body) == 2:
            if body[0] not in classes:
                raise ValueError(f"the state contains a {body[0]!r:.60}, which is not in nested_types")
            return _decode_state(classes[body[0]], body[1])
    raise ValueError(f"unknown or malformed tag {tag[:60]!r}")
