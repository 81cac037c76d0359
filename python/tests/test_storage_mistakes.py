"""Each method of a StorageBackend, wrong in each way: what a start and check_backend() say about it."""

import asyncio
import contextlib
import errno
import functools
import logging
import os
import pathlib
import socket
import sqlite3
import tempfile
import threading
import unittest
from collections.abc import AsyncIterator, Callable
from typing import Any, cast

from kvstore import HyperKVConfig, ServerError, SyncHyperKVServer
from kvstore.storage import BackendError, StorageBackend, check_backend, serve
from kvstore.storage_sqlite import SQLiteBackend


class Right(StorageBackend):
    def __init__(self, records: dict[str, bytes] | None = None) -> None:
        self.records = {} if records is None else records
        self.notes: Any = {}  # for the mistakes

    async def get(self, key: str) -> bytes | None:
        return self.records.get(key)

    async def put(self, key: str, value: bytes) -> None:
        self.records[key] = value

    async def delete(self, key: str) -> None:
        self.records.pop(key, None)

    def pairs(self, start: str, end: str) -> list[tuple[str, bytes]]:
        return sorted(pair for pair in self.records.items() if start <= pair[0] < end)

    async def scan(self, start: str, end: str, limit: int) -> list[tuple[str, bytes]]:
        return self.pairs(start, end)[:limit]

    def restore(self, records: dict[str, bytes]) -> None:
        self.records.clear()
        self.records.update(records)

    @contextlib.asynccontextmanager
    async def batch(self) -> AsyncIterator[None]:
        before = dict(self.records)
        try:
            yield
        except BaseException:
            self.restore(before)
            raise


def awaited(function: Callable[..., Any]) -> Callable[..., Any]:
    async def method(*arguments: Any) -> Any:
        return function(*arguments)

    return method


def storing(convert: Callable[[bytes], bytes]) -> Callable[..., Any]:
    return awaited(lambda s, key, value: s.records.update({key: convert(value)}))


def raising(error: Exception) -> Callable[..., Any]:
    def fail(*_: Any) -> None:
        raise error

    return awaited(fail)


async def get_through_shared_cursor(self: Right, key: str) -> bytes | None:
    self.notes["key"] = key
    await asyncio.sleep(0)
    return self.records.get(self.notes["key"])


async def put_with_limit(self: Right, key: str, value: bytes) -> None:
    if len(value) > 100_000:
        raise ValueError("too large")
    self.records[key] = value


async def batch_without_decorator(self: Right) -> AsyncIterator[None]:
    yield


@contextlib.contextmanager
def blocking_batch(self: Right) -> Any:
    yield


@contextlib.asynccontextmanager
async def batch_that_never_commits(self: Right) -> AsyncIterator[None]:
    try:
        yield
    except BaseException:
        self.records.clear()
        raise


@contextlib.asynccontextmanager
async def batch_that_swallows(self: Right) -> AsyncIterator[None]:
    with contextlib.suppress(Exception):
        async with Right.batch(self):
            yield


@contextlib.asynccontextmanager
async def batch_that_misses_cancellation(self: Right) -> AsyncIterator[None]:
    before = dict(self.records)
    try:
        yield
    except Exception:
        self.restore(before)
        raise


Table = list[tuple[str, str, Callable[..., Any]]]

