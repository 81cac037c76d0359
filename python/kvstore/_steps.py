"""How a method is written once for both servers: as a generator of steps.

The generator yields a command and is resumed with its reply, or with the error. A list of commands is a transaction, and
a Pause is a delay. Whether the waiting blocks or awaits is up to server.py.
"""

import dataclasses
import math
from collections.abc import Generator
from typing import Any, TypeVar

T = TypeVar("T")
Key = str | bytes
Value = str | bytes | int | float
Command = tuple[Value, ...]


@dataclasses.dataclass(frozen=True)
class Pause:
    seconds: float


Steps = Generator[Command | list[Command] | Pause, Any, T]

# The server adds the time of day and needs the sum in 64 bits. It would refuse more only after a
# transaction has written the key.
_SECONDS_MAX = 10**15


def millis(seconds: float) -> int:
    if isinstance(seconds, bool) or not isinstance(seconds, (int, float)):
        raise TypeError(f"ttl is a number of seconds, not {type(seconds).__name__}")
    if not abs(seconds) <= _SECONDS_MAX:
        raise ValueError(f"a ttl of {seconds!r} seconds is out of range")
    return math.ceil(seconds * 1000)


def ttl_millis(ttl: float | None) -> int | None:
    """The TTL of a write, which must leave the key alive."""
    if ttl is None:
        return None
    if millis(ttl) <= 0:
        raise ValueError(f"ttl must be above 0 seconds, or None, not {ttl!r}")
    return millis(ttl)
