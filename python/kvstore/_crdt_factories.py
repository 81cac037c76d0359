"""Makes the shipped CRDTs by the names that pyHMSSQL's programs use, and keeps a group of them in one process."""

import threading
from typing import Any, TypeVar

from ._crdt_types import Clock, GCounter, HLCTimestamp, HybridLogicalClock, LWWElementSet, ORSet, PNCounter, VectorClock

Named = LWWElementSet | ORSet | GCounter | PNCounter
N = TypeVar("N", bound=Named)

_TYPES: dict[str, type[Named]] = {
    **dict.fromkeys(["lww", "lww_register", "lww_set", "lww_element_set", "LWWElementSet"], LWWElementSet),
    **dict.fromkeys(["orset", "or_set", "ORSet"], ORSet),
    **dict.fromkeys(["counter", "pn_counter", "PNCounter"], PNCounter),
    **dict.fromkeys(["g_counter", "GCounter"], GCounter),
}


def create_crdt_value(
    value_type: str, node_id: str | None = None, clock: Clock | None = None, initial_data: dict[str, Any] | None = None
) -> Any:
    """An empty "lww" set, "orset" or "counter", or one with the state that to_dict() has returned."""
    if (cls := _TYPES.get(value_type)) is None:
        raise ValueError(f'the type must be "lww", "orset" or "counter", not {value_type!r}')
    crdt = LWWElementSet(clock, node_id) if cls is LWWElementSet else cls(node_id=node_id)
    if initial_data:
        crdt.merge(initial_data)
    return crdt


def create_crdt(
    crdt_type: str, value: Any = None, node_id: str | None = None, timestamp: float | HLCTimestamp | None = None
) -> Any:
    """An "lww" set with one element, an "orset" with the items of a list or a set, or a "counter" at a number.

    A tuple is one element of an "orset". The changes of an "lww" set are stamped later than timestamp, which is in
    seconds since the Unix epoch.
    """
    clock = HybridLogicalClock(node_id)
    if timestamp is not None:
        clock.update(timestamp if isinstance(timestamp, HLCTimestamp) else HLCTimestamp(logical=timestamp))
    crdt = create_crdt_value(crdt_type, node_id, clock)
    if value is None:
        return crdt
    if isinstance(crdt, GCounter | PNCounter):
        crdt.increment(value)
    else:
        for element in value if isinstance(crdt, ORSet) and isinstance(value, list | set | frozenset) else [value]:
            crdt.add(element)
    return crdt


class CRDTManager:
    """The named CRDTs of one node, whose states are exchanged together and without a server. Safe for concurrent use."""

    def __init__(self, node_id: str) -> None:
        self.node_id = node_id
        self.clock = VectorClock(node_id)
        self.crdts: dict[str, Any] = {}
        self._lock = threading.RLock()  # guards crdts

    def _add(self, name: str, crdt: N) -> N:
        if name == "clock":
            raise ValueError('"clock" is the name of the manager\'s own vector clock')
        with self._lock:
            self.crdts[name] = crdt
        return crdt

    def create_lww_set(self, name: str) -> LWWElementSet:
        return self._add(name, LWWElementSet(self.clock, self.node_id))

    def create_or_set(self, name: str) -> ORSet:
        return self._add(name, ORSet(self.clock))

    def create_g_counter(self, name: str) -> GCounter:
        return self._add(name, GCounter(self.node_id))

    def create_pn_counter(self, name: str) -> PNCounter:
        return self._add(name, PNCounter(self.node_id))

    def get_crdt(self, name: str) -> Any:
        """The CRDT of that name, or None."""
        return self.crdts.get(name)

    def get_state(self) -> dict[str, Any]:
        """The state of each CRDT by its name, and the vector clock as "clock"."""
        with self._lock:
            return {"clock": self.clock.to_dict()} | {name: crdt.get_state() for name, crdt in self.crdts.items()}

    def merge_state(self, other_state: dict[str, Any]) -> None:
        """Merges another manager's get_state(), or a part of it, and creates the CRDTs that are missing here."""
        with self._lock:
            for name, state in other_state.items():
                if name == "clock":
                    self.clock.update(state)
                    continue
                theirs = create_crdt_value(state["type"], self.node_id, self.clock, state)
                self.crdts.setdefault(name, theirs).merge(theirs)
