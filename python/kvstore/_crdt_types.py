"""The shipped CRDTs: clocks, a register, sets and counters.

Each merge() changes self and returns it. An object counts and tags its changes under its node_id, which is random unless
given and is not part of the state. Inside crdt_update() the writer ID of the site replaces the node_id. A copy of an
object, made by the copy module, pickle or fork, is a new writer: it draws its own random IDs.
"""

import abc
import copy
import dataclasses
import functools
import inspect
import math
import os
import pickle
import threading
import time
from collections.abc import Callable, Hashable, Iterator, Mapping
from typing import Any, ParamSpec, Self, TypeVar

from ._crdt_attributes import SCALARS
from ._crdt_value import SHIPPED, CRDTValue, canonical, current_writer

P = ParamSpec("P")
T = TypeVar("T")
Stamp = tuple[float, int, str]  # logical time, counter, writer

# Guards the state of all shipped values. With one lock, a merge of two values cannot deadlock, and values can be copied.
_lock = threading.RLock()
_process = object()  # another one in a forked child, and in a deep copy


def _after_fork_in_child() -> None:
    global _process
    _process = object()
    _lock.release()


os.register_at_fork(before=_lock.acquire, after_in_parent=_lock.release, after_in_child=_after_fork_in_child)


def _locked(method: Callable[P, T]) -> Callable[P, T]:
    @functools.wraps(method)
    def locked(*args: P.args, **kwargs: P.kwargs) -> T:
        with _lock:
            return method(*args, **kwargs)

    return locked


def _count(item: object) -> int:
    if type(item) is not int or item < 0:
        raise ValueError(f"a count is an int of 0 or more, not {item!r:.60}")
    return item


def _counts(data: Mapping[str, int]) -> dict[str, int]:
    for writer, count in data.items():
        if not isinstance(writer, str):
            raise ValueError("a node ID is a str")
        _count(count)
    return dict(data)


def _seconds(item: object) -> float:
    if not isinstance(item, int | float) or not math.isfinite(item):
        raise ValueError(f"a time is a finite number, not {item!r:.60}")
    return float(item)


def _stamp(data: Any) -> Stamp:
    logical, counter, writer = data
    return _seconds(logical), _count(counter), str(writer)


def _raise_counts(counts: dict[str, int], other: Mapping[str, int]) -> None:
    for writer, count in other.items():
        if count > counts.get(writer, 0):
            counts[writer] = count


def _nonzero(counts: Mapping[str, int]) -> dict[str, int]:
    return dict(counts) if all(counts.values()) else {writer: count for writer, count in counts.items() if count}


@functools.lru_cache(maxsize=256)
def _accepts(cls: type, count: int) -> bool:
    """Reports whether a constructor takes so many positional arguments."""
    try:
        inspect.signature(cls).bind(*[None] * count)
    except (TypeError, ValueError):
        return False
    return True


class _Shipped(CRDTValue):
    """What the shipped types share. Safe for concurrent use."""

    # For an object that was pickled without these attributes.
    _drawn_id: str | None = None
    _owner: tuple[object, int] | None = None

    def __init__(self, node_id: str | None = None) -> None:
        if node_id is not None and not isinstance(node_id, str):
            raise TypeError(f"node_id is a str, not {type(node_id).__name__}")
        self.node_id = node_id or os.urandom(8).hex()
        self._drawn_id = None if node_id else self.node_id
        self._owner = _process, id(self)

    @classmethod
    def _blank(cls, shipped: type["_Shipped"], *arguments: Any) -> Self:
        """An empty value for from_dict(). The constructor of a subclass may take other arguments than that of shipped."""
        for given in arguments, ():
            if cls is shipped or _accepts(cls, len(given)):
                return cls(*given)
        value = cls.__new__(cls)
        shipped.__init__(value, *arguments)
        return value

    @abc.abstractmethod
    def value(self) -> Any:
        """What a reader sees, without the CRDT metadata."""

    def get_state(self) -> dict[str, Any]:
        """The state with the name of its type. merge() accepts it in place of a value."""
        return {"type": self.crdt_name, **self.to_dict()}

    def _writer(self) -> str:
        if self._owner != (_process, id(self)):
            self._owner = _process, id(self)
            self._draw_ids()
        return current_writer.get() or self._own_id()

    def _own_id(self) -> str:
        return self.node_id

    def _draw_ids(self) -> None:
        """Replaces the random IDs that a copy has from its original."""
        if self.node_id == self._drawn_id:
            self.node_id = self._drawn_id = os.urandom(8).hex()

    def _peer(self, other: object) -> Self:
        if isinstance(other, dict):
            return self.from_dict(other)
        if not isinstance(other, type(self)):
            raise TypeError(f"{type(self).__name__} cannot merge {type(other).__name__}")
        return other

    def __eq__(self, other: object) -> bool:
        return isinstance(other, _Shipped) and type(other) is type(self) and self.to_dict() == other.to_dict()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} {self.value()!r}>"