# These damage data or stop every checkpoint, so a start is refused.
HARMFUL: Table = [
    ("open", "is not async", lambda s: None),
    ("get", "is not async", lambda s, key: s.records.get(key)),
    ("get", "raises for a missing key", awaited(lambda s, key: s.records[key])),
    ("get", "returns b'' for a missing key", awaited(lambda s, key: s.records.get(key, b""))),
    ("get", "is a stub", awaited(lambda s, key: None)),
    ("get", "returns text", awaited(lambda s, key: s.records[key].decode("latin-1") if key in s.records else None)),
    ("get", "returns a row", awaited(lambda s, key: (s.records[key],) if key in s.records else None)),
    ("get", "strips", awaited(lambda s, key: s.records[key].strip() if key in s.records else None)),
    ("get", "caches", awaited(lambda s, key: s.notes.setdefault(key, s.records[key]) if key in s.records else None)),
    ("get", "shares a cursor", get_through_shared_cursor),
    ("put", "is not async", lambda s, key, value: s.records.update({key: value})),
    ("put", "is a stub", awaited(lambda s, key, value: None)),
    ("put", "is not implemented", raising(NotImplementedError())),
    ("put", "has other parameters", awaited(lambda s, key, value, ttl: None)),
    ("put", "decodes strictly", storing(lambda value: value.decode().encode())),
    ("put", "decodes leniently", storing(lambda value: value.decode(errors="replace").encode())),
    ("put", "stores the repr", storing(lambda value: str(value).encode())),
    ("put", "ends at a zero", storing(lambda value: value.partition(b"\0")[0])),
    ("put", "converts numbers", storing(lambda value: b"%d" % int(value) if value.isdigit() else value)),
    ("put", "truncates", storing(lambda value: value[:65535])),
    ("put", "does not replace", awaited(lambda s, key, value: s.records.setdefault(key, value))),
    ("put", "appends", awaited(lambda s, key, value: s.records.update({key: s.records.get(key, b"") + value}))),
    ("put", "truncates keys", awaited(lambda s, key, value: s.records.update({key[:32]: value}))),
    ("delete", "is not async", lambda s, key: s.records.pop(key, None)),
    ("delete", "is a stub", awaited(lambda s, key: None)),
    ("delete", "raises for a missing key", awaited(lambda s, key: s.records.pop(key))),
    ("delete", "leaves an empty value", awaited(lambda s, key: s.records.update({key: b""}) if key in s.records else None)),
    ("delete", "removes all", awaited(lambda s, key: s.records.clear())),
    ("scan", "is not async", lambda s, start, end, limit: s.pairs(start, end)[:limit]),
    ("scan", "is a stub", awaited(lambda s, start, end, limit: [])),
    ("scan", "returns None", awaited(lambda s, start, end, limit: None)),
    ("scan", "skips start", awaited(lambda s, start, end, limit: s.pairs(start + "\0", end)[:limit])),
    ("scan", "ignores start", awaited(lambda s, start, end, limit: s.pairs("", end)[:limit])),
    ("scan", "ignores end", awaited(lambda s, start, end, limit: s.pairs(start, "~")[:limit])),
    ("scan", "takes start as a prefix", awaited(lambda s, start, end, limit: s.pairs(start, start + "~")[:limit])),
    ("scan", "does not sort", awaited(lambda s, start, end, limit: [p for p in s.records.items() if start <= p[0] < end])),
    ("scan", "descends", awaited(lambda s, start, end, limit: s.pairs(start, end)[::-1][:limit])),
    ("scan", "returns the last", awaited(lambda s, start, end, limit: s.pairs(start, end)[-limit:])),
    ("scan", "is one short", awaited(lambda s, start, end, limit: s.pairs(start, end)[: limit - 1])),
    ("scan", "limits first", awaited(lambda s, start, end, limit: [p for p in s.pairs("", end)[:limit] if p[0] >= start])),
    ("scan", "returns keys", awaited(lambda s, start, end, limit: [key for key, _ in s.pairs(start, end)])),
    ("scan", "returns a dict", awaited(lambda s, start, end, limit: dict(s.pairs(start, end)))),
    ("scan", "encodes keys", awaited(lambda s, start, end, limit: [(k.encode(), v) for k, v in s.pairs(start, end)])),
    ("scan", "strips values", awaited(lambda s, start, end, limit: [(k, v.strip()) for k, v in s.pairs(start, end)])),
    ("batch", "is a coroutine", awaited(lambda s: contextlib.nullcontext())),
    ("batch", "lacks its decorator", batch_without_decorator),
    ("batch", "is not async", blocking_batch),
    ("batch", "does not roll back", lambda s: contextlib.nullcontext()),
    ("batch", "never commits", batch_that_never_commits),
    ("disk_bytes", "is negative", awaited(lambda s: -5)),
]

# The server survives these while nothing else goes wrong, so only check_backend() raises.
HARMLESS: Table = [
    ("put", "has a limit", put_with_limit),
    ("get", "hides an empty value", awaited(lambda s, key: s.records.get(key) or None)),
    ("scan", "includes end", awaited(lambda s, start, end, limit: s.pairs(start, end + "\0")[:limit])),
    ("scan", "ignores limit", awaited(lambda s, start, end, limit: s.pairs(start, end))),
    ("batch", "swallows exceptions", batch_that_swallows),
    ("batch", "misses a cancellation", batch_that_misses_cancellation),
    ("close", "raises", raising(RuntimeError("no"))),
    ("disk_bytes", "returns text", awaited(lambda s: "12")),
    ("disk_bytes", "raises", raising(RuntimeError("no"))),
]


