"""State-based CRDTs that servers store and active-active replication merges: your own types, and the usual ones.

    class Highest(CRDTValue):
        def __init__(self, score=0):
            self.score = score

        def merge(self, other):
            self.score = max(self.score, other.score)

    server.crdt_merge("record", Highest(7))
    server.crdt_get("record", Highest).score

_crdt_value.py has the base class and its encoding, _crdt_store.py the protocol with the server, _crdt_types.py the
types, _crdt_factories.py makes types by name, and _crdt_laws.py checks a type, with the experiments of
_crdt_probes.py. _crdt_attributes.py and _crdt_paths.py read what an instance holds, and _crdt_writes.py computes what a
write stores. Start with _crdt_value.py.
"""

from ._crdt_factories import CRDTManager, create_crdt, create_crdt_value
from ._crdt_laws import LawError, check_laws
from ._crdt_store import ContentionError, CRDTError, DamagedFieldError, WrongTypeError
from ._crdt_types import (
    Clock,
    CRDTCounter,
    GCounter,
    HLCTimestamp,
    HybridLogicalClock,
    LWWElementSet,
    LWWRegister,
    ORSet,
    PNCounter,
    VectorClock,
)
from ._crdt_value import CRDTValue, writer_id

__all__ = [
    "CRDTCounter",
    "CRDTError",
    "CRDTManager",
    "CRDTValue",
    "Clock",
    "ContentionError",
    "DamagedFieldError",
    "GCounter",
    "HLCTimestamp",
    "HybridLogicalClock",
    "LWWElementSet",
    "LWWRegister",
    "LawError",
    "ORSet",
    "PNCounter",
    "VectorClock",
    "WrongTypeError",
    "check_laws",
    "create_crdt",
    "create_crdt_value",
    "writer_id",
]
