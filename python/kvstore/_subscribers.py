"""Subscribers, each with a connection and a thread of its own, so that a slow one delays no other."""

import contextvars
import logging
import os
import queue
import threading
import time
import weakref
from collections.abc import Callable, Iterable
from concurrent.futures import Future
from typing import Any, NamedTuple

import redis

log = logging.getLogger("kvstore")

Handler = Callable[[str, str], object]


class _Topic(NamedTuple):
    """A channel or a pattern. The two are separate subscriptions even if they are spelled alike."""

    name: str
    is_pattern: bool


_POLL_SECONDS = 0.05  # how long a change may wait for a thread that has no messages
_RETRY_SECONDS = 0.5  # between attempts to connect again
_SILENCE_SECONDS = 30  # after which the server is asked whether it is still there
_PATIENCE_SECONDS = 30  # for a change, which waits behind the handlers of earlier messages

# Whose handler is running. That one cannot wait for its own thread.
_handling: contextvars.ContextVar["_Subscriber | None"] = contextvars.ContextVar("handling", default=None)


class Subscribers:
    """The subscribers of one server by their names. Safe for concurrent use."""

    def __init__(self, new_connection: Callable[[], Any]) -> None:
        self._new_connection = new_connection
        self._lock = threading.Lock()  # guards _all, and the channels of each
        self._all: dict[str, _Subscriber] = {}
        _instances.add(self)

    def subscribe(self, client_id: str, channels: Iterable[str], handler: Handler, patterns: bool = False) -> bool:
        names = _topics(channels, patterns)
        if not names:
            raise ValueError(f"there is no {'pattern' if patterns else 'channel'} to subscribe to")
        with self._lock:
            if client_id not in self._all:
                self._all[client_id] = _Subscriber(client_id, self._new_connection())
            subscriber = self._all[client_id]
            new = set(names) - subscriber.channels
            subscriber.channels |= new
            done = subscriber.change(names, handler)
        try:
            subscriber.wait(done)
        except BaseException:
            self._leave(client_id, new.__contains__)
            raise
        return True

    def unsubscribe(self, client_id: str, channels: Iterable[str] | None, patterns: bool = False) -> bool:
        if channels is None:
            left = self._leave(client_id, lambda topic: topic.is_pattern == patterns)
        else:
            left = self._leave(client_id, set(_topics(channels, patterns)).__contains__)
        if left is None:
            return False
        subscriber, done = left
        subscriber.wait(done)
        return True

    def close(self) -> None:
        """Returns when what was published before has been handled."""
        for subscriber, done in filter(None, [self._leave(name, lambda _: True) for name in list(self._all)]):
            try:
                subscriber.wait(done)
            except (TimeoutError, redis.RedisError) as error:
                log.warning("subscriber %r may have missed messages: %s", subscriber.name, error)

    def _leave(self, client_id: str, leaving: Callable[[_Topic], bool]) -> tuple["_Subscriber", Future[None]] | None:
        with self._lock:
            subscriber = self._all.get(client_id)
            if subscriber is None:
                return None
            names = set(filter(leaving, subscriber.channels))
            if not names:
                return None
            subscriber.channels -= names
            done = subscriber.change(list(names), None)
            if not subscriber.channels:
                del self._all[client_id]
                subscriber.end()
            return subscriber, done


_instances: weakref.WeakSet[Subscribers] = weakref.WeakSet()


def _disown_all() -> None:
    """A forked child has none of the subscribers' threads, and must not wait for them."""
    for subscribers in _instances:
        subscribers._lock, subscribers._all = threading.Lock(), {}


os.register_at_fork(after_in_child=_disown_all)


def _topics(channels: Iterable[str], patterns: bool) -> list[_Topic]:
    names = [channels] if isinstance(channels, str) else list(channels)
    for name in names:
        if not isinstance(name, str):
            raise TypeError(f"a channel is str, not {type(name).__name__}")
    return [_Topic(name, patterns) for name in names]


