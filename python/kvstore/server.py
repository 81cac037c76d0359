"""A server as an object: with asyncio, and without."""

import asyncio
import concurrent.futures
import contextlib
import inspect
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from typing import Any, Concatenate, ParamSpec, Self, TypeVar

import redis
import redis.asyncio

from . import _commands, _crdt_store, stats
from ._link import Link
from ._process import ServerError
from ._steps import Command, Pause, Steps
from ._subscribers import Handler, log
from .config import HyperKVConfig

P = ParamSpec("P")
T = TypeVar("T")

_TIMEOUT_SECONDS = 600.0  # to load or to save the data
_LOOP_CHECK_SECONDS = 0.05  # how long a message waits for an event loop that has been closed meanwhile
_LOOP_END_SECONDS = 5.0  # how long the next message waits for the end of a loop that has cancelled a callback


class _Server:
    """What is the same with and without asyncio."""

    def __init__(self, config: HyperKVConfig | None = None, **options: Any) -> None:
        """Makes a server that start() runs. options are for the connections of redis-py, such as username."""
        if not isinstance(config, HyperKVConfig | None):
            raise TypeError(f"config is a HyperKVConfig, not {type(config).__name__}; attach() takes a URL")
        self.config = config or HyperKVConfig()
        self.cache_manager = stats.Part(lambda: self.get_info()["cache"])
        self.ttl_manager = stats.Part(lambda: self.get_info()["ttl"])
        self.storage = stats.Part(lambda: self.get_info()["storage"])
        self._options = options
        self._attached_url: str | None = None
        self._link: Link | None = None
        self._changing = threading.Lock()  # held while _link is opened or closed

    @classmethod
    def attach(cls, url: str = "redis://127.0.0.1:6379", **options: Any) -> Self:
        """Stands for a server that runs already: start() connects to it, and stop() leaves it running."""
        server = cls(**options)
        server._attached_url = url
        return server

    def get_info(self) -> stats.Info:
        """Asks the server how it is, and blocks until it answers."""
        return self._linked().info()

    def get_stats(self) -> dict[str, Any]:
        """get_info(), with the counters of its "stats" at the top level too."""
        info = self.get_info()
        return {**info, **info["stats"]}

    def is_running(self) -> bool:
        """True from start() to stop(), unless a server that was started here has ended by itself."""
        link = self._link
        return link is not None and not (link.process and link.process.ended.is_set())

    @property
    def port(self) -> int:
        """The TCP port on which the server says that it listens."""
        return self.get_info()["networking"]["port"]

    def _linked(self) -> Link:
        if (link := self._link) is None:
            raise ServerError("the server is not running: call start() first")
        return link

    def _start(self, timeout: float, cancelled: threading.Event) -> None:
        with self._changing:
            if self._link is not None and not self.is_running():
                raise ServerError("the server has ended by itself: stop() says why, and start() works again after it")
            if self._link is None:
                target: HyperKVConfig | str = self.config if self._attached_url is None else self._attached_url
                self._link = Link(target, self._options, timeout, cancelled)

    def _end_subscriptions(self) -> None:
        if link := self._link:
            link.subscribers.close()

    def _stop(self, timeout: float) -> None:
        with self._changing:
            link, self._link = self._link, None
            if link:
                link.close(timeout)


def _send(client: Any, step: Command | list[Command]) -> Any:
    """Returns the reply, or what is to be awaited for it."""
    if isinstance(step, tuple):
        return client.execute_command(*step)
    transaction = client.pipeline(transaction=True)
    for command in step:
        transaction.execute_command(*command)
    return transaction.execute()


def _named_as(command: Callable[..., object], method: T) -> T:
    """Gives a method the name, the documentation and the parameters of its command, for help()."""
    own = inspect.Parameter("self", inspect.Parameter.POSITIONAL_ONLY)
    signature = inspect.Signature([own, *inspect.signature(command).parameters.values()])
    for name, value in ("__name__", command.__name__), ("__doc__", command.__doc__), ("__signature__", signature):
        setattr(method, name, value)
    return method


def _blocking(command: Callable[P, Steps[T]]) -> Callable[Concatenate["SyncHyperKVServer", P], T]:
    def method(self: "SyncHyperKVServer", /, *args: P.args, **kwargs: P.kwargs) -> T:
        steps = command(*args, **kwargs)
        try:
            step = next(steps)
            while True:
                try:
                    if isinstance(step, Pause):
                        time.sleep(step.seconds)
                        reply = None
                    else:
                        reply = _send(self.client, step)
                except redis.ResponseError as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(reply)
        except StopIteration as end:
            result: T = end.value
            return result

    return _named_as(command, method)


