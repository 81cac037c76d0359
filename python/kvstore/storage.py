"""A storage backend in Python: subclass StorageBackend, and the server keeps its data in your store.

    HyperKVConfig(storage_backend=MyBackend())   in this process, on a thread of its own    _storage_thread
    serve(MyBackend(), "/run/store.sock")        as a process of its own
    check_backend(MyBackend)                     tests it, without a server                 _storage_probe

The first two probe the backend, and then speak docs/storage-protocol.md (_storage_protocol).
_storage_backend.py has the contract, and storage_sqlite.py is a complete backend.
"""

import asyncio
import concurrent.futures
import os
import signal
import subprocess
import tempfile
import threading
from collections.abc import Callable

from ._process import ServerError, find_binary
from ._storage_backend import StorageBackend
from ._storage_probe import CALL_SECONDS, BackendError, Probe
from ._storage_protocol import listening

__all__ = ["BackendError", "StorageBackend", "check_backend", "serve"]


def serve(backend: StorageBackend, path: str | os.PathLike[str], *, mode: int = 0o600) -> None:
    """Serves a backend on a Unix socket until SIGTERM or SIGINT. Whoever mode lets connect has all the data.

    Raises BackendError if the backend fails the probe that precedes the first request.
    """

    async def run() -> None:
        stop = asyncio.Event()
        for number in signal.SIGTERM, signal.SIGINT:
            asyncio.get_running_loop().add_signal_handler(number, stop.set)
        probe = Probe(backend, spares_dataset=True)  # the client may be a tool that must change nothing
        async with listening(backend, probe, os.fspath(path), mode):
            await stop.wait()

    _require_instance(backend)
    asyncio.run(run())


def check_backend(backend: StorageBackend | Callable[[], StorageBackend], *, timeout: float = CALL_SECONDS) -> None:
    """Tests a backend against the whole contract, and raises BackendError with the name of the first method that is wrong.

    backend is an object, or better a class or a function that makes a new object for the same store at each call. Only
    new objects show what a cache hides: an open() that does not load, or a batch that is saved only by close().

    The backend is opened and closed several times, on a thread of its own, and must not be in use. The test writes a few
    keys that the server does not use, and deletes them again. timeout is the seconds that one call may take.
    """

    def new() -> StorageBackend:
        made = backend if isinstance(backend, StorageBackend) or not callable(backend) else backend()
        _require_instance(made)
        return made

    probe = Probe(new(), strict=True, call_seconds=timeout, factory=None if isinstance(backend, StorageBackend) else new)
    outcome: concurrent.futures.Future[None] = concurrent.futures.Future()

    async def check() -> None:
        async with probe.opened():
            pass

    def run() -> None:
        try:
            outcome.set_result(asyncio.run(check()))
        except BaseException as error:
            outcome.set_exception(error)

    threading.Thread(target=run, name="kvstore-storage-check", daemon=True).start()
    while not concurrent.futures.wait([outcome], 0.05).done:
        if error := probe.hanging():
            raise error
    outcome.result()


def _require_instance(backend: object) -> None:
    if not isinstance(backend, StorageBackend):
        raise TypeError(f"backend is an instance of a StorageBackend, not {backend!r}")


ROCKSDB_AVAILABLE: bool
"""Whether the server that this package starts has storage_backend="rocksdb". Each look-up asks the server's binary."""
LMDB_AVAILABLE: bool
"""The same for storage_backend="lmdb"."""


def __getattr__(name: str) -> bool:
    if name not in ("ROCKSDB_AVAILABLE", "LMDB_AVAILABLE"):
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    environment = {key: value for key, value in os.environ.items() if not key.startswith("HYPERKV_")}
    with tempfile.NamedTemporaryFile("w", suffix=".yaml") as settings:
        print("storage_backend:", name.removesuffix("_AVAILABLE").lower(), file=settings, flush=True)
        try:
            check = subprocess.run([find_binary(), "check", settings.name], capture_output=True, env=environment, check=False)
        except (ServerError, OSError):
            return False
    return check.returncode == 0 and b"storage_backend:" not in check.stdout + check.stderr
