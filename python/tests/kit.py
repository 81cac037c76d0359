"""What the tests share. They run the hyperkv that the package finds."""

import sys
import tempfile
import time
import unittest

from kvstore import HyperKVConfig

PATIENCE = 60


def folder(test: unittest.TestCase) -> str:
    return test.enterContext(tempfile.TemporaryDirectory())


def config(test: unittest.TestCase, **more) -> HyperKVConfig:
    return HyperKVConfig(**{"port": 0, "data_dir": folder(test), "worker_threads": 2} | more)


def eventually(condition) -> None:
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "it did not happen"
        time.sleep(0.01)


def gone(pid: int) -> bool:
    """A zombie counts: not every init collects them."""
    try:
        with open(f"/proc/{pid}/stat") as stat:
            return stat.read().rpartition(")")[2].split()[0] == "Z"
    except (FileNotFoundError, ProcessLookupError):
        return True


def command_line(pid: int) -> str:
    with open(f"/proc/{pid}/cmdline") as file:
        return file.read()


needs_proc = unittest.skipUnless(sys.platform == "linux", "needs /proc")
