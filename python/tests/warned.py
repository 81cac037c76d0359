"""An assertion for the warnings that the package logs only once."""

import contextlib
import unittest
from collections.abc import Iterator

from kvstore._crdt_value import warn_once


@contextlib.contextmanager
def warned(test: unittest.TestCase, pattern: str) -> Iterator[None]:
    """Requires a warning that matches the pattern, and no warning twice."""
    warn_once.cache_clear()
    with test.assertLogs("kvstore", "WARNING") as logs:
        yield
    test.assertRegex("\n".join(logs.output), pattern)
    test.assertCountEqual(logs.output, set(logs.output))
