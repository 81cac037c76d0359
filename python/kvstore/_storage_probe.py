"""Tries a StorageBackend with a few records, and names the method that breaks the contract.

The records have the form of the server's own, under a prefix that the server does not use, and are deleted again. So a
store may hold a dataset meanwhile. There are two levels:

- Each start refuses the mistakes that would damage data, or that would stop every checkpoint.
- check_backend() is strict. It also finds what the server survives while nothing else goes wrong, such as a batch that
  is not rolled back. It also reads the records back after close() and open(). A cache can answer those reads, so with a
  factory it reads through new objects: first without close(), as after a crash, and then after close().
"""

import asyncio
import contextlib
import inspect
import logging
import time
from collections.abc import AsyncIterator, Callable, Iterator, Mapping
from typing import Any

from ._process import ServerError
from ._storage_backend import StorageBackend

log = logging.getLogger("kvstore.storage")

CALL_SECONDS = 30.0  # a call that takes longer counts as hanging

_STAMP = "hyperkv:stamp"  # which a store has once it holds a dataset
_PREFIX, _END = "hyperkv:p:", "hyperkv:p;"
_KEYS = [f"{_PREFIX}{number:024x}" for number in (1, 2, 9, 10, 16, 256, 2**64, 2**95)]
_MISSING = f"{_PREFIX}{3:024x}"
_WRITE_ORDER = (4, 0, 7, 2, 5, 1, 6, 3)  # neither sorted nor reversed
_VALUES = [b"plain", bytes(range(256)), b"\0\0zeros\0\0", b" \tspaces\r\n ", b"0012", b"'\"\\%s?", b"\xff\xfe", b"last"]
_LARGE = bytes(range(251)) * 4200  # over 1 MiB
_MISTAKES = (TypeError, ValueError, LookupError, AttributeError, NameError, NotImplementedError)  # unlike a store's failures

Changes = Mapping[str, bytes | None]  # None deletes


class BackendError(ServerError):
    """A StorageBackend breaks its contract. The attribute method names the method that is wrong."""

    method = ""


class _Abort(Exception):
    """Ends a batch that is to be rolled back."""


class _Cancel(asyncio.CancelledError):
    """Ends a batch as the loss of the server's connection does."""


def _show(value: object) -> str:
    return f"{len(value)} bytes that begin with {value[:16]!r}" if isinstance(value, bytes) else f"{value!r:.80}"


def _numbers(keys: list[str]) -> str:
    """Keys in short, by the numbers that they end with."""
    return str([key.removeprefix(_PREFIX).lstrip("0")[:40] for key in keys[:10]])


