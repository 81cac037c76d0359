"""The base class of CRDTs, and the encoding of their state.

State is JSON. A Python type that JSON lacks is an object with one tag, such as {"$set": [1, 2]}. Equal states have equal
encodings, because sets and dictionaries are sorted. Decoding builds only the types of this file's tables and the
classes that the caller's own class names, so stored data never selects code.

An inherited to_dict() does not know the attributes that a subclass adds. Those that from_dict() would not restore are the
value's extension, and are stored beside the state: {"$extended": [state, extension]}.
"""

import abc
import base64
import collections
import contextlib
import contextvars
import functools
import inspect
import json
import logging
import math
import re
import sys
import weakref
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any, ClassVar, Self, TypeVar, cast

from ._crdt_attributes import CONTENT, alike, attributes, builtin_base, is_immutable, set_attribute, slots

V = TypeVar("V", bound="CRDTValue")
Classes = Mapping[str, type["CRDTValue"]]

# The shipped types by crdt_name. Any value may contain them. Filled once, by _crdt_types.py.
SHIPPED: dict[str, type["CRDTValue"]] = {}

# The mutable class attributes of each subclass, as they were when the class was defined.
_declared: weakref.WeakKeyDictionary[type, dict[str, str]] = weakref.WeakKeyDictionary()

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

    The state is the instance's attributes and the content of a built-in base class such as dict, unless a subclass
    overrides to_dict() and from_dict().
    """

    crdt_name: ClassVar[str] = "CRDTValue"
    """The type name that is stored with the state: the class name by default. Set it to keep data across a rename."""

    nested_types: ClassVar[tuple[type["CRDTValue"], ...]] = ()
    """Your other subclasses of CRDTValue that the state contains."""

    def __init_subclass__(cls, **options: Any) -> None:
        super().__init_subclass__(**options)
        if "crdt_name" not in vars(cls):
            cls.crdt_name = cls.__name__
        _declared[cls] = _class_containers(cls)

    @abc.abstractmethod
    def merge(self, other: Any) -> "CRDTValue | None":
        """Merges another value of the same class: either changes self and returns None, or returns the result."""

    def to_dict(self) -> dict[str, Any]:
        """The state."""
        cls = type(self)
        state = {name: item for name, item in attributes(self).items() if _is_state(cls, name)}
        if isinstance(self, collections.defaultdict) and needs_no_arguments(cls):
            if _code(self.default_factory) is _code(attributes(cls())["default_factory"]):
                del state["default_factory"]  # a function cannot be stored, and from_dict() gets this one from cls()
        return state

    @classmethod
    def from_dict(cls, data: dict[str, Any]) -> Self:
        """The value with a state. If cls() needs no arguments, attributes that the state lacks keep their defaults."""
        data = dict(data)
        if CONTENT in data and is_immutable(cls):
            value: Self = cast(Any, builtin_base(cls)).__new__(cls, data.pop(CONTENT))
        else:
            value = cls() if needs_no_arguments(cls) else cls.__new__(cls)
        for name, item in data.items():
            if not _is_state(cls, name):
                raise ValueError(f"{name!r} cannot be an attribute of {cls.__name__}")
            set_attribute(value, name, item)
        return value

    def serialize(self) -> str:
        """The state as JSON."""
        with _bounded(type(self).__name__):
            return _dumps(_encode_state(self, type(self).__name__))

    @classmethod
    def deserialize(cls, text: str | bytes) -> Self:
        """The value that serialize() has encoded."""
        return _decode_state(cls, json.loads(text))


def _code(function: object) -> object:
    return getattr(function, "__code__", function)


def _is_state(cls: type, name: str) -> bool:
    """Reports whether stored data may set an attribute: not a method, a property or one of Python's own."""
    if name.startswith("__") or name in ("crdt_name", "nested_types"):
        return name == CONTENT
    return name in slots(cls) or not hasattr(inspect.getattr_static(cls, name, None), "__get__")


