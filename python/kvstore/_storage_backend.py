"""The contract of a storage backend. Users import the class from kvstore.storage."""

import abc
import contextlib
from collections.abc import Sequence


class StorageBackend(abc.ABC):
    """An ordered key-value store with atomic, durable batches.

    Keys are short ASCII texts that begin with "hyperkv:", and values are the server's own records. They are not the
    keys and values of clients. All methods run on one event loop. That loop is not the one of the program that has
    made the object, so connections and locks are made in open(). get and scan are called concurrently, also while a
    batch is open; whether they see the changes of that batch does not matter.

    An exception fails one request, and its text reaches the client. OSError with ENOSPC says that the store is full.
    """

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        if "set" in vars(cls) and "put" not in vars(cls):
            setattr(cls, "put", vars(cls)["set"])  # noqa: B010

    async def open(self) -> None:  # noqa: B027
        """Is called before any other method, each time that the backend is served."""

    async def close(self) -> None:  # noqa: B027
        """Is called last, after the server's last batch."""

    @abc.abstractmethod
    async def get(self, key: str) -> bytes | None:
        """Returns the value of a key, or None."""

    @abc.abstractmethod
    async def put(self, key: str, value: bytes) -> None:
        """Adds or replaces a key. It is called only inside batch(). A subclass may name it set."""

    @abc.abstractmethod
    async def delete(self, key: str) -> object:
        """Removes a key, which may be missing. It is called only inside batch(), and its result is ignored."""

    @abc.abstractmethod
    async def scan(self, start: str, end: str, limit: int) -> Sequence[tuple[str, bytes]]:
        """Returns the first limit pairs with start <= key < end, in the order of the keys' bytes."""

    @abc.abstractmethod
    def batch(self) -> contextlib.AbstractAsyncContextManager[object]:
        """Returns a transaction around calls of put and delete, which all come from the task that has entered it.

        A normal exit commits, and returns only when the changes would survive a power loss. An exception rolls all
        changes back. One batch is open at a time, and names each key once.
        """

    async def disk_bytes(self) -> int | None:
        """Returns the size of the data, for INFO and storage_max_disk. It is called after each batch."""
        return None
