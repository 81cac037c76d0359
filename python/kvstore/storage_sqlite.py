"""A complete StorageBackend on SQLite, to use or to start from.

    python -m kvstore.storage_sqlite store.db /run/store.sock
"""

import argparse
import contextlib
import errno
import os
import sqlite3
import sys
from collections.abc import AsyncIterator

from .storage import BackendError, StorageBackend, serve


class SQLiteBackend(StorageBackend):
    """Keeps the records in the table hyperkv. SQLite's calls block the backend's own event loop, and no other."""

    def __init__(self, path: str | os.PathLike[str]) -> None:
        self.path = path

    async def open(self) -> None:
        self.db = sqlite3.connect(self.path, isolation_level=None)
        try:
            self.db.execute("PRAGMA locking_mode = EXCLUSIVE")  # no second process serves this file
            self.db.execute("PRAGMA journal_mode = WAL")
            self.db.execute("PRAGMA synchronous = FULL")  # a commit survives a power loss
            self.db.execute("CREATE TABLE IF NOT EXISTS hyperkv (key TEXT PRIMARY KEY, value BLOB NOT NULL)")
        except BaseException:
            self.db.close()
            raise

    async def close(self) -> None:
        self.db.close()

    async def get(self, key: str) -> bytes | None:
        row = self.db.execute("SELECT value FROM hyperkv WHERE key = ?", (key,)).fetchone()
        return row[0] if row else None

    async def put(self, key: str, value: bytes) -> None:
        self.db.execute("INSERT OR REPLACE INTO hyperkv VALUES (?, ?)", (key, value))

    async def delete(self, key: str) -> None:
        self.db.execute("DELETE FROM hyperkv WHERE key = ?", (key,))

    async def scan(self, start: str, end: str, limit: int) -> list[tuple[str, bytes]]:
        query = "SELECT key, value FROM hyperkv WHERE key >= ? AND key < ? ORDER BY key LIMIT ?"
        return self.db.execute(query, (start, end, limit)).fetchall()

    @contextlib.asynccontextmanager
    async def batch(self) -> AsyncIterator[None]:
        try:
            self.db.execute("BEGIN IMMEDIATE")
            yield
            self.db.execute("COMMIT")
        except sqlite3.OperationalError as error:
            if error.sqlite_errorcode == sqlite3.SQLITE_FULL:
                raise OSError(errno.ENOSPC, str(error)) from error
            raise
        finally:
            self.db.rollback()  # which does nothing after a commit

    async def disk_bytes(self) -> int:
        query = "SELECT (page_count - freelist_count) * page_size FROM pragma_page_count, pragma_freelist_count, pragma_page_size"
        return int(self.db.execute(query).fetchone()[0])


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m kvstore.storage_sqlite", description="Serves a storage backend on SQLite.")
    parser.add_argument("database", help="the SQLite file, which is created if needed")
    parser.add_argument("socket", help="the storage_socket of the server")
    arguments = parser.parse_args()
    try:
        serve(SQLiteBackend(arguments.database), arguments.socket)
    except sqlite3.Error as error:
        sys.exit(f"kvstore: {arguments.database}: {error}")
    except (OSError, BackendError) as error:
        sys.exit(f"kvstore: {error}")


if __name__ == "__main__":
    main()