def _may_extend(cls: type, name: str) -> bool:
    """_is_state for an extension, which also has what a property or another data descriptor keeps under its own name."""
    return _is_state(cls, name) or not name.startswith("__") and hasattr(inspect.getattr_static(cls, name, None), "__set__")


def _is_cache(cls: type, name: str) -> bool:
    """Reports whether an attribute is the result of a descriptor such as functools.cached_property."""
    member = inspect.getattr_static(cls, name, None)
    is_method = callable(member) or isinstance(member, classmethod)
    return hasattr(member, "__get__") and not hasattr(member, "__set__") and not is_method


def defining_class(cls: type, method: str) -> type:
    return next(base for base in cls.__mro__ if method in vars(base))


@functools.lru_cache(maxsize=256)
def attribute_names(cls: type) -> frozenset[str] | None:
    """The attributes of a new instance, or None if cls() makes none."""
    try:
        return frozenset(attributes(cls()))
    except Exception:  # the constructor is the user's, and may raise anything
        return None


def _unknown_to_to_dict(value: CRDTValue) -> dict[str, Any]:
    """The attributes that the author of the value's to_dict() has not decided about."""
    cls = type(value)
    author, held = defining_class(cls, "to_dict"), attributes(value)
    if author is cls:
        return {}
    if (base := builtin_base(cls)) and CONTENT not in held and (author is CRDTValue or author in SHIPPED.values()):
        raise TypeError(f"{cls.__name__} is a {base.__name__}, which cannot be stored: convert it in to_dict() and from_dict()")
    if author is CRDTValue:
        known = {name for name in held if _is_state(cls, name)}
    else:
        known = set(held if (names := attribute_names(author)) is None else names)
    return {name: item for name, item in held.items() if name not in known and not _is_cache(cls, name) and not callable(item)}


@functools.lru_cache(maxsize=256)
def needs_no_arguments(cls: type) -> bool:
    try:
        inspect.signature(cls).bind()
    except TypeError:
        return False
    except ValueError:  # the constructor of dict, set and their like has no signature
        return attribute_names(cls) is not None
    return True


def check_class(cls: object) -> None:
    if not (isinstance(cls, type) and issubclass(cls, CRDTValue)):
        raise TypeError(f"expected a subclass of CRDTValue, not {cls!r}")


def empty(cls: type[V], initial: Callable[[], V] | None) -> V:
    """The value that a first change starts from."""
    return storable(constructed(cls, initial))[1]


def constructed(cls: type[V], initial: Callable[[], V] | None) -> V:
    """The caller's empty value, with what its encoding would leave out. The caller may still hold it, so it is only read."""
    if initial is None and not needs_no_arguments(cls):
        raise TypeError(f"{cls.__name__}() needs arguments: pass initial=, a function that returns the empty value")
    value = cls() if initial is None else initial()
    if type(value) is not cls:
        raise TypeError(f"initial must return {cls.__name__}, not {type(value).__name__}")
    return value


def copied(value: V) -> V:
    """The value as another process would read it."""
    with _bounded(type(value).__name__):
        return type(value).deserialize(value.serialize())


def converts_itself(cls: type[CRDTValue]) -> bool:
    """Reports whether the state may pass through a to_dict() or a from_dict() of the user."""
    authors = {defining_class(cls, "to_dict"), defining_class(cls, "from_dict")}
    return bool(cls.nested_types) or not authors <= {CRDTValue, *SHIPPED.values()}


def storable(value: V) -> tuple[str, V]:
    """The encoding of a value, and the value as another process would read it. Raises TypeError if state would be lost."""
    cls, text = type(value), value.serialize()
    with _bounded(cls.__name__):
        copy = cls.deserialize(text)
    if converts_itself(cls) and copy.serialize() != text:
        # A part that differs from one call of to_dict() to the next, such as the time, is no state.
        first, second, read = (json.loads(state) for state in (text, value.serialize(), _sharing_with(value, text).serialize()))
        for name in first.keys() - {"node_id"}:
            if first[name] == second.get(name) and _essence(first[name]) != _essence(read.get(name)):
                raise TypeError(f"{cls.__name__}.from_dict() does not restore {name!r} as to_dict() has returned it")
    if (declared := _declared.get(cls)) and defining_class(cls, "to_dict") is CRDTValue:
        for name, content in _class_containers(cls).items():
            if declared.get(name, content) != content and name not in attributes(value):
                raise TypeError(f"{cls.__name__}.{name} is a class attribute, which is not stored: assign it in __init__")
    return text, copy


