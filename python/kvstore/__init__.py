"""HyperKV for Python programs: starts a server or attaches to one, and talks to it through redis-py.

    HyperKVServer (asyncio) ─┬─► _commands   what each method sends, written once; _crdt_store for the values of crdt.py
    SyncHyperKVServer ───────┴─► _link ─► _process      the server as a child process
                                       ─► _subscribers  a connection and a thread for each
                                       ─► stats         INFO as dictionaries

Start with server.py.
"""

from ._process import ServerError
from .config import EvictionPolicy, HyperKVConfig
from .crdt import CRDTValue, HybridLogicalClock, LWWElementSet, ORSet, VectorClock
from .server import HyperKVServer, SyncHyperKVServer

__all__ = [
    "CRDTValue",
    "EvictionPolicy",
    "HybridLogicalClock",
    "HyperKVConfig",
    "HyperKVServer",
    "LWWElementSet",
    "ORSet",
    "ServerError",
    "SyncHyperKVServer",
    "VectorClock",
]
