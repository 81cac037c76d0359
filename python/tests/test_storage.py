"""A StorageBackend as the storage_backend of a server, and on a socket of its own."""

import asyncio
import contextlib
import pathlib
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import unittest
from collections.abc import AsyncIterator

from kvstore import HyperKVConfig, HyperKVServer, ServerError, SyncHyperKVServer, storage
from kvstore.storage import StorageBackend
from kvstore.storage_sqlite import SQLiteBackend

PATIENCE = 60


def folder(test: unittest.TestCase) -> pathlib.Path:
    return pathlib.Path(test.enterContext(tempfile.TemporaryDirectory()))


def config(test: unittest.TestCase, backend: StorageBackend) -> HyperKVConfig:
    settings = {"enable_debug_command": "yes", "storage_timeout": str(PATIENCE)}
    return HyperKVConfig(port=0, data_dir=folder(test), worker_threads=2, storage_backend=backend, settings={**settings})


class DictBackend(StorageBackend):
    """Suspends in every call, and shows the changes of an open batch."""

    def __init__(self) -> None:
        self.data: dict[str, bytes] = {}
        self.events: list[str] = []

    async def open(self) -> None:
        self.events.append("open")

    async def close(self) -> None:
        self.events.append("close")

    async def get(self, key: str) -> bytes | None:
        await asyncio.sleep(0)
        return self.data.get(key)

    async def put(self, key: str, value: bytes) -> None:
        await asyncio.sleep(0)
        self.data[key] = value

    async def delete(self, key: str) -> bool:
        await asyncio.sleep(0)
        return self.data.pop(key, None) is not None

    async def scan(self, start: str, end: str, limit: int) -> list[tuple[str, bytes]]:
        await asyncio.sleep(0)
        return sorted(item for item in self.data.items() if start <= item[0] < end)[:limit]

    @contextlib.asynccontextmanager
    async def batch(self) -> AsyncIterator[None]:
        before = dict(self.data)
        try:
            yield
        except BaseException:
            self.data = before
            raise