def _sharing_with(value: V, text: str) -> V:
    """The decoded value, with the value's own objects where they are equal: two equal sets may differ in their order."""
    cls = type(value)
    copy = cls.deserialize(text)
    restored = attributes(copy)
    for name, item in attributes(value).items():
        if name != CONTENT and name in restored and _same(item, restored[name], _classes(cls)):
            set_attribute(copy, name, item)
    return copy


def _class_containers(cls: type[CRDTValue]) -> dict[str, str]:
    """The repr() of each mutable class attribute that merge() names."""
    names = getattr(_code(cls.merge), "co_names", ())
    members = {name: inspect.getattr_static(cls, name, None) for name in names if not name.startswith("__")}
    return {name: repr(item) for name, item in members.items() if isinstance(item, dict | set | list)}


def _essence(data: Any) -> Any:
    """Encoded data without what from_dict() may change harmlessly: order, types of containers, zeros, and a node_id."""
    if isinstance(data, dict) and len(data) == 1 and (tag := min(data)) in (*_COLLECTIONS, "$dict", "$counter", "$defaultdict"):
        items = data[tag][1] if tag == "$defaultdict" else data[tag]
        return _essence(items if tag in _COLLECTIONS else [pair for pair in items if pair[1] != 0])
    if isinstance(data, dict):
        return _essence([[name, inner] for name, inner in data.items() if name != "node_id" and inner != 0])
    if isinstance(data, list):
        return sorted((_essence(inner) for inner in data), key=_dumps)
    return int(data) if isinstance(data, float) and data.is_integer() else data


def merged_in(stored: V, written: V) -> V:
    """merged() for a write. Raises TypeError if an inherited merge() drops an attribute that the write has set."""
    cls = type(stored)
    if cls in SHIPPED.values() or defining_class(cls, "merge") not in SHIPPED.values():
        return merged(stored, written)
    wanted = _extension(written)
    result = merged(stored, written)
    have = _extension(result)
    for name, item in wanted.items():
        if (name not in have or have[name] != item) and not _is_made_anew(written, name):
            raise TypeError(f"{cls.__name__} inherits merge(), which drops {name!r}: override merge() to merge that attribute")
    return result


def _is_made_anew(value: CRDTValue, name: str) -> bool:
    """Reports whether an attribute belongs to the object, as the time of its construction does, and warns if so.

    The constructor gives each object another, and merge() is inherited, so the attribute cannot be shared state.
    """
    cls = type(value)
    if defining_class(cls, "merge") not in SHIPPED.values():
        return False
    one, other = (attributes(cls.from_dict(value.to_dict())) for _ in range(2))
    if is_made_anew := name in one and name in other and not _same(one[name], other[name], _classes(cls)):
        _warn_once(f"{cls.__name__}.{name}")
    return is_made_anew


@functools.lru_cache(maxsize=256)
def _warn_once(name: str) -> None:
    logging.getLogger("kvstore").warning("%s is not kept, because each new object has another and merge() is inherited", name)


def _extension(value: CRDTValue) -> dict[str, Any]:
    """The encoded attributes of a value's extension."""
    extension: dict[str, Any] = json.loads(value.serialize()).get(_EXTENDED, [None, {}])[1]
    return extension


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
    cls: type = type(value)
    if type(result) is cls:
        return cast(V, result)
    # Any other result is ignored, as that of dict.pop() must be, unless it was meant as the new value.
    is_relative = isinstance(result, CRDTValue) and (isinstance(result, cls) or isinstance(value, type(result)))
    is_part = is_relative and any(result is item for item in attributes(value).values())
    if is_relative and not is_part or is_immutable(cls) and type(result) is builtin_base(cls):
        raise TypeError(f"the change function must return {cls.__name__} or change its argument, not {type(result).__name__}")
    return value