class _Subscriber:
    """Only its thread touches the connection; others put changes into its queue.

    Messages that the handlers have not come to wait in the server, within its
    client_output_buffer_limit. Beyond that it disconnects, and the thread connects again.
    """

    def __init__(self, name: str, connection: Any) -> None:
        self.name = name
        self.channels: set[_Topic] = set()  # as they will be after all changes
        self._connection = connection
        self._handlers: dict[_Topic, Handler] = {}
        self._changes: queue.SimpleQueue[tuple[list[_Topic], Handler | None, Future[None]] | None] = queue.SimpleQueue()
        self._lost = False
        self._heard = time.monotonic()
        threading.Thread(target=self._run, name=f"kvstore-subscriber-{name}", daemon=True).start()

    def change(self, channels: list[_Topic], handler: Handler | None) -> Future[None]:
        """Subscribes, or without a handler unsubscribes."""
        done: Future[None] = Future()
        if handler is None and _handling.get() is self:  # a handler that leaves is not called again
            for channel in channels:
                self._handlers.pop(channel, None)
        self._changes.put((channels, handler, done))
        return done

    def end(self) -> None:
        self._changes.put(None)

    def wait(self, done: Future[None]) -> None:
        if _handling.get() is self:
            done.add_done_callback(self._log_failure)
            return
        try:
            done.result(_PATIENCE_SECONDS)
        except TimeoutError:
            raise TimeoutError(f"subscriber {self.name!r} has been busy for {_PATIENCE_SECONDS} s") from None

    def _log_failure(self, done: Future[None]) -> None:
        if error := done.exception():
            log.error("subscriber %r could not change its channels: %s", self.name, error)

    def _run(self) -> None:
        _handling.set(self)
        while True:
            try:
                idle = self._lost or not self._handlers
                change = self._changes.get(timeout=_RETRY_SECONDS if idle else 0)
            except queue.Empty:
                self._listen()
                continue
            if change is None:
                self._connection.disconnect()
                return
            channels, handler, done = change
            try:
                self._apply(channels, handler)
                done.set_result(None)
            except Exception as error:
                done.set_exception(error)

    def _apply(self, channels: list[_Topic], handler: Handler | None) -> None:
        try:
            if handler is not None:
                self._handlers.update(dict.fromkeys(channels, handler))
                self._exchange("SUBSCRIBE", list(self._handlers) if self._lost else channels)
            elif not self._lost:
                self._exchange("UNSUBSCRIBE", channels)
        except (redis.ConnectionError, redis.TimeoutError) as error:
            self._lose(error)
            if handler is not None:
                raise
        finally:
            if handler is None:
                for channel in channels:
                    self._handlers.pop(channel, None)

    def _listen(self) -> None:
        try:
            if not self._handlers:
                return
            if self._lost:
                self._exchange("SUBSCRIBE", list(self._handlers))
            elif self._connection.can_read(_POLL_SECONDS):
                self._receive()
            elif time.monotonic() - self._heard > _SILENCE_SECONDS:
                self._connection.send_command("PING")
                self._receive()
        except redis.ResponseError as error:
            log.error("subscriber %r has connected again, but lacks a channel: %s", self.name, error)
        except (redis.RedisError, OSError) as error:
            self._lose(error)

    def _lose(self, error: Exception) -> None:
        if not self._lost:
            log.warning("subscriber %r misses messages until it has connected again: %s", self.name, error)
        self._lost = True
        self._connection.disconnect()

    def _exchange(self, command: str, channels: list[_Topic]) -> None:
        """Handles messages until the server has answered for each channel, and raises its last refusal."""
        refusal = None
        for channel in channels:  # one by one: of several, the server may refuse each, or all at once
            sent = "P" + command if channel.is_pattern else command
            self._connection.send_command(sent, channel.name)
            try:
                while self._receive() != sent.lower():
                    pass
            except redis.ResponseError as error:
                refusal = error
        self._lost = False
        if refusal:
            raise refusal

    def _receive(self) -> str:
        kind, *rest = self._connection.read_response()
        self._heard = time.monotonic()
        if kind in ("message", "pmessage") and (handler := self._handlers.get(_Topic(rest[0], kind == "pmessage"))):
            channel, message = rest[-2:]
            try:
                handler(channel, message)
            except Exception:
                log.exception("the handler of subscriber %r has failed on channel %r", self.name, channel)
        return str(kind)