class InProcess(unittest.IsolatedAsyncioTestCase):
    async def test_the_store_has_the_data_while_the_callers_loop_is_blocked(self) -> None:
        backend = DictBackend()
        backend.data["other"] = b"is not touched"
        settings = config(self, backend)
        async with HyperKVServer(settings) as server:
            await server.set("k", "a value that is long enough to leave memory" * 10)
            await server.client.execute_command("DEBUG", "DEMOTE")
            self.assertTrue(any(b"long enough" in value for value in backend.data.values()))
            with SyncHyperKVServer.attach(f"redis://127.0.0.1:{server.port}") as blocking:
                self.assertIn("long enough", str(blocking.get("k")))
            self.assertIn("storage_loads_total", info := await server.client.info("storage"))
            self.assertEqual((info["storage_backend"], info["storage_loads_total"]), ("external", 1))
        async with HyperKVServer(settings) as server:
            self.assertIn("long enough", str(await server.get("k")))
        self.assertEqual(backend.events, ["open", "close"] * 2)
        self.assertEqual(backend.data["other"], b"is not touched")
        self.assertNotIn("kvstore-storage", [thread.name for thread in threading.enumerate()])

    def test_set_stands_for_put(self) -> None:
        class WithSet(DictBackend):
            async def set(self, key: str, value: bytes) -> None:
                self.events.append(key)
                self.data[key] = value

        with SyncHyperKVServer(config(self, backend := WithSet())):
            self.assertIn("hyperkv:stamp", backend.events)

    def test_a_start_that_fails_names_the_cause_and_closes_the_backend(self) -> None:
        with self.assertRaisesRegex(ServerError, "SQLiteBackend cannot be opened: OperationalError"):
            SyncHyperKVServer(config(self, SQLiteBackend(folder(self) / "missing/db"))).start()
        backend = DictBackend()
        with SyncHyperKVServer(config(self, backend)), self.assertRaisesRegex(ServerError, "the backend of another server"):
            SyncHyperKVServer(config(self, backend)).start()
        with self.assertRaisesRegex(ServerError, "the dataset of another data directory"):
            SyncHyperKVServer(config(self, backend)).start()
        self.assertEqual(backend.events, ["open", "close"] * 2)
        with self.assertRaisesRegex(TypeError, "not the class DictBackend"):
            SyncHyperKVServer(config(self, DictBackend)).start()  # type: ignore[arg-type]

    def test_a_batch_that_is_not_kept_is_noticed(self) -> None:
        class Forgetful(DictBackend):
            async def put(self, key: str, value: bytes) -> None:
                pass

        with self.assertRaisesRegex(ServerError, "does not have a batch that it has committed"):
            SyncHyperKVServer(config(self, Forgetful())).start()

    def test_an_exit_without_stop_takes_the_last_checkpoint(self) -> None:
        place = folder(self)
        program = f"""
from kvstore import *
from kvstore.storage_sqlite import SQLiteBackend
backend = SQLiteBackend("{place}/db")
server = SyncHyperKVServer(HyperKVConfig(port=0, data_dir="{place}/data", aof_enabled=False, storage_backend=backend))
server.start()
print(server.client.incr("n"))
"""
        for want in "1\n", "2\n":
            done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=PATIENCE, check=True)
            self.assertEqual(done.stdout, want)

    def test_the_program_of_the_manual(self) -> None:
        page = (pathlib.Path(__file__).parent / "../../docs/custom-backend.md").read_text()
        program = page.partition("```python\n")[2].partition("```")[0]
        place = folder(self)
        for want in "1\n", "2\n":
            done = subprocess.run([sys.executable, "-c", program], cwd=place, capture_output=True, text=True, timeout=PATIENCE)
            self.assertEqual(done.stdout, want, done.stderr)

    def test_available_backends_are_those_that_start(self) -> None:
        for name, available in ("rocksdb", storage.ROCKSDB_AVAILABLE), ("lmdb", storage.LMDB_AVAILABLE):
            try:
                with SyncHyperKVServer(HyperKVConfig(port=0, data_dir=folder(self), worker_threads=2, storage_backend=name)):
                    self.assertTrue(available, name)
            except ServerError as error:
                self.assertFalse(available, error)


class OnASocket(unittest.TestCase):
    def serve(self, database: pathlib.Path, path: pathlib.Path) -> "subprocess.Popen[str]":
        command = [sys.executable, "-m", "kvstore.storage_sqlite", str(database), str(path)]
        process = self.enterContext(subprocess.Popen(command, stderr=subprocess.PIPE, text=True))
        self.addCleanup(process.kill)
        return process

    def exchange(self, path: pathlib.Path, request: bytes) -> bytes:
        """Returns all that the process says before it closes the connection."""
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(PATIENCE)
            connection.connect(str(path))
            connection.sendall(request)
            return b"".join(iter(lambda: connection.recv(4096), b""))

    def test_bad_peers_and_paths_leave_the_server_its_store(self) -> None:
        place = folder(self)
        path = place / "socket"
        self.serve(place / "db", path)
        settings = {"storage_socket": str(path), "storage_timeout": str(PATIENCE)}
        external = HyperKVConfig(port=0, data_dir=place / "data", storage_backend="external", settings={**settings})
        with SyncHyperKVServer(external) as server:
            self.assertEqual(path.stat().st_mode & 0o777, 0o600)
            self.assertEqual(self.exchange(path, b"*1\r\n$4\r\nPING\r\n"), b"")
            self.assertEqual(self.exchange(path, struct.pack(">III", 1, 1, 2**32 - 1)), b"")
            self.assertIn(b"speaks version 1", self.exchange(path, struct.pack(">III5sI1s", 1, 2, 5, b"HELLO", 1, b"2")))
            for taken, want in (path, "another process listens"), (place / "db", "no socket"):
                self.assertIn(want, self.serve(place / "second", taken).communicate(timeout=PATIENCE)[1])
            self.assertTrue(server.set("k", "v"))


if __name__ == "__main__":
    unittest.main()