class Probe:
    """One probe of a backend. It runs on the backend's loop; any thread may call hanging()."""

    def __init__(
        self, backend: StorageBackend, strict: bool = False, call_seconds: float = CALL_SECONDS,
        factory: Callable[[], StorageBackend] | None = None, spares_dataset: bool = False,
    ) -> None:
        """factory makes another object for the same store. With spares_dataset, a store that has a dataset is only read."""
        self._spares_dataset = spares_dataset
        self._backend, self._strict, self._call_seconds, self._factory = backend, strict, call_seconds, factory
        self._written: set[tuple[str, bytes]] = set()  # each record that was ever committed
        self._records: dict[str, bytes] = {}  # what the store should have under the prefix
        self._is_exclusive = False  # whether an open object keeps others out of the store
        self._calling: tuple[str, float] | None = None
        self._is_open = False

    @contextlib.asynccontextmanager
    async def opened(self) -> AsyncIterator[None]:
        """Opens and probes the backend, and closes it at the exit. Raises BackendError for the first mistake."""
        if self._strict:
            await self._call("open")
        elif inspect.isawaitable(opening := self._backend.open()):
            await opening  # without a timeout: a store may take long to recover
        else:
            raise self._wrong("open", "must be an async def")
        self._is_open = True
        try:
            await self._run()
            yield
        finally:
            if self._is_open and inspect.isawaitable(closing := self._backend.close()):
                await closing

    async def _run(self) -> None:
        stamp = await self._get(_STAMP)
        has_dataset = stamp is not None
        if has_dataset and self._spares_dataset:
            await self._check_missing()
            if (await self._scan(_STAMP, _STAMP + "0", 1))[:1] != [(_STAMP, stamp)]:
                raise self._wrong("scan", f"does not return what get() returns for {_STAMP}")
            return
        try:
            await self._check_all()
        except BackendError as error:
            cause = error.__cause__
            if self._is_open and not isinstance(cause, TimeoutError):
                with contextlib.suppress(BackendError):
                    await self._remove_leftovers()
            # A store that is full or read-only still serves its dataset, and the server reports each write that fails.
            cannot_write = cause is not None and not isinstance(cause, _MISTAKES) and error.method in ("put", "delete", "batch")
            if self._strict or not (has_dataset and cannot_write):
                raise
            log.warning("the storage backend could not be probed: %s", error)

    def hanging(self) -> BackendError | None:
        """The error for a call that blocks the backend's loop, where no timeout can end the call."""
        if (calling := self._calling) and time.monotonic() - calling[1] > self._call_seconds + 1:
            return self._late(calling[0])
        return None

    async def _check_all(self) -> None:
        await self._check_empty()
        await self._check_put()
        await self._check_scan()
        await self._check_replace_and_delete()
        await self._check_rollback(_Abort, "an exception")
        await self._check_sizes()
        await self._check_disk_bytes()
        if self._strict:
            await self._check_rollback(_Cancel, "asyncio.CancelledError")
            await self._check_reads_during_batch()
            await self._check_durable({_KEYS[5]: b"", _KEYS[6]: _LARGE})
            await self._check_durable({_KEYS[3]: None})
        await self._commit(dict.fromkeys(self._records))
        await self._verify("delete", "does not remove a key")

    async def _check_missing(self) -> None:
        if (found := await self._get(_MISSING)) is not None:
            raise self._wrong("get", f"must return None for a missing key, and returns {_show(found)}")

    async def _check_empty(self) -> None:
        await self._check_missing()
        await self._remove_leftovers()
        await self._verify("delete", "does not remove a key")

    async def _check_put(self) -> None:
        await self._commit({_KEYS[i]: _VALUES[i] for i in _WRITE_ORDER})
        await self._verify("put", "does not store a value as it is")
        for key, found in zip(_KEYS, await self._get_together(), strict=True):
            if found != self._records[key]:
                raise self._wrong("get", f"mixes up concurrent calls: {key} has {_show(found)}")

    async def _get_together(self) -> list[bytes | None]:
        results = await asyncio.gather(*map(self._get, _KEYS), return_exceptions=True)
        for result in results:
            if isinstance(result, BaseException):
                raise result
        return [result for result in results if not isinstance(result, BaseException)]

    async def _check_scan(self) -> None:
        for start, end, limit in [
            (_PREFIX, _END, 100), (_KEYS[2], _END, 100), (_MISSING, _KEYS[5] + "0", 100), (_KEYS[1], _KEYS[1] + "0", 1),
            (_PREFIX, _END, 1), (_KEYS[3], _END, 2), (_MISSING, _MISSING + "0", 100),
        ]:
            await self._require_scan(start, end, limit)
        with self._tolerated():  # the server's ranges never end at a key
            await self._require_scan(_KEYS[0], _KEYS[1], 100)
        with self._tolerated():  # the surplus is dropped
            if len(pairs := await self._scan(_PREFIX, _END, 2)) > 2:
                raise self._wrong("scan", f"returns {len(pairs)} pairs for a limit of 2")

    async def _require_scan(self, start: str, end: str, limit: int) -> None:
        """A page may be shorter than limit, so the range is read to its end."""
        while True:
            want = sorted(pair for pair in self._records.items() if start <= pair[0] < end)
            pairs = (await self._scan(start, end, limit))[:limit]
            keys = [key for key, _ in pairs]
            if keys != [key for key, _ in want[: len(pairs) or 1]]:
                raise self._wrong("scan", (
                    f"must return the first keys with start <= key < end, in order: scan({start!r}, {end!r}, {limit}) "
                    f"should have the keys that end in {_numbers([key for key, _ in want[:limit]])}, and has {_numbers(keys)}"
                ))
            for (key, found), (_, value) in zip(pairs, want, strict=False):
                if found != value:
                    raise self._wrong("scan", f"returns {_show(found)} for {key}, and get() returns {_show(value)}")
            if len(pairs) == len(want):
                return
            start = want[len(pairs)][0]

    async def _check_replace_and_delete(self) -> None:
        await self._commit({_KEYS[1]: b"short", _KEYS[4]: _VALUES[1] * 2})
        await self._verify("put", "does not replace a value")
        await self._commit({_KEYS[2]: None, _MISSING: None})
        await self._verify("delete", "does not remove exactly one key")
        await self._commit({_KEYS[2]: b"again"})
        await self._verify("put", "does not store a key that was deleted")

    async def _check_rollback(self, abort: type[BaseException], cause: str) -> None:
        changes = {_KEYS[0]: cause.encode(), _KEYS[3]: None}

        async def fail() -> None:
            raise abort

        async def applied() -> Changes:
            return {key: value for key, value in changes.items() if await self._get(key) == value != self._records.get(key)}

        with contextlib.suppress(abort):
            await self._batch(changes, fail)
            self._tolerate(self._wrong("batch", f"swallows {cause}, and must raise it again"))
        if await self._get(_KEYS[7]) is None:
            raise self._wrong("batch", "does not commit: a rollback has also undone the batches before it")
        if rolled_back := not await applied():
            try:
                await self._commit({_KEYS[7]: b"after " + cause.encode()})
                rolled_back = not await applied()  # a batch may leave its changes to the next one
            except BackendError:
                rolled_back = False
        if not rolled_back:
            raise self._wrong("batch", f"does not roll back after {cause}, so a failure can damage the data")

    async def _check_sizes(self) -> None:
        with self._tolerated():  # the server's records are never empty
            try:
                await self._commit({_KEYS[5]: b""})
                await self._verify("put", "does not store an empty value")
            finally:
                await self._commit({_KEYS[5]: _VALUES[5]})
        try:
            await self._commit({_KEYS[6]: _LARGE})
        except BackendError as error:  # a store may have a limit, and the server reports a write beyond it
            if isinstance(error.__cause__, TimeoutError):
                raise
            self._tolerate(error)
        else:
            await self._verify("put", "does not store a large value as it is")
        await self._commit({_KEYS[6]: _VALUES[6]})

    async def _check_disk_bytes(self) -> None:
        size = None
        with self._tolerated():  # the size counts as unknown
            size = await self._call("disk_bytes")
            if size is not None and not hasattr(size, "__int__"):
                raise self._wrong("disk_bytes", f"must return an int or None, not {_show(size)}")
        if isinstance(size, int | float) and size < -1:
            raise self._wrong("disk_bytes", f"must return 0 or more, or None, not {size}")

    async def _check_reads_during_batch(self) -> None:
        async def read() -> None:  # in other tasks than the batch, as the server's reads are
            found = await asyncio.create_task(self._get(_KEYS[7]))
            if found != self._records[_KEYS[7]]:
                raise self._wrong("get", f"does not see a committed key during a batch: it returns {_show(found)}")
            await asyncio.create_task(self._require_scan(_KEYS[7], _END, 1))

        await self._batch({_KEYS[0]: b"beside reads"}, read)
        self._note({_KEYS[0]: b"beside reads"})

    async def _check_durable(self, changes: Changes) -> None:
        await self._commit(changes)
        unclosed = await self._read_without_close()
        await self._reopen()
        await self._require_durable()
        if unclosed:
            raise unclosed

    async def _read_without_close(self) -> BackendError | None:
        """The error for a new object that does not see the committed records while the first object is open."""
        first = self._backend
        if self._factory is None or self._is_exclusive or (second := self._factory()) is first:
            return None
        self._backend = second
        try:
            try:
                await self._call("open")
            except BackendError as error:  # a store may be locked by the object that has it open
                log.info("a second object cannot open the store, so a commit that waits for close() is not found: %s", error)
                self._is_exclusive = True
                return None
            try:
                found = {key: value for key in _KEYS if (value := await self._get(key)) is not None}
            finally:
                await self._call("close")
        finally:
            self._backend = first
        if found == self._records:
            return None
        return self._wrong("batch", "does not commit before close(): a new object lacks the batch, so a crash would lose it")

    async def _reopen(self) -> None:
        self._is_open = False
        with self._tolerated():  # the server is done with the store by then
            await self._call("close")
        if self._factory:
            self._backend = self._factory()
        await self._call("open")
        self._is_open = True

    async def _require_durable(self) -> None:
        """Compares a store that was opened again with the changes so far."""
        for key in _KEYS:
            if (value := await self._get(key)) == (want := self._records.get(key)):
                continue
            seen = f"after close() and open(), {key} should have {_show(want)}, and has {_show(value)}"
            if value is None:
                raise self._wrong("batch", f"does not commit, or open() empties the store or does not load it: {seen}")
            if want is None:
                raise self._wrong("delete", f"does not reach the store, or batch() does not commit it: {seen}")
            if (key, value) in self._written:
                raise self._wrong("batch", f"does not commit a new value of a key: {seen}")
            raise self._wrong("put", f"changes a value on its way to the store, or open() does on its way back: {seen}")
        await self._require_scan(_PREFIX, _END, 100)

    async def _remove_leftovers(self) -> None:
        """Deletes the records of a probe that has failed, also those whose keys the store has altered."""
        keys = {key for key in [*_KEYS, _MISSING] if await self._get(key) is not None}
        with contextlib.suppress(BackendError):
            keys |= {key for key, _ in await self._scan(_PREFIX, _END, 100) if key.startswith(_PREFIX)}
        if keys:
            await self._commit(dict.fromkeys(sorted(keys)))

    async def _verify(self, method: str, mistake: str) -> None:
        """Compares the store with the changes so far. If get and scan disagree, the one that differs from them is wrong."""
        for key in _KEYS:
            if (found := await self._get(key)) == (want := self._records.get(key)):
                continue
            seen = f"{key} should have {_show(want)}, and has {_show(found)}"
            try:
                scanned = [value for name, value in await self._scan(_PREFIX, _END, 100) if name == key]
            except BackendError:
                scanned = [] if found is None else [found]
            if scanned == ([] if want is None else [want]):
                raise self._wrong("get", f"does not return what scan() returns: {seen}")
            if found is None and method == "put":
                seen += ". The store does not have a batch that it has committed, unless batch() fails to commit"
            raise self._wrong(method, f"{mistake}: {seen}")
        await self._require_scan(_PREFIX, _END, 100)

    async def _get(self, key: str) -> bytes | None:
        value = await self._call("get", key)
        return None if value is None else self._bytes("get", value)

    async def _scan(self, start: str, end: str, limit: int) -> list[tuple[str, bytes]]:
        result = await self._call("scan", start, end, limit)
        try:
            pairs = [(key, value) for key, value in result]
        except Exception as error:
            raise self._wrong("scan", f"must return a list of (key, value), not {_show(result)}") from error
        for key, _ in pairs:
            if not isinstance(key, str):
                raise self._wrong("scan", f"must return keys as str, not as {type(key).__name__}")
        return [(key, self._bytes("scan", value)) for key, value in pairs]

    def _bytes(self, method: str, value: object) -> bytes:
        if not isinstance(value, bytes | bytearray | memoryview):
            raise self._wrong(method, f"must return values as bytes, not as {type(value).__name__}")
        return bytes(value)

    async def _commit(self, changes: Changes) -> None:
        await self._batch(changes)
        self._note(changes)

    def _note(self, changes: Changes) -> None:
        for key, value in changes.items():
            if value is None:
                self._records.pop(key, None)
            else:
                self._records[key] = value
                self._written.add((key, value))

    async def _batch(self, changes: Changes, before_commit: Callable[[], Any] | None = None) -> None:
        failure: BackendError | None = None  # which batch() may swallow, or wrap in another exception
        aborted = False
        try:
            with self._timed("batch"):
                async with asyncio.timeout(self._call_seconds) as deadline, self._new_batch():
                    deadline.reschedule(None)
                    try:
                        for key, value in changes.items():
                            await (self._call("delete", key) if value is None else self._call("put", key, value))
                        if before_commit:
                            await before_commit()
                    except BackendError as error:
                        failure = error
                        raise (error.__cause__ or error) from None  # batch() may translate the store's exceptions
                    except _Abort:
                        aborted = True
                        raise
                    finally:
                        self._calling = "batch", time.monotonic()
                        deadline.reschedule(asyncio.get_running_loop().time() + self._call_seconds)
        except Exception as error:
            if aborted and not deadline.expired():
                raise _Abort from error
            if failure is None:
                raise self._raised("batch", error) from error
        if failure:
            raise failure

    def _new_batch(self) -> contextlib.AbstractAsyncContextManager[object]:
        batch = self._backend.batch()
        if not hasattr(batch, "__aenter__"):
            if inspect.iscoroutine(batch):
                batch.close()
            raise TypeError(f"it must return an async context manager, not {type(batch).__name__}: use asynccontextmanager")
        return batch

    async def _call(self, method: str, *arguments: object) -> Any:
        try:
            with self._timed(method):
                async with asyncio.timeout(self._call_seconds):
                    result = getattr(self._backend, method)(*arguments)
                    if inspect.isawaitable(result):
                        return await result
        except Exception as error:
            raise self._raised(method, error) from error
        raise self._wrong(method, "must be an async def that returns its result")

    @contextlib.contextmanager
    def _timed(self, method: str) -> Iterator[None]:
        self._calling = method, time.monotonic()
        try:
            yield
        finally:
            self._calling = None

    def _raised(self, method: str, error: Exception) -> BackendError:
        if isinstance(error, TimeoutError) and not error.args:
            return self._late(method)
        return self._wrong(method, f"raises {type(error).__name__}: {error}")

    def _late(self, method: str) -> BackendError:
        holder = "another object" if method == "open" and self._factory else "batch()"
        return self._wrong(method, f"has not returned after {self._call_seconds:g} s: does it wait for a lock of {holder}?")

    def _wrong(self, method: str, mistake: str) -> BackendError:
        error = BackendError(f"{type(self._backend).__name__}.{method}() {mistake}")
        error.method = method
        return error

    def _tolerate(self, error: BackendError) -> None:
        if self._strict:
            raise error
        log.warning("%s", error)

    @contextlib.contextmanager
    def _tolerated(self) -> Iterator[None]:
        try:
            yield
        except BackendError as error:
            self._tolerate(error)