class Clock(_Shipped):
    """A logical clock. As a CRDT, a clock merges to the latest time that either copy has seen."""

    @abc.abstractmethod
    def tick(self) -> Any:
        """Advances the clock for a local event, and returns the event's timestamp."""

    @abc.abstractmethod
    def update(self, timestamp: Any, /) -> Any:
        """Advances the clock to a received timestamp, and returns the clock's time."""

    @abc.abstractmethod
    def compare(self, first: Any, second: Any, /) -> int:
        """-1 if the first timestamp is before the second, 1 if it is after the second, and otherwise 0."""

    def get_state(self) -> dict[str, Any]:
        return self.to_dict()


class VectorClock(Clock):
    """A count of events per node. compare() returns 0 for concurrent timestamps as well as for equal ones."""

    def __init__(self, node_id: str | None = None, initial_clock: Mapping[str, int] | None = None) -> None:
        super().__init__(node_id)
        self.clock = _counts(initial_clock or ({node_id: 0} if node_id else {}))

    @_locked
    def tick(self) -> dict[str, int]:
        writer = self._writer()
        self.clock[writer] = self.clock.get(writer, 0) + 1
        return dict(self.clock)

    @_locked
    def update(self, timestamp: Mapping[str, int], /) -> dict[str, int]:
        _raise_counts(self.clock, _counts(timestamp))
        return dict(self.clock)

    def compare(self, first: Mapping[str, int], second: Mapping[str, int], /) -> int:
        ahead = any(count > second.get(node, 0) for node, count in first.items())
        behind = any(count > first.get(node, 0) for node, count in second.items())
        return ahead - behind

    def value(self) -> dict[str, int]:
        return self.to_dict()

    def merge(self, other: Self | dict[str, Any]) -> Self:
        self.update(self._peer(other).to_dict())
        return self

    @_locked
    def to_dict(self) -> dict[str, int]:
        return _nonzero(self.clock)

    @classmethod
    def from_dict(cls, data: dict[str, Any], node_id: str | None = None) -> Self:
        clock = cls._blank(VectorClock, node_id, data)
        clock.update(data)
        return clock


@dataclasses.dataclass(frozen=True, order=True)
class HLCTimestamp:
    """A time of a HybridLogicalClock, ordered by logical, counter and node_id. timestamp["logical"] works too."""

    logical: float = 0
    """The greatest wall-clock time that the clock had seen, in seconds since the Unix epoch."""
    physical: float = dataclasses.field(default=0, compare=False)
    """The node's own wall-clock time."""
    counter: int = 0
    node_id: str = ""

    def __getitem__(self, name: str) -> Any:
        return vars(self)[name]


