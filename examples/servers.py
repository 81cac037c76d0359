"""Gives the examples their servers. Your program needs only redis.Redis(host, port, decode_responses=True)."""

import contextlib
import pathlib
import subprocess
import sys
import tempfile
import time

CLONE = pathlib.Path(__file__).resolve().parent.parent
sys.path.insert(0, str(CLONE / "python"))

from kvstore import HyperKVConfig, ServerError, SyncHyperKVServer
from kvstore._process import find_binary, free_port

__all__ = ["free_port", "new_server", "until"]


@contextlib.contextmanager
def new_server(**settings):
    """A client of a server that has a free port and a temporary folder."""
    try:
        find_binary()
    except ServerError:
        subprocess.run(["make", "-C", CLONE, "build"], stdout=sys.stderr, check=True)
    with tempfile.TemporaryDirectory() as folder:
        with SyncHyperKVServer(HyperKVConfig(port=0, data_dir=folder, settings=settings)) as server:
            yield server.client


def until(happened):
    """Waits for something that happens in the background."""
    deadline = time.monotonic() + 60
    while not happened():
        if time.monotonic() > deadline:
            raise TimeoutError
        time.sleep(0.01)
