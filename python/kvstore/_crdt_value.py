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
import copy
import functools
import inspect
import json
import logging
import math
import re
import sys
import weakref
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, ClassVar, Self, TypeVar, cast

from ._crdt_attributes import CONTENT, SCALARS, alike, attributes, builtin_base, equal, is_immutable, set_attribute, slots

V = TypeVar("V", bound="CRDTValue")
Classes = Mapping[str, type["CRDTValue"]]

# The shipped types by crdt_name. Any value may contain them. Filled once, by _crdt_types.py.
SHIPPED: dict[str, type["CRDTValue"]] = {}

# The mutable class attributes of each subclass, as they were when the class was defined.
_declared: weakref.WeakKeyDictionary[type, dict[str, Any]] = weakref.WeakKeyDictionary()

# The id() of each value whose extension is being encoded. An extension may lead back to its value.
_extending: contextvars.ContextVar[tuple[int, ...]] = contextvars.ContextVar("crdt_extending", default=())

current_writer: contextvars.ContextVar[str | None] = contextvars.ContextVar("crdt_writer", default=None)


def writer_id() -> str:
    """The ID under which the running crdt_update() counts or tags its change.

    The changes of one writer ID are serialized, and each sees all earlier ones. So a type may keep a count per writer ID.
    """
    if (writer := current_writer.get()) is None:
        raise RuntimeError("there is a writer ID only inside the change function of crdt_update() or check_laws()")
    return writer


@functools.lru_cache(maxsize=4096)
def warn_once(cls: type, message: str) -> None:
    """Reports what may be a loss, once for each class. A correct program may look the same, so the write goes on."""
    logging.getLogger("kvstore").warning("%s", message)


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
        _declared[cls] = {name: copy.copy(item) for name, item in class_containers(cls).items()}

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
        try:
            return _dumps(_encode_state(self, type(self).__name__))
        except RecursionError:
            raise _too_deep(type(self).__name__) from None

    @classmethod
    def deserialize(cls, text: str | bytes) -> Self:
        """The value that serialize() has encoded."""
        try:
            return _decode_state(cls, json.loads(text), is_plain=isinstance(text, str) and '"$' not in text)
        except RecursionError:
            raise _too_deep(cls.__name__) from None


def _code(function: object) -> object:
    return getattr(function, "__code__", function)


@functools.lru_cache(maxsize=4096)
def _is_state(cls: type, name: str) -> bool:
    """Reports whether stored data may set an attribute: not a method, a property or one of Python's own."""
    if name.startswith("__") or name in ("crdt_name", "nested_types"):
        return name == CONTENT
    return name in slots(cls) or not hasattr(inspect.getattr_static(cls, name, None), "__get__")


@functools.lru_cache(maxsize=4096)
def _may_extend(cls: type, name: str) -> bool:
    """_is_state for an extension, which also has what a property or another data descriptor keeps under its own name."""
    return _is_state(cls, name) or not name.startswith("__") and hasattr(inspect.getattr_static(cls, name, None), "__set__")


@functools.lru_cache(maxsize=4096)
def _is_cache(cls: type, name: str) -> bool:
    """Reports whether an attribute is the result of a descriptor such as functools.cached_property."""
    member = inspect.getattr_static(cls, name, None)
    is_method = callable(member) or isinstance(member, classmethod)
    return hasattr(member, "__get__") and not hasattr(member, "__set__") and not is_method


@functools.lru_cache(maxsize=1024)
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
    if (author := defining_class(cls, "to_dict")) is cls:
        return {}
    held = attributes(value)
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
    return type(value).deserialize(value.serialize())


def converts_itself(cls: type[CRDTValue]) -> bool:
    """Reports whether the state may pass through a to_dict() or a from_dict() of the user."""
    authors = {defining_class(cls, "to_dict"), defining_class(cls, "from_dict")}
    return bool(cls.nested_types) or not authors <= {CRDTValue, *SHIPPED.values()}


def storable(value: V) -> tuple[str, V]:
    """The encoding of a value, and the value as another process would read it. Warns of state that may be left behind."""
    cls, text = type(value), value.serialize()
    read = cls.deserialize(text)
    if converts_itself(cls) and not equal(first := value.to_dict(), restored := read.to_dict()) and read.serialize() != text:
        second = value.to_dict()  # a part that differs from one call to the next, such as the time, is no state
        for name, item in first.items():
            if _essence(item, cls) == _essence(second.get(name), cls) != _essence(restored.get(name), cls):
                warn_once(cls, f"{cls.__name__}.from_dict() does not restore all that to_dict() returns: see check_laws()")
    for name, content in _declared.get(cls, {}).items():
        if not equal(getattr(cls, name, None), content) and name not in attributes(value):
            warn_once(cls, class_attribute_message(cls, name))
    return text, read


def _essence(item: object, cls: type[CRDTValue]) -> list[str]:
    """The characters of an encoding. Their order means nothing, because to_dict() may have listed a set."""
    return sorted(_dumps(_encode(item, _classes(cls), cls.__name__)))