class HybridLogicalClock(Clock):
    """Follows the wall clock and received timestamps, and never goes back (Kulkarni et al., 2014)."""

    def __init__(self, node_id: str | None = None) -> None:
        super().__init__(node_id)
        self.logical = 0.0
        self.counter = 0

    @property
    def logical_time(self) -> float:
        return self.logical

    @_locked
    def tick(self) -> HLCTimestamp:
        now = time.time()
        self.logical, self.counter = max((now, 0), (self.logical, self.counter + 1))
        return HLCTimestamp(self.logical, now, self.counter, self._writer())

    @_locked
    def update(self, timestamp: HLCTimestamp | Mapping[str, Any], /) -> HLCTimestamp:
        self._observe(_seconds(timestamp["logical"]), _count(timestamp["counter"]))
        return self.tick()

    def _observe(self, logical: float, counter: int) -> None:
        self.logical, self.counter = max((self.logical, self.counter), (logical, counter))

    def compare(self, first: HLCTimestamp | Mapping[str, Any], second: HLCTimestamp | Mapping[str, Any], /) -> int:
        a, b = (first["logical"], first["counter"]), (second["logical"], second["counter"])
        return (a > b) - (a < b)

    @_locked
    def value(self) -> HLCTimestamp:
        return HLCTimestamp(logical=self.logical, counter=self.counter)

    @_locked
    def merge(self, other: Self | dict[str, Any]) -> Self:
        peer = self._peer(other)
        self._observe(peer.logical, peer.counter)
        return self

    @_locked
    def to_dict(self) -> dict[str, Any]:
        return {"logical": self.logical, "counter": self.counter}

    @classmethod
    def from_dict(cls, data: dict[str, Any], node_id: str | None = None) -> Self:
        clock = cls._blank(HybridLogicalClock, node_id)
        clock._observe(_seconds(data["logical"]), _count(data["counter"]))
        return clock


_NEVER: Stamp = (0.0, 0, "")


def _stamp_after(seen: Stamp, writer: str) -> Stamp:
    """A hybrid logical timestamp that is later than one that the writer has seen, whatever the wall clock says."""
    logical, counter = max((time.time(), 0), (seen[0], seen[1] + 1))
    return logical, counter, writer


def _detached(item: Any) -> Any:
    """copy.deepcopy(), several times quicker for plain data."""
    if type(item) is dict:
        return {key: inner if type(inner) in SCALARS else _detached(inner) for key, inner in item.items()}
    if type(item) in (list, tuple, set):
        return type(item)([inner if type(inner) in SCALARS else _detached(inner) for inner in item])
    return copy.deepcopy(item)


def _fingerprint(item: Any) -> bytes | str:
    """Differs after any change of the item. A pickle is far quicker than the encoding, and is never stored."""
    try:
        return pickle.dumps(item)
    except Exception:  # the encoding says what is wrong with the item
        return canonical(item)


class LWWRegister(_Shipped):
    """One value. A write replaces the writes that it has seen; of concurrent writes, the last one wins.

    Changing the value in place is a write too. It gets its timestamp when the register is next merged or stored.
    """

    _stamped: bytes | str | None = None  # for an object that was pickled without it

    def __init__(self, node_id: str | None = None) -> None:
        super().__init__(node_id)
        self._stamp = _NEVER
        self._value: Any = None
        self._stamped = _fingerprint(None)  # the value as it was at _stamp

    @_locked
    def set(self, value: Any) -> None:
        canonical(value)  # raises TypeError for what cannot be stored
        self._stamped = _fingerprint(value)
        self._stamp, self._value = _stamp_after(self._stamp, self._writer()), value

    def _current(self) -> Stamp:
        """The timestamp, after stamping a change that was made in place. A new order of a dict or a set is no change."""
        old, new = self._stamped, _fingerprint(self._value)
        if old not in (new, None) and canonical(self._value) != (canonical(pickle.loads(old)) if type(old) is bytes else old):
            self._stamp = _stamp_after(self._stamp, self._writer())
        self._stamped = new
        return self._stamp

    def value(self) -> Any:
        return self._value

    @_locked
    def merge(self, other: Self | dict[str, Any]) -> Self:
        peer = self._peer(other)
        theirs, ours = peer._current(), self._current()
        is_tie = theirs == ours and peer._stamped != self._stamped
        if theirs > ours or is_tie and canonical(peer._value) > canonical(self._value):
            self._stamp, self._value = theirs, _detached(peer._value)
            self._stamped = _fingerprint(self._value)
        return self

    @_locked
    def to_dict(self) -> dict[str, Any]:
        return {"stamp": list(self._current()), "value": _detached(self._value)}

    @classmethod
    def from_dict(cls, data: dict[str, Any], node_id: str | None = None) -> Self:
        register = cls._blank(LWWRegister, node_id)
        register._stamp, register._value = _stamp(data["stamp"]), data["value"]
        register._stamped = _fingerprint(register._value)
        return register