class Cached(Right):
    """Answers from memory, and saves all records at each commit. The dict file stands for a file."""

    def __init__(self, file: dict[str, bytes]) -> None:
        super().__init__()
        self.file = file

    async def open(self) -> None:
        self.restore(self.file)

    def save(self) -> None:
        self.file.clear()
        self.file.update(self.records)

    @contextlib.asynccontextmanager
    async def batch(self) -> AsyncIterator[None]:
        async with super().batch():
            yield
        self.save()


def saving(convert: Callable[[bytes], bytes]) -> Callable[..., Any]:
    def save(self: Cached) -> None:
        self.file.clear()
        self.file.update({key: convert(value) for key, value in self.records.items()})

    return save


# What a cache hides: the method, the words of the error, whether one object shows the mistake, and the wrong methods.
HIDDEN: list[tuple[str, str, bool, dict[str, Any]]] = [
    ("batch", "does not load", False, {"open": awaited(lambda s: None)}),
    ("batch", "before close", False, {"save": lambda s: None, "close": awaited(Cached.save)}),
    ("delete", "does not reach the store", True, {"save": lambda s: s.file.update(s.records)}),
    ("batch", "a new value", True, {"save": lambda s: s.file.update(s.records | s.file)}),
    ("put", "changes a value", True, {"save": saving(lambda value: value.decode(errors="replace").encode())}),
    ("put", "changes a value", True, {"save": saving(lambda value: value[:65535])}),
]


def wrong(method: str, function: Callable[..., Any], records: dict[str, bytes] | None = None) -> Right:
    backend: Right = type("Mine", (Right,), {method: function})(records)
    return backend