def class_containers(cls: type[CRDTValue]) -> dict[str, Any]:
    """Each mutable class attribute that merge() names, unless the user's to_dict() decides what the state is."""
    names = getattr(_code(cls.merge), "co_names", ()) if cls.to_dict is CRDTValue.to_dict else ()
    members = {name: inspect.getattr_static(cls, name, None) for name in names if not name.startswith("__")}
    return {name: item for name, item in members.items() if isinstance(item, dict | set | list)}


def class_attribute_message(cls: type, name: str) -> str:
    return f"{cls.__name__}.{name} is a class attribute, which is not stored: if it is state, assign it in __init__"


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
    # Any other result is ignored, as that of dict.pop() must be.
    if result is not None and (message := ignored_value_message(value, result)):
        if is_immutable(cls) and attributes(value).keys() == {CONTENT} and not equal(result, value):
            raise TypeError(message)  # nothing in the argument can have changed
        warn_once(cls, message)
    return value


def ignored_value_message(value: CRDTValue, result: object) -> str | None:
    """A message if the result of a change function looks like a new value, but has another class."""
    cls: type = type(value)
    is_relative = isinstance(result, CRDTValue) and (isinstance(result, cls) != isinstance(value, type(result)))
    is_part = is_relative and any(result is item for item in attributes(value).values())
    if is_relative and not is_part or is_immutable(cls) and type(result) is builtin_base(cls):
        return f"the change function must return {cls.__name__} or change its argument, not {type(result).__name__}"
    return None


def _close(result: object) -> None:
    if inspect.iscoroutine(result):
        result.close()  # or Python also warns that it was never awaited


def canonical(item: object) -> str:
    """A text that is equal for equal data, and orders any two items the same way in every process."""
    try:
        return _dumps(_encode(item, SHIPPED, "the value"))
    except RecursionError:
        raise _too_deep("the value") from None


def _too_deep(where: str) -> TypeError:
    return TypeError(f"{where} contains itself or is nested too deeply, so it cannot be stored")


_dumps = json.JSONEncoder(separators=(",", ":"), sort_keys=True, allow_nan=False, check_circular=False).encode
_EXTENDED = "$extended"
_STR = frozenset({str})
_INT_BITS_SAFE = 2000  # fewer digits than the lowest limit that Python allows for converting an int
_SURROGATE_PAIR = re.compile("[\ud800-\udbff][\udc00-\udfff]")  # JSON reads the two as one character
_COLLECTIONS: dict[str, Callable[[Iterable[Any]], Any]] = {"$tuple": tuple, "$set": set, "$frozenset": frozenset}
_DEFAULTS: dict[str, Any] = {kind.__name__: kind for kind in (int, float, str, bool, list, set, dict)}


def _classes(cls: type[CRDTValue]) -> Classes:
    if SHIPPED.get(cls.crdt_name) is cls:
        return SHIPPED
    return SHIPPED | {nested.crdt_name: nested for nested in (cls, *cls.nested_types)}


def _encode_state(value: CRDTValue, where: str) -> Any:
    state = value.to_dict()
    if not isinstance(state, dict):
        raise TypeError(f"{type(value).__name__}.to_dict() must return a dict, not {type(state).__name__}")
    cls, classes = type(value), _classes(type(value))
    encoded = _encode(dict(state), classes, where)
    if classes is SHIPPED or not (unknown := _unknown_to_to_dict(value)):
        return encoded
    if id(value) in (above := _extending.get()):
        raise RecursionError
    token = _extending.set((*above, id(value)))
    try:
        return _extended(cls, encoded, unknown, where)
    finally:
        _extending.reset(token)


def _extended(cls: type[CRDTValue], encoded: Any, unknown: dict[str, Any], where: str) -> Any:
    """The encoded state with its extension. An attribute that cannot be stored, such as a list of listeners, is left out."""
    classes, restored = _classes(cls), attributes(_decode_state(cls, encoded))
    extension = {name: item for name, item in unknown.items() if name not in restored or not _same(item, restored[name], classes)}
    for name, item in list(extension.items()):
        try:
            if not _may_extend(cls, name):
                raise TypeError(f"{where}.{name} cannot be stored, since a method or Python itself has that name: rename it")
            _encode(item, classes, f"{where}.{name}")
        except (TypeError, RecursionError):
            if _is_merged(cls, encoded, name, item):
                raise
            warn_once(cls, f"{cls.__name__}.{name} cannot be stored, and is left out: if it is state, convert it in to_dict()")
            del extension[name]
    return {_EXTENDED: [encoded, _encode(extension, classes, where)]} if extension else encoded


def inherits_merge(cls: type) -> bool:
    """Reports whether merge() is that of a shipped class, which knows no attribute of a subclass."""
    return defining_class(cls, "merge") in SHIPPED.values()


def _is_merged(cls: type[CRDTValue], encoded: Any, name: str, item: object) -> bool:
    """Reports whether merge() carries an attribute to a copy that lacks it, which proves that the attribute is state."""
    with contextlib.suppress(Exception):  # merge() is the user's, and may need the attribute
        if not inherits_merge(cls):
            lacking, having = _decode_state(cls, encoded), _decode_state(cls, encoded)
            set_attribute(having, name, item)
            return alike(attributes(merged(lacking, having))[name], item)
    return False