class _Set(_Shipped):
    @abc.abstractmethod
    def contains(self, element: Hashable) -> bool:
        """Reports whether an element is in the set."""

    def values(self) -> set[Any]:
        return set(self.value())

    def __contains__(self, element: Hashable) -> bool:
        return self.contains(element)

    def __iter__(self) -> Iterator[Any]:
        return iter(self.value())


class LWWElementSet(_Set):
    """A set in which the last add() or remove() of an element wins. A removed element leaves a tombstone for good."""

    def __init__(self, clock: Clock | None = None, node_id: str | None = None) -> None:
        """The clock ticks with each change. Only a HybridLogicalClock also moves the set's timestamps forward."""
        if not isinstance(clock, Clock | None):
            raise TypeError(f"clock is a Clock, not {type(clock).__name__}: name node_id= to pass only that")
        super().__init__(node_id or (clock.node_id if clock else None))
        self.clock = clock
        self.elements: dict[Any, tuple[Stamp, bool]] = {}  # the last change of each, and whether it was an add
        self._latest = _NEVER

    @_locked
    def _write(self, element: Hashable, present: bool) -> None:
        if self.clock and isinstance(now := self.clock.tick(), HLCTimestamp):
            self._latest = max(self._latest, (now.logical, now.counter, ""))
        self._latest = _stamp_after(self._latest, self._writer())
        self.elements[element] = self._latest, present

    def add(self, element: Hashable) -> None:
        self._write(element, True)

    def remove(self, element: Hashable) -> None:
        self._write(element, False)

    def contains(self, element: Hashable) -> bool:
        return self.elements.get(element, (_NEVER, False))[1]

    @_locked
    def value(self) -> set[Any]:
        return {element for element, (_, present) in self.elements.items() if present}

    @_locked
    def set_value(self, element: Hashable) -> None:
        """Replaces all elements by one."""
        for old in self.value() - {element}:
            self.remove(old)
        self.add(element)

    @_locked
    def get_value(self) -> Any:
        """The element that was added last, or None."""
        return max(self.value(), key=lambda element: (self.elements[element], canonical(element)), default=None)

    @_locked
    def merge(self, other: Self | dict[str, Any]) -> Self:
        peer = self._peer(other)
        for element, change in peer.elements.items():
            self.elements[element] = max(change, self.elements.get(element, change))
        self._latest = max(self._latest, peer._latest)
        return self

    @_locked
    def to_dict(self) -> dict[str, Any]:
        return {"elements": {element: [list(stamp), present] for element, (stamp, present) in self.elements.items()}}

    @classmethod
    def from_dict(cls, data: dict[str, Any], clock: Clock | None = None, node_id: str | None = None) -> Self:
        result = cls._blank(LWWElementSet, clock, node_id)
        result.elements = {element: (_stamp(stamp), bool(present)) for element, (stamp, present) in data["elements"].items()}
        result._latest = max((stamp for stamp, _ in result.elements.values()), default=_NEVER)
        return result


class ORSet(_Set):
    """An observed-remove set: remove() undoes only the adds that it has seen, so a concurrent add() wins.

    Each add has a dot, which is a writer and that writer's count of adds. A version vector says which dots the set has
    seen. A dot that the set has seen and does not hold was removed, so removals need no tombstones.
    """

    def __init__(self, node_id: str | Clock | None = None) -> None:
        """A clock stands for its node_id."""
        self.clock = node_id if isinstance(node_id, Clock) else None
        super().__init__(node_id.node_id if isinstance(node_id, Clock) else node_id)
        # A restarted program may use its node_id again. Its dots must be new, or they would pass for removed.
        self._instance = os.urandom(8).hex()
        self._dots: dict[Any, dict[str, int]] = {}
        self._seen: dict[str, int] = {}

    def _own_id(self) -> str:
        return self._instance

    def _draw_ids(self) -> None:
        super()._draw_ids()
        self._instance = os.urandom(8).hex()

    @_locked
    def add(self, element: Hashable) -> None:
        writer = self._writer()
        count = self._seen.get(writer, 0) + 1
        self._dots[element] = {writer: count}
        self._seen[writer] = count

    @_locked
    def remove(self, element: Hashable) -> None:
        self._dots.pop(element, None)

    def contains(self, element: Hashable) -> bool:
        return element in self._dots

    @_locked
    def value(self) -> set[Any]:
        return set(self._dots)

    def elements(self) -> set[Any]:
        return self.value()

    @_locked
    def merge(self, other: Self | dict[str, Any]) -> Self:
        peer = self._peer(other)
        dots: dict[Any, dict[str, int]] = {}
        for one, another in (self, peer), (peer, self):
            for element, held in one._dots.items():
                for writer, count in held.items():
                    if count > another._seen.get(writer, 0) or another._dots.get(element, {}).get(writer) == count:
                        dots.setdefault(element, {})[writer] = count
        self._dots = dots
        _raise_counts(self._seen, peer._seen)
        return self

    @_locked
    def to_dict(self) -> dict[str, Any]:
        return {"dots": {element: dict(held) for element, held in self._dots.items()}, "seen": dict(self._seen)}

    @classmethod
    def from_dict(cls, data: dict[str, Any], node_id: str | None = None) -> Self:
        result = cls._blank(ORSet, node_id)
        result._seen = _counts(data["seen"])
        result._dots = {element: _counts(held) for element, held in data["dots"].items()}
        for held in result._dots.values():
            if not held or not all(0 < count <= result._seen.get(writer, 0) for writer, count in held.items()):
                raise ValueError("an element has no dot, or one that the version vector lacks")
        return result


