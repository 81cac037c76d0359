"""A connection pool of redis-py that serves any number of event loops, one after another or side by side."""

import asyncio
import contextlib
from collections.abc import AsyncGenerator, Callable
from typing import Any, NamedTuple

import redis.asyncio


class _Entry(NamedTuple):
    pool: Any
    closer: AsyncGenerator[None, None]


async def _close_with_loop(pool: Any, forget: Callable[[], object]) -> AsyncGenerator[None, None]:
    """Stays suspended. The loop finalizes the generator when asyncio.run() ends, or when the last reference is dropped."""
    try:
        yield
    finally:
        forget()
        await pool.disconnect()


class LoopPool(redis.asyncio.BlockingConnectionPool):  # type: ignore[misc]
    """Has one pool for each event loop, because a connection works only in the loop that has opened it.

    Safe for concurrent use: only its own loop adds an entry, and single operations on a dict need no lock.
    """

    def __init__(self, **options: Any) -> None:
        super().__init__(**options)
        self._options = options
        self._entries: dict[asyncio.AbstractEventLoop, _Entry] = {}

    async def get_connection(self, *args: Any, **options: Any) -> Any:
        loop = asyncio.get_running_loop()
        if (entry := self._entries.get(loop)) is None:
            pool = redis.asyncio.BlockingConnectionPool(**self._options)
            pool.connection_kwargs = self.connection_kwargs  # which the client's setters change

            def forget() -> None:
                if (current := self._entries.get(loop)) and current.pool is pool:
                    self._entries.pop(loop, None)

            entry = self._entries[loop] = _Entry(pool, _close_with_loop(pool, forget))
            await anext(entry.closer)
            await self._drop_closed_loops()
        return await entry.pool.get_connection(*args, **options)

    async def release(self, connection: Any) -> None:
        if entry := self._entries.get(asyncio.get_running_loop()):
            await entry.pool.release(connection)
        else:
            await connection.disconnect()

    async def disconnect(self, *args: Any, **options: Any) -> None:
        """Closes the connections of the running loop."""
        if entry := self._entries.get(asyncio.get_running_loop()):
            await entry.pool.disconnect(*args, **options)

    async def close_all(self) -> None:
        """Closes the connections of the running loop, and has every other loop close its own."""
        await self._drop_closed_loops()
        own = self._entries.get(asyncio.get_running_loop())
        self._entries.clear()
        if own:
            await own.closer.aclose()

    async def _drop_closed_loops(self) -> None:
        """Drops the pools of loops that were closed without shutdown_asyncgens(). The garbage collector closes the sockets."""
        for loop in list(self._entries):
            if loop.is_closed() and (entry := self._entries.pop(loop, None)):
                with contextlib.suppress(RuntimeError):  # "Event loop is closed"
                    await entry.closer.aclose()
