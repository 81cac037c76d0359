"""The SQLite backend with faults, each in force while a file of its name lies beside the database."""

import contextlib
import pathlib
import sys
import time
from collections.abc import AsyncIterator

from kvstore.storage import serve
from kvstore.storage_sqlite import SQLiteBackend

database, socket = sys.argv[1:]
folder = pathlib.Path(database).parent


def hold_commit() -> None:
    while (folder / "hold-commit").exists():
        (folder / "holding").touch()
        time.sleep(0.01)


class FaultyBackend(SQLiteBackend):
    stamped = False  # the batches of a probe have no stamp, and are not held

    async def put(self, key: str, value: bytes) -> None:
        self.stamped |= key == "hyperkv:stamp"
        await super().put(key, value)

    async def get(self, key: str) -> bytes | None:
        if (folder / "fail-reads").exists():
            raise ConnectionError("the database\r\n+is gone")
        return await super().get(key)

    @contextlib.asynccontextmanager
    async def batch(self) -> AsyncIterator[None]:
        self.stamped = False
        async with super().batch():
            yield
            if (folder / "fail-commit").exists():
                raise RuntimeError("the quota is used up")
            if self.stamped:
                hold_commit()


serve(FaultyBackend(database), socket)