def _amount(amount: object) -> int:
    if type(amount) is not int:
        raise TypeError(f"a counter takes int, not {type(amount).__name__}")
    return amount


class GCounter(_Shipped):
    """A counter that only grows. The increments of all nodes add up."""

    def __init__(self, node_id: str | None = None) -> None:
        super().__init__(node_id)
        self.counters = {node_id: 0} if node_id else {}

    @_locked
    def increment(self, amount: int = 1) -> None:
        if _amount(amount) < 0:
            raise ValueError("a GCounter only grows: use PNCounter")
        writer = self._writer()
        self.counters[writer] = self.counters.get(writer, 0) + amount

    @_locked
    def value(self) -> int:
        return sum(self.counters.values())

    @_locked
    def merge(self, other: Self | dict[str, Any]) -> Self:
        _raise_counts(self.counters, self._peer(other).counters)
        return self

    @_locked
    def to_dict(self) -> dict[str, Any]:
        return {"counters": _nonzero(self.counters)}

    @classmethod
    def from_dict(cls, data: dict[str, Any], node_id: str | None = None) -> Self:
        counter = cls._blank(GCounter, node_id)
        counter.counters = _counts(data["counters"])
        return counter


class PNCounter(_Shipped):
    """A counter of any size. The increments and decrements of all nodes add up."""

    def __init__(self, node_id: str | None = None) -> None:
        super().__init__(node_id)
        self.p_counter = GCounter(self.node_id)
        self.n_counter = GCounter(self.node_id)

    def _draw_ids(self) -> None:
        super()._draw_ids()
        self.p_counter.node_id = self.n_counter.node_id = self.node_id

    @_locked
    def increment(self, amount: int = 1) -> None:
        self._writer()  # a copy draws its ID here, for both halves
        (self.p_counter if _amount(amount) >= 0 else self.n_counter).increment(abs(amount))

    def decrement(self, amount: int = 1) -> None:
        self.increment(-_amount(amount))

    @_locked
    def value(self) -> int:
        return self.p_counter.value() - self.n_counter.value()

    @_locked
    def merge(self, other: Self | dict[str, Any]) -> Self:
        peer = self._peer(other)
        self.p_counter.merge(peer.p_counter)
        self.n_counter.merge(peer.n_counter)
        return self

    @_locked
    def to_dict(self) -> dict[str, Any]:
        return {"increments": _nonzero(self.p_counter.counters), "decrements": _nonzero(self.n_counter.counters)}

    @classmethod
    def from_dict(cls, data: dict[str, Any], node_id: str | None = None) -> Self:
        counter = cls._blank(PNCounter, node_id)
        counter.p_counter.counters = _counts(data["increments"])
        counter.n_counter.counters = _counts(data["decrements"])
        return counter


CRDTCounter = PNCounter

_ALL: list[type[CRDTValue]] = [VectorClock, HybridLogicalClock, LWWRegister, LWWElementSet, ORSet, GCounter, PNCounter]
SHIPPED.update((cls.crdt_name, cls) for cls in _ALL)