def _awaited(command: Callable[P, Steps[T]]) -> Callable[Concatenate["HyperKVServer", P], Coroutine[Any, Any, T]]:
    async def method(self: "HyperKVServer", /, *args: P.args, **kwargs: P.kwargs) -> T:
        steps = command(*args, **kwargs)
        try:
            step = next(steps)
            while True:
                try:
                    if isinstance(step, Pause):
                        await asyncio.sleep(step.seconds)
                        reply = None
                    else:
                        # Before 4.5.4, redis-py hands the reply to a cancelled command to the next one.
                        reply = await asyncio.shield(_send(self.client, step))
                except redis.ResponseError as error:
                    step = steps.throw(error)
                else:
                    step = steps.send(reply)
        except StopIteration as end:
            result: T = end.value
            return result

    return _named_as(command, method)


def _plain(callback: Handler) -> Handler:
    if not callable(callback) or inspect.iscoroutinefunction(callback):
        raise TypeError("callback must be a plain function; HyperKVServer also takes async ones")
    return callback


def _in_this_loop(callback: Handler) -> Handler:
    """A handler for a subscriber's thread, which runs the callback in the current event loop and waits for it.

    Once that loop is closed, the callback runs in the subscriber's thread: a plain one outside any loop, and an async one
    in a loop of its own. A callback that the loop's end cancels is not run again, because it may have had effects.
    """
    if not callable(callback):
        raise TypeError(f"callback must be a function, not {type(callback).__name__}")
    loop = asyncio.get_running_loop()

    def call_in_this_thread(channel: str, message: str) -> None:
        async def finish(result: Awaitable[object]) -> None:
            await result

        if inspect.isawaitable(result := callback(channel, message)):
            asyncio.run(finish(result))

    def handle(channel: str, message: str) -> None:
        begun, interrupted = threading.Event(), threading.Event()

        async def call() -> None:
            begun.set()
            try:
                if inspect.isawaitable(result := callback(channel, message)):
                    await result
            except asyncio.CancelledError:
                if (task := asyncio.current_task()) and task.cancelling():
                    interrupted.set()
                raise

        delivery = call()
        try:
            delivered = asyncio.run_coroutine_threadsafe(delivery, loop)
        except RuntimeError:  # the loop is closed
            delivery.close()
            call_in_this_thread(channel, message)
            return
        while not delivered.done() and not loop.is_closed():
            with contextlib.suppress(TimeoutError, concurrent.futures.CancelledError):
                delivered.exception(_LOOP_CHECK_SECONDS)
        if not begun.is_set():  # the loop has ended before it came to the message
            delivery.close()
            call_in_this_thread(channel, message)
        elif delivered.done() and not delivered.cancelled():
            delivered.result()
        else:
            log.warning(
                "a callback on channel %r was cancelled, or cut off by the end of its event loop: "
                "await unsubscribe() or stop() before the loop ends", channel,
            )
            # asyncio.run() cancels all tasks and then runs a little longer, which would cut off the next message too.
            deadline = time.monotonic() + _LOOP_END_SECONDS
            while interrupted.is_set() and not loop.is_closed() and time.monotonic() < deadline:
                time.sleep(_LOOP_CHECK_SECONDS)

    return handle


class SyncHyperKVServer(_Server):
    """A server for programs without asyncio. Safe for concurrent use."""

    def start(self, timeout: float = _TIMEOUT_SECONDS) -> None:
        """Returns when the server has loaded its data. ServerError has its own words if it cannot."""
        self._start(timeout, threading.Event())

    def stop(self, timeout: float = _TIMEOUT_SECONDS) -> None:
        """Lets the handlers finish with what was published, and stops the server if it was started here."""
        try:
            self._end_subscriptions()
        finally:
            self._stop(timeout)

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    @property
    def client(self) -> "redis.Redis":
        """The client of redis-py, for all other commands."""
        return self._linked().client

    def subscribe(self, client_id: str, channels: Iterable[str], callback: Handler) -> bool:
        """Has callback(channel, message) called for each message from now on, in the subscriber's own thread."""
        return self._linked().subscribers.subscribe(client_id, channels, _plain(callback))

    def psubscribe(self, client_id: str, patterns: Iterable[str], callback: Handler) -> bool:
        """subscribe() for all channels that match a glob pattern, such as "news.*". The callback gets the channel."""
        return self._linked().subscribers.subscribe(client_id, patterns, _plain(callback), patterns=True)

    def unsubscribe(self, client_id: str, channels: Iterable[str] | None = None) -> bool:
        """Leaves these channels, or all, after what was published before. Says whether there were any."""
        return self._linked().subscribers.unsubscribe(client_id, channels)

    def punsubscribe(self, client_id: str, patterns: Iterable[str] | None = None) -> bool:
        """unsubscribe() for patterns. Each of the two leaves the other's subscriptions alone."""
        return self._linked().subscribers.unsubscribe(client_id, patterns, patterns=True)

    set = _blocking(_commands.set)
    get = _blocking(_commands.get)
    delete = _blocking(_commands.delete)
    exists = _blocking(_commands.exists)
    scan = _blocking(_commands.scan)
    expire = _blocking(_commands.expire)
    ttl = _blocking(_commands.ttl)
    persist = _blocking(_commands.persist)
    publish = _blocking(_commands.publish)
    crdt_add = _blocking(_commands.crdt_add)
    crdt_contains = _blocking(_commands.crdt_contains)
    crdt_increment = _blocking(_commands.crdt_increment)
    crdt_decrement = _blocking(_commands.crdt_decrement)
    crdt_value = _blocking(_commands.crdt_value)
    crdt_get = _blocking(_crdt_store.crdt_get)
    crdt_merge = _blocking(_crdt_store.crdt_merge)
    crdt_update = _blocking(_crdt_store.crdt_update)


