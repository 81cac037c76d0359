"""The backend process's side of docs/storage-protocol.md. Everything here belongs to one event loop."""

import asyncio
import contextlib
import errno
import os
import socket
import stat
import struct
from collections.abc import AsyncIterator

from ._storage_backend import StorageBackend
from ._storage_probe import Probe, log

_VERSION = b"1"
_FIELDS_MAX = 4096  # a message beyond these two bounds ends the connection
_MESSAGE_BYTES_MAX = 1 << 30
_REQUESTS_MAX = 128  # in flight; the socket is not read beyond that
_PAGE_BYTES = 4 << 20  # a reply to SCAN has no more, unless its first value has
_HANDOVER_SECONDS = 1.0  # how long HELLO waits for the last connection to end

_HEADER = struct.Struct(">II")
_LENGTH = struct.Struct(">I")

_Request = tuple[int, list[bytes]]


class _ProtocolError(Exception):
    """The peer does not speak the protocol."""


@contextlib.asynccontextmanager
async def listening(backend: StorageBackend, probe: Probe, path: str, mode: int) -> AsyncIterator[None]:
    """Opens, probes and serves a backend at a path. At the exit an open batch is rolled back, and the backend is closed."""
    owner = asyncio.Lock()  # held by the connection that may use the store, until its last batch is over
    connections: dict[asyncio.Task[None], asyncio.StreamWriter] = {}

    def accept(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.create_task(_Connection(backend, reader, writer).run(owner))
        connections[task] = writer
        task.add_done_callback(connections.pop)

    async with contextlib.AsyncExitStack() as stack:
        listener = stack.enter_context(_listen(path, mode))
        stack.callback(_remove, path)
        await stack.enter_async_context(probe.opened())
        server = await asyncio.start_unix_server(accept, sock=listener, limit=1 << 20)
        try:
            yield
        finally:
            server.close()
            for writer in connections.values():
                writer.transport.abort()
            await asyncio.gather(*connections, return_exceptions=True)


def _remove(path: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)


def _listen(path: str, mode: int) -> socket.socket:
    """Replaces only the socket of a process that has died."""
    with contextlib.suppress(FileNotFoundError), socket.socket(socket.AF_UNIX) as probe:
        if not stat.S_ISSOCK(os.lstat(path).st_mode):
            raise FileExistsError(errno.EEXIST, "there is a file that is no socket", path)
        probe.setblocking(False)
        if probe.connect_ex(path) != errno.ECONNREFUSED:
            raise OSError(errno.EADDRINUSE, "another process listens on the socket", path)
        os.unlink(path)
    listener = socket.socket(socket.AF_UNIX)
    try:
        listener.bind(path)
        os.chmod(path, mode)  # nobody can connect before listen
        listener.listen()
    except OSError as error:
        listener.close()
        raise OSError(f"cannot listen on {path}: {error}") from error
    return listener


def _as_bytes(value: object, method: str) -> bytes:
    if not isinstance(value, bytes | bytearray | memoryview):
        raise TypeError(f"{method} must return values as bytes, not as {type(value).__name__}")
    return bytes(value)


class _Connection:
    """One connection of a server. Each read is a task, and one more task runs all batches."""

    def __init__(self, backend: StorageBackend, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._backend, self._reader, self._writer = backend, reader, writer
        self._writes: asyncio.Queue[_Request] = asyncio.Queue(1)  # the server waits for the reply to each
        self._reads: set[asyncio.Task[None]] = set()
        self._committing = False  # a commit is never cancelled, or it could land after the next HELLO
        self._ended = False

    async def run(self, owner: asyncio.Lock) -> None:
        try:
            number, hello = await self._receive()
            if hello != [b"HELLO", _VERSION]:
                self._send(number, b"ERROR", b"this process speaks version %s of the storage protocol" % _VERSION)
                return
            try:
                async with asyncio.timeout(_HANDOVER_SECONDS):
                    await owner.acquire()
            except TimeoutError:
                self._send(number, b"ERROR", b"another server uses the store, or the last batch has not ended yet")
                return
            try:
                self._send(number, b"OK", await self._size())
                await self._dispatch()
            finally:
                owner.release()
        except (asyncio.IncompleteReadError, ConnectionError):
            pass  # the server has stopped, or has given up waiting
        except _ProtocolError as error:
            log.error("closing a connection that breaks the storage protocol: %s", error)
        finally:
            self._writer.close()

    async def _dispatch(self) -> None:
        """Returns only when no call of the backend is under way."""
        batches = asyncio.create_task(self._run_batches())
        try:
            while True:
                number, fields = request = await self._receive()
                if fields[0] in (b"GET", b"SCAN"):
                    task = asyncio.create_task(self._read(number, fields))
                    self._reads.add(task)
                    task.add_done_callback(self._reads.discard)
                elif fields[0] in (b"BEGIN", b"WRITE", b"COMMIT") and not self._writes.full():
                    self._writes.put_nowait(request)
                else:
                    raise _ProtocolError(f"{fields[0][:20]!r} is not expected")
                if len(self._reads) >= _REQUESTS_MAX:
                    await asyncio.wait(self._reads, return_when=asyncio.FIRST_COMPLETED)
                await self._writer.drain()
        finally:
            self._ended = True
            for task in [*self._reads] if self._committing else [*self._reads, batches]:
                task.cancel()
            await asyncio.gather(batches, *self._reads, return_exceptions=True)

    async def _receive(self) -> _Request:
        read = self._reader.readexactly
        number, count = _HEADER.unpack(await read(_HEADER.size))
        if not 0 < count <= _FIELDS_MAX:
            raise _ProtocolError(f"a request has {count} fields")
        fields, left = [], _MESSAGE_BYTES_MAX
        for _ in range(count):
            (length,) = _LENGTH.unpack(await read(_LENGTH.size))
            if (left := left - length) < 0:
                raise _ProtocolError(f"a request has more than {_MESSAGE_BYTES_MAX} bytes")
            fields.append(await read(length))
        return number, fields

    def _send(self, number: int, *fields: bytes) -> None:
        parts = [_HEADER.pack(number, len(fields))]
        for field in fields:
            parts += _LENGTH.pack(len(field)), field
        if not self._writer.is_closing():
            self._writer.write(b"".join(parts))

    def _fail(self, number: int, error: Exception) -> None:
        log.error("%s has failed", type(self._backend).__name__, exc_info=error)
        full = isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT)
        self._send(number, b"FULL" if full else b"ERROR", f"{type(error).__name__}: {error}"[:1000].encode(errors="replace"))

    async def _size(self) -> bytes:
        try:
            size = await self._backend.disk_bytes()
            return b"%d" % (-1 if size is None else size)
        except Exception:
            log.exception("disk_bytes has failed")
            return b"-1"

    async def _read(self, number: int, fields: list[bytes]) -> None:
        try:
            if fields[0] == b"GET":
                _, key = fields
                value = await self._backend.get(key.decode("ascii"))
                results = [] if value is None else [_as_bytes(value, "get")]
            else:
                _, start, end, limit = fields
                results = await self._scan(start.decode("ascii"), end.decode("ascii"), min(int(limit), _FIELDS_MAX // 2 - 1))
        except Exception as error:
            self._fail(number, error)
        else:
            self._send(number, b"OK", *results)

    async def _scan(self, start: str, end: str, limit: int) -> list[bytes]:
        results: list[bytes] = []
        page_bytes = 0
        for key, stored in await self._backend.scan(start, end, limit):
            value = _as_bytes(stored, "scan")
            if results and (len(results) == 2 * limit or page_bytes + len(value) > _PAGE_BYTES):
                break
            results += key.encode(), value
            page_bytes += len(value)
        return results

    async def _run_batches(self) -> None:
        while not self._ended:
            number, fields = await self._writes.get()
            try:
                if fields != [b"BEGIN"]:
                    raise _ProtocolError("no batch is open")
                async with self._backend.batch():
                    while fields != [b"COMMIT"]:
                        await self._write(fields[1:])
                        self._send(number, b"OK")
                        number, fields = await self._writes.get()
                    self._committing = True
                if not self._committing:
                    raise RuntimeError("batch has swallowed an exception")
            except Exception as error:
                self._fail(number, error)
            else:
                self._send(number, b"OK", await self._size())
            finally:
                self._committing = False

    async def _write(self, changes: list[bytes]) -> None:
        for operation, key, value in zip(changes[::3], changes[1::3], changes[2::3], strict=True):
            if operation == b"PUT":
                await self._backend.put(key.decode("ascii"), value)
            elif operation == b"DELETE":
                await self._backend.delete(key.decode("ascii"))
            else:
                raise _ProtocolError(f"{operation[:20]!r} is no change")
