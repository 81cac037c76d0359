"""A StorageBackend that is served inside this process, for as long as a server that was started here needs it."""

import asyncio
import atexit
import concurrent.futures
import contextlib
import os
import shutil
import tempfile
import threading
import time
from collections.abc import Iterator

from ._process import ServerError
from ._storage_backend import StorageBackend
from ._storage_probe import BackendError, Probe, log
from ._storage_protocol import listening
from .config import variable

_FOLDER_BYTES_MAX = 60  # the path of a Unix socket has about 100 in all
_CLOSE_SECONDS = 30.0  # after that, a backend that hangs is left to its thread

_serving: dict[int, threading.Thread] = {}  # by the id of the backend; setdefault is the atomic claim
_folders: dict[str, int] = {}  # with the process that removes each at its exit


@contextlib.contextmanager
def hosting(backend: object, timeout: float, cancelled: threading.Event) -> Iterator[dict[str, str]]:
    """Serves backend if it is a StorageBackend, and yields the variables that lead a server there.

    The backend gets a thread and an event loop of its own. On the caller's loop, any blocking call to the server, such
    as get_info(), could wait for a server that waits for this loop.
    """
    if not isinstance(backend, StorageBackend):
        yield {}
        return
    too_long = len(os.fsencode(tempfile.gettempdir())) > _FOLDER_BYTES_MAX
    folder = tempfile.mkdtemp(prefix="kvstore-", dir="/tmp" if too_long else None)
    _folders[folder] = os.getpid()
    thread = _Thread(backend, f"{folder}/storage")
    try:
        thread.start()
        thread.wait_until_open(timeout, cancelled)
        yield {variable("storage_socket"): thread.path}
    finally:
        if _folders.pop(folder, None) == os.getpid():  # and not in a forked child
            thread.stop()
            shutil.rmtree(folder, ignore_errors=True)


@atexit.register
def _remove_folders() -> None:
    for folder, owner in list(_folders.items()):
        if owner == os.getpid():
            shutil.rmtree(folder, ignore_errors=True)


class _Thread(threading.Thread):
    """One life of a backend. It is a daemon, so that it still serves while servers are stopped at the exit."""

    def __init__(self, backend: StorageBackend, path: str) -> None:
        super().__init__(name="kvstore-storage", daemon=True)
        self.path = path
        self.backend = backend
        self._probe = Probe(backend)
        self._opened: concurrent.futures.Future[None] = concurrent.futures.Future()
        self._stopping: concurrent.futures.Future[None] = concurrent.futures.Future()

    def run(self) -> None:
        try:
            if _serving.setdefault(id(self.backend), self) is not self:
                raise RuntimeError("the object is the backend of another server")
            try:
                asyncio.run(self._serve())
            finally:
                del _serving[id(self.backend)]
        except BaseException as error:
            if self._opened.done():
                log.exception("%s has ended with an error", type(self.backend).__name__)
            else:
                self._opened.set_exception(error)

    async def _serve(self) -> None:
        async with listening(self.backend, self._probe, self.path, 0o600):
            self._opened.set_result(None)
            await asyncio.wrap_future(self._stopping)

    def wait_until_open(self, timeout: float, cancelled: threading.Event) -> None:
        name, deadline = type(self.backend).__name__, time.monotonic() + timeout
        while not concurrent.futures.wait([self._opened], 0.05).done:
            if cancelled.is_set():
                raise ServerError("the start was cancelled")
            if hanging := self._probe.hanging():
                raise hanging
            if time.monotonic() > deadline:
                raise ServerError(f"the storage backend {name} was not open after {timeout:g} s")
        if isinstance(error := self._opened.exception(), BackendError):
            raise error
        if error:
            raise ServerError(f"the storage backend {name} cannot be opened: {type(error).__name__}: {error}") from error

    def stop(self) -> None:
        with contextlib.suppress(concurrent.futures.InvalidStateError):  # cancelled with a loop that has ended
            self._stopping.set_result(None)
        if self._opened.done():  # an open() that hangs is followed by close() whenever it returns
            self.join(_CLOSE_SECONDS)
            if self.is_alive():
                log.error("%s has not closed after %g s", type(self.backend).__name__, _CLOSE_SECONDS)