class Mistakes(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        logging.disable(logging.CRITICAL)
        self.addCleanup(logging.disable, logging.NOTSET)

    def server(self, backend: StorageBackend, data: str = "data", port: int = 0) -> SyncHyperKVServer:
        return SyncHyperKVServer(HyperKVConfig(port=port, data_dir=self.folder / data, worker_threads=1, storage_backend=backend))

    def require_named(self, method: str, call: Callable[..., object], *arguments: Any, **options: Any) -> None:
        with self.assertRaisesRegex(BackendError, rf"^\w+\.{method}\(\) ") as caught:
            call(*arguments, **options)
        self.assertEqual(caught.exception.method, method)

    def test_a_start_names_the_method_and_leaves_directory_and_store_usable(self) -> None:
        for method, mistake, function in HARMFUL:
            with self.subTest(f"{method} {mistake}"):
                backend = wrong(method, function)
                server = self.server(backend)
                self.addCleanup(server.stop)
                self.require_named(method, server.start)
                self.assertEqual(os.listdir(self.folder), [])
                check_backend(Right(backend.records))
                self.assertEqual(backend.records, {})

    def test_check_backend_names_every_mistake(self) -> None:
        for method, mistake, function in HARMFUL + HARMLESS + [("open", "raises", raising(RuntimeError("no")))]:
            with self.subTest(f"{method} {mistake}"):
                self.require_named(method, check_backend, wrong(method, function))

    def test_a_harmless_mistake_still_serves(self) -> None:
        for method, mistake, function in HARMLESS:
            with self.subTest(f"{method} {mistake}"):
                backend = wrong(method, function)
                for runs in 1, 2:
                    with self.server(backend, mistake + method) as server:
                        self.assertEqual(server.crdt_increment("runs"), runs)

    def test_right_backends_pass_and_keep_their_records(self) -> None:
        short_pages = wrong("scan", awaited(lambda s, start, end, limit: iter(s.pairs(start, end)[:1])))
        for backend in Right({"other": b"1", "hyperkv:stamp": b"2", "hyperkv:v:0": b"3"}), short_pages:
            before = dict(backend.records)
            check_backend(backend)
            self.assertEqual(backend.records, before)
        check_backend(SQLiteBackend(self.folder / "db"))
        with self.assertRaisesRegex(TypeError, "instance"):
            check_backend(dict)  # type: ignore[arg-type]

    def test_what_a_cache_hides(self) -> None:
        for method, words, one_object_shows, members in HIDDEN:
            cls = type("Mine", (Cached,), members)
            for backend in [functools.partial(cls, {}), cls({})][: 1 + one_object_shows]:
                with self.subTest(words, backend=backend), self.assertRaisesRegex(BackendError, rf"\.{method}\(\) .*{words}"):
                    check_backend(backend)

    def test_right_factories_pass(self) -> None:
        file, lock, same = {"other": b"1"}, threading.Lock(), Right()

        class Exclusive(Cached):
            def __init__(self) -> None:
                super().__init__(file)

            async def open(self) -> None:
                if not lock.acquire(blocking=False):
                    raise OSError("locked")
                await super().open()

            async def close(self) -> None:
                lock.release()

        factories: list[Any] = [Exclusive, lambda: Cached(file), lambda: same]
        for factory in factories:
            check_backend(factory)
        self.assertEqual((file, lock.locked()), ({"other": b"1"}, False))

    def test_transactions_of_a_real_store(self) -> None:
        class NeverCommits(SQLiteBackend):
            def batch(self) -> Any:
                if not self.db.in_transaction:
                    self.db.execute("BEGIN")
                return contextlib.nullcontext()

        class NeverRollsBack(SQLiteBackend):
            @contextlib.asynccontextmanager
            async def batch(self) -> AsyncIterator[None]:
                self.db.execute("BEGIN")
                yield
                self.db.execute("COMMIT")

        self.require_named("batch", self.server(NeverCommits(self.folder / "db")).start)
        self.require_named("batch", check_backend, NeverRollsBack(self.folder / "db"))
        self.require_named("batch", check_backend, SQLiteBackend(":memory:"))
        self.require_named("batch", self.server(NeverRollsBack(self.folder / "db")).start)

    def test_a_call_that_hangs(self) -> None:
        release = threading.Event()
        self.addCleanup(release.set)

        async def waits(*_: object) -> None:
            await asyncio.Event().wait()

        for function in awaited(lambda *_: release.wait()), cast(Any, waits):
            self.require_named("put", check_backend, wrong("put", function), timeout=0.5)

    def test_a_mistake_in_a_later_version_leaves_the_dataset_whole(self) -> None:
        records: dict[str, bytes] = {}
        with self.server(Right(records)) as server:
            server.set("k", "v")
        self.require_named("delete", self.server(wrong("delete", awaited(lambda s, key: None), records)).start)
        with self.server(Right(records)) as server:
            self.assertEqual(server.get("k"), "v")

    def test_a_store_that_cannot_be_written_serves_its_dataset(self) -> None:
        records: dict[str, bytes] = {}
        for error in OSError(errno.ENOSPC, "full"), sqlite3.OperationalError("read-only"):
            self.require_named("put", self.server(wrong("put", raising(error))).start)
        with self.server(Right(records)) as server:
            server.set("k", "v")
        server = self.server(wrong("put", raising(OSError(errno.ENOSPC, "full")), records))
        with contextlib.suppress(ServerError), server:  # the last checkpoint may fail
            records["found"] = str(server.get("k")).encode()
        self.assertEqual(records.get("found"), b"v")

    def test_a_first_start_that_fails_for_another_reason(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as taken, self.assertRaisesRegex(ServerError, "in use"):
            self.server(Right(), port=taken.getsockname()[1]).start()
        with self.server(Right()) as server:
            self.assertTrue(server.set("k", "v"))

    def test_a_first_checkpoint_that_fails(self) -> None:
        for refused in "hyperkv:stamp", "hyperkv:c:":
            async def put(self: Right, key: str, value: bytes, refused: str = refused) -> None:
                if key.startswith(refused):
                    raise RuntimeError("not this key")
                self.records[key] = value

            for same_store in True, False:
                backend, data = wrong("put", put), f"{refused}{same_store}"
                with self.assertRaisesRegex(ServerError, "not this key"):
                    self.server(backend, data).start()
                with self.server(Right(backend.records if same_store else None), data) as server:
                    self.assertTrue(server.set("k", "v"))

    def test_serve_probes_too(self) -> None:
        self.require_named("delete", serve, wrong("delete", awaited(lambda s, key: None)), self.folder / "socket")
        self.assertEqual(os.listdir(self.folder), [])


if __name__ == "__main__":
    unittest.main()
