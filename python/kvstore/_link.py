"""A server from its start, or the attaching to it, to its stop. Everything here blocks."""

import contextlib
import os
import threading
import urllib.parse
from typing import Any

import redis
import redis.asyncio

from . import stats
from ._loop_pool import LoopPool
from ._process import Process, ServerError, free_port
from ._storage_thread import hosting
from ._subscribers import Subscribers
from .config import HyperKVConfig

_OPTIONS: dict[str, Any] = {
    "decode_responses": True,
    "encoding_errors": "surrogateescape",  # bytes that are not UTF-8 survive the way there and back
    "socket_timeout": 30,
    "max_connections": 64,  # further commands wait for one,
    "timeout": 30,  # this long
}
if int(redis.__version__.split(".")[0]) >= 5:
    _OPTIONS["protocol"] = 2  # which the subscribers read

_START_ATTEMPTS = 3  # another process may take a free port first


class Link:
    """Safe for concurrent use."""

    def __init__(
        self, target: HyperKVConfig | str, options: dict[str, Any], timeout: float, cancelled: threading.Event
    ) -> None:
        self.options = _OPTIONS | options
        self.process: Process | None = None
        self._async_clients: list[redis.asyncio.Redis] = []  # if threads race to make one, the first counts
        self._backend = contextlib.ExitStack()  # a StorageBackend is served until the server has stopped
        if isinstance(target, str):
            self.url = target
        else:
            variables = target.environment()
            with self._backend:
                variables |= self._backend.enter_context(hosting(target.storage_backend, timeout, cancelled))
                self.process = process = _start(variables, timeout, cancelled)
                self._backend = self._backend.pop_all()
            self.url = "unix://" + urllib.parse.quote(process.socket)
            if password := (os.environ | variables).get("HYPERKV_AUTH_PASSWORD"):
                self.options.setdefault("password", password)
        try:
            pool = redis.BlockingConnectionPool.from_url(self.url, **self.options)
            self.client = redis.Redis(connection_pool=pool)
            self._verbatim = redis.Redis(connection_pool=pool)
            self._verbatim.set_response_callback("INFO", lambda reply, **_: reply)
            self.subscribers = Subscribers(lambda: pool.connection_class(**pool.connection_kwargs))
            self.client.ping()
        except BaseException:
            if self.process:
                with self._backend:
                    self.process.stop(timeout)
            raise

    @property
    def async_client(self) -> "redis.asyncio.Redis":
        """Made at its first use, because some options suit only the blocking client."""
        if not self._async_clients:
            self._async_clients.append(redis.asyncio.Redis(connection_pool=LoopPool.from_url(self.url, **self.options)))
        return self._async_clients[0]

    async def close_async_client(self) -> None:
        if self._async_clients:
            await self.async_client.connection_pool.close_all()

    def info(self) -> stats.Info:
        return stats.parse(self._verbatim.execute_command("INFO", "ALL"))

    def close(self, timeout: float) -> None:
        try:
            self.client.connection_pool.disconnect()
        finally:
            if self.process:
                with self._backend:
                    self.process.stop(timeout)


def _start(variables: dict[str, str], timeout: float, cancelled: threading.Event) -> Process:
    # Port 8080 is often taken, and a program that brings its server along seldom wants it.
    asking = ("CONFIG", "ENABLE_METRICS", "METRICS_PORT", "ENABLE_PROFILING")
    if not any("HYPERKV_" + name in os.environ | variables for name in asking):
        variables = variables | {"HYPERKV_METRICS_PORT": "0"}
    any_port = variables.get("HYPERKV_PORT") == "0"
    attempts = _START_ATTEMPTS if any_port else 1
    while True:
        process = Process(variables | {"HYPERKV_PORT": str(free_port())} if any_port else variables)
        try:
            process.wait_until_ready(timeout, cancelled)
            return process
        except ServerError as error:
            attempts -= 1
            if attempts == 0 or "in use" not in str(error):
                raise