def _same(one: object, other: object, classes: Classes) -> bool:
    if type(one) is type(other) and type(one) in (str, int, bool):
        return one == other
    try:
        return _dumps(_encode(one, classes, "")) == _dumps(_encode(other, classes, ""))
    except (TypeError, RecursionError):
        return alike(one, other)


def _decode_state(cls: type[V], data: Any, is_plain: bool = False) -> V:
    """is_plain says that the data has no tag, and that the caller gives it up."""
    if isinstance(data, dict) and _EXTENDED in data and len(data) == 1:
        encoded, extension = data[_EXTENDED]
        extended = _decode_state(cls, encoded)
        for name, item in _decode(extension, _classes(cls)).items():
            if not _may_extend(cls, name):
                raise ValueError(f"{name!r} cannot be an attribute of {cls.__name__}")
            set_attribute(extended, name, item)
        return extended
    state = data if is_plain else _decode(data, _classes(cls))
    if not isinstance(state, dict):
        raise ValueError(f"the state is {type(state).__name__}, not a dict")
    value = cls.from_dict(state)
    if type(value) is not cls:
        raise TypeError(f"{cls.__name__}.from_dict() must return {cls.__name__}, not {type(value).__name__}")
    return value


def _is_flat(items: Iterable[Any]) -> bool:
    """Reports whether JSON has each item as it is. Saves a call of _encode() for each, which is most of a write's cost."""
    for item in items:
        kind = type(item)
        if not (kind is str and item.isascii() or (kind is int or kind is float) and -1e300 < item < 1e300 or kind is bool):
            return False
    return True


def _each(items: Collection[Any], classes: Classes, where: str) -> list[Any]:
    return list(items) if _is_flat(items) else [_encode(inner, classes, where) for inner in items]


def _pairs(items: Mapping[Any, Any], classes: Classes, where: str) -> list[Any]:
    return sorted((_each(pair, classes, where) for pair in items.items()), key=lambda pair: _dumps(pair[0]))


def _encode(item: Any, classes: Classes, where: str) -> Any:
    """Matches exact types: a subclass, such as an enum or a named tuple, would come back as something else."""
    kind = type(item)
    if kind is dict:
        names = "\0".join(item) if _STR.issuperset(map(type, item)) else "$"
        has_tag = "$" in names and any(type(name) is not str or name.startswith("$") for name in item)
        if has_tag or not names.isascii() and _SURROGATE_PAIR.search(names):
            return {"$dict": _pairs(item, classes, where)}
        if _is_flat(item.values()):
            return dict(item)
        return {name: _encode(inner, classes, f"{where}.{name}") for name, inner in item.items()}
    if kind is list:
        return _each(item, classes, where)
    if kind is tuple:
        return {"$tuple": _each(item, classes, where)}
    if kind is str and not item.isascii() and _SURROGATE_PAIR.search(item):
        raise TypeError(f"{where} contains a str with a surrogate pair, which cannot be stored: encode it to bytes")
    if kind is int and item.bit_length() > _INT_BITS_SAFE and (limit := sys.get_int_max_str_digits()) and abs(item) >= 10**limit:
        raise TypeError(f"{where} contains an int of over {limit} digits, which cannot be stored: convert it to bytes")
    if item is None or kind in (bool, int, str):
        return item
    if kind is float:
        return item if math.isfinite(item) else {"$float": repr(item)}
    if kind is bytes:
        return {"$bytes": base64.b64encode(item).decode()}
    if kind in (set, frozenset):
        return {"$" + kind.__name__: sorted(_each(item, classes, where), key=_dumps)}
    if kind is collections.Counter:
        return {"$counter": _pairs(item, classes, where)}
    if kind is collections.defaultdict:
        for name, factory in _DEFAULTS.items():
            if item.default_factory is factory:
                return {"$defaultdict": [name, _pairs(item, classes, where)]}
    if isinstance(item, CRDTValue):
        if classes.get(item.crdt_name) is not kind:
            raise TypeError(f"{where} contains a {kind.__name__}: list that class in nested_types")
        return {"$crdt": [item.crdt_name, _encode_state(item, where)]}
    raise TypeError(f"{where} contains a {kind.__name__}, which cannot be stored: convert it in to_dict() and from_dict()")


def _decode(data: Any, classes: Classes) -> Any:
    if isinstance(data, list):
        return [inner if type(inner) in SCALARS else _decode(inner, classes) for inner in data]
    if not isinstance(data, dict):
        return data
    if len(data) == 1 and type(items := data.get("$tuple")) is list:  # by far the most frequent tag
        return tuple(_decode(items, classes))
    if "$" not in "".join(data) or not any(name.startswith("$") for name in data):
        if SCALARS.issuperset(map(type, data.values())):
            return dict(data)
        return {name: inner if type(inner) in SCALARS else _decode(inner, classes) for name, inner in data.items()}
    body = data[tag := min(data)]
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