def _close(result: object) -> None:
    if inspect.iscoroutine(result):
        result.close()  # or Python also warns that it was never awaited


def canonical(item: object) -> str:
    """A text that is equal for equal data, and orders any two items the same way in every process."""
    with _bounded("the value"):
        return _dumps(_encode(item, SHIPPED, "the value"))


@contextlib.contextmanager
def _bounded(where: str) -> Iterator[None]:
    try:
        yield
    except RecursionError:
        raise TypeError(f"{where} contains itself or is nested too deeply, so it cannot be stored") from None


def _dumps(data: object) -> str:
    return json.dumps(data, separators=(",", ":"), sort_keys=True, allow_nan=False)


_EXTENDED = "$extended"
_INT_BITS_SAFE = 2000  # fewer digits than the lowest limit that Python allows for converting an int
_SURROGATE_PAIR = re.compile("[\ud800-\udbff][\udc00-\udfff]")  # JSON reads the two as one character
_COLLECTIONS: dict[str, Callable[[Iterable[Any]], Any]] = {"$tuple": tuple, "$set": set, "$frozenset": frozenset}
_DEFAULTS: dict[str, Any] = {kind.__name__: kind for kind in (int, float, str, bool, list, set, dict)}


def _classes(cls: type[CRDTValue]) -> Classes:
    return SHIPPED | {nested.crdt_name: nested for nested in (cls, *cls.nested_types)}


def _encode_state(value: CRDTValue, where: str) -> Any:
    state = value.to_dict()
    if not isinstance(state, dict):
        raise TypeError(f"{type(value).__name__}.to_dict() must return a dict, not {type(state).__name__}")
    cls, classes = type(value), _classes(type(value))
    encoded = _encode(dict(state), classes, where)
    if not (unknown := _unknown_to_to_dict(value)):
        return encoded
    restored = attributes(_decode_state(cls, encoded))
    extension = {name: item for name, item in unknown.items() if name not in restored or not _same(item, restored[name], classes)}
    for name, item in list(extension.items()):
        if not _may_extend(cls, name):
            raise TypeError(f"{where}.{name} cannot be stored, since a method or Python itself has that name: rename it")
        try:
            _encode(item, classes, f"{where}.{name}")
        except TypeError:
            if not _is_made_anew(value, name):
                raise
            del extension[name]
    return {_EXTENDED: [encoded, _encode(extension, classes, where)]} if extension else encoded


def _same(one: object, other: object, classes: Classes) -> bool:
    try:
        return _dumps(_encode(one, classes, "")) == _dumps(_encode(other, classes, ""))
    except TypeError:
        return alike(one, other)


def _decode_state(cls: type[V], data: Any) -> V:
    if isinstance(data, dict) and data.keys() == {_EXTENDED}:
        encoded, extension = data[_EXTENDED]
        extended = _decode_state(cls, encoded)
        for name, item in _decode(extension, _classes(cls)).items():
            if not _may_extend(cls, name):
                raise ValueError(f"{name!r} cannot be an attribute of {cls.__name__}")
            set_attribute(extended, name, item)
        return extended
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

    if kind is str and _SURROGATE_PAIR.search(item):
        raise TypeError(f"{where} contains a str with a surrogate pair, which cannot be stored: encode it to bytes")
    if kind is int and item.bit_length() > _INT_BITS_SAFE and (limit := sys.get_int_max_str_digits()) and abs(item) >= 10**limit:
        raise TypeError(f"{where} contains an int of over {limit} digits, which cannot be stored: convert it to bytes")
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
        if all(type(name) is str and not name.startswith("$") and not _SURROGATE_PAIR.search(name) for name in item):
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