class HyperKVServer(_Server):
    """A server for programs with asyncio. Any event loop may use it, such as one asyncio.run() for each call."""

    async def start(self, timeout: float = _TIMEOUT_SECONDS) -> None:
        """Returns when the server has loaded its data. ServerError has its own words if it cannot."""
        cancelled = threading.Event()
        starting = asyncio.get_running_loop().run_in_executor(None, self._start, timeout, cancelled)
        try:
            await asyncio.shield(starting)
        except asyncio.CancelledError:
            cancelled.set()
            with contextlib.suppress(ServerError, redis.RedisError):
                await starting
                await self.stop(timeout)
            raise

    async def stop(self, timeout: float = _TIMEOUT_SECONDS) -> None:
        """Lets the handlers finish with what was published, and stops the server if it was started here."""
        try:
            await asyncio.to_thread(self._end_subscriptions)
            if link := self._link:
                await link.close_async_client()
        finally:
            await asyncio.to_thread(self._stop, timeout)

    async def __aenter__(self) -> Self:
        await self.start()
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.stop()

    @property
    def client(self) -> "redis.asyncio.Redis":
        """The client of redis-py, for all other commands."""
        return self._linked().async_client

    async def subscribe(self, client_id: str, channels: Iterable[str], callback: Handler) -> bool:
        """Has callback(channel, message) called in this event loop, and awaited, for each message from now on."""
        handler = _in_this_loop(callback)
        return await asyncio.to_thread(self._linked().subscribers.subscribe, client_id, channels, handler)

    async def psubscribe(self, client_id: str, patterns: Iterable[str], callback: Handler) -> bool:
        """subscribe() for all channels that match a glob pattern, such as "news.*". The callback gets the channel."""
        handler = _in_this_loop(callback)
        return await asyncio.to_thread(self._linked().subscribers.subscribe, client_id, patterns, handler, patterns=True)

    async def unsubscribe(self, client_id: str, channels: Iterable[str] | None = None) -> bool:
        """Leaves these channels, or all, after what was published before. Says whether there were any."""
        return await asyncio.to_thread(self._linked().subscribers.unsubscribe, client_id, channels)

    async def punsubscribe(self, client_id: str, patterns: Iterable[str] | None = None) -> bool:
        """unsubscribe() for patterns. Each of the two leaves the other's subscriptions alone."""
        return await asyncio.to_thread(self._linked().subscribers.unsubscribe, client_id, patterns, patterns=True)

    set = _awaited(_commands.set)
    get = _awaited(_commands.get)
    delete = _awaited(_commands.delete)
    exists = _awaited(_commands.exists)
    scan = _awaited(_commands.scan)
    expire = _awaited(_commands.expire)
    ttl = _awaited(_commands.ttl)
    persist = _awaited(_commands.persist)
    publish = _awaited(_commands.publish)
    crdt_add = _awaited(_commands.crdt_add)
    crdt_contains = _awaited(_commands.crdt_contains)
    crdt_increment = _awaited(_commands.crdt_increment)
    crdt_decrement = _awaited(_commands.crdt_decrement)
    crdt_value = _awaited(_commands.crdt_value)
    crdt_get = _awaited(_crdt_store.crdt_get)
    crdt_merge = _awaited(_crdt_store.crdt_merge)
    crdt_update = _awaited(_crdt_store.crdt_update)
