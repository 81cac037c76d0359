"""Runs eleven scenarios through HyperKVServer, each on a new server.

The figures are mostly those of Python. "hyperkv bench --profile standard" measures the server itself.
"""

import argparse
import asyncio
import json
import math
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from dataclasses import asdict, dataclass, replace

import redis

from .. import HyperKVConfig, HyperKVServer, ServerError

Request = Callable[[HyperKVServer, int], Awaitable[object]]

SMALL, KILOBYTE, LARGE = "v" * 32, "v" * 1000, "v" * 10240
FULL_BYTES = 32 << 20  # max_memory of the scenarios that begin with a full server
_FILL_BATCH = 100


@dataclass(frozen=True)
class Scenario:
    name: str
    operations: int
    requests: list[Request]
    """Each worker sends these in a circle. All of one round get the same number, for their key."""
    workers: int = 1
    filled: bool = False
    """The keys that _get reads are there."""
    full: bool = False


def _set(value: str, ttl: float | None = None) -> Request:
    return lambda server, n: server.set(f"key:{n}", value, ttl)


def _get(server: HyperKVServer, n: int) -> Awaitable[object]:
    return server.get(f"key:{n}")


def _ttl(server: HyperKVServer, n: int) -> Awaitable[object]:
    return server.ttl(f"key:{n}")


def _exists(server: HyperKVServer, n: int) -> Awaitable[object]:
    return server.exists(f"key:{n}")


SCENARIOS = [
    Scenario("SET Operations", 10_000, [_set(SMALL)]),
    Scenario("GET Operations", 10_000, [_get], filled=True),
    Scenario("Mixed Operations (70% GET, 30% SET)", 10_000, [_get if i < 7 else _set(SMALL) for i in range(10)], filled=True),
    Scenario("TTL Operations", 10_000, [_set(SMALL, ttl=10), _ttl]),
    Scenario("Concurrent SET (10 workers)", 10_000, [_set(SMALL)], workers=10),
    Scenario("Concurrent GET (10 workers)", 10_000, [_get], workers=10, filled=True),
    Scenario("Concurrent Mixed (10 workers)", 10_000, [_set(SMALL), _get, _get], workers=10),
    Scenario("Cache Eviction", 20_000, [_set(KILOBYTE)], full=True),
    Scenario("Large Values (10KB)", 2_000, [_set(LARGE), _get]),
    Scenario("Memory Pressure", 50_000, [_set(SMALL)], full=True),
    Scenario("High Concurrency (50 workers)", 25_000, [_set(SMALL), _get, _set(SMALL, ttl=60), _exists], workers=50),
]


@dataclass(frozen=True)
class BenchmarkResult:
    """duration is in seconds, latencies in milliseconds. Resident bytes and percent of a core are the server's."""

    name: str
    operations: int
    duration: float
    ops_per_second: float
    latency_avg: float
    latency_p50: float
    latency_p95: float
    latency_p99: float
    memory_usage: int
    cpu_usage: float
    errors: int
    evictions: int


async def _fill(server: HyperKVServer, prefix: str, keys: int, value: str) -> None:
    for first in range(0, keys, _FILL_BATCH):
        await server.client.mset({f"{prefix}{n}": value for n in range(first, min(first + _FILL_BATCH, keys))})


async def measure(server: HyperKVServer, scenario: Scenario) -> BenchmarkResult:
    """Runs a scenario on a server that is empty."""
    requests, each = scenario.requests, math.ceil(scenario.operations / scenario.workers)
    rounds = math.ceil(each / len(requests))
    if scenario.filled:
        await _fill(server, "key:", rounds * scenario.workers, SMALL)
    if scenario.full:
        await _fill(server, "old:", FULL_BYTES // len(KILOBYTE), KILOBYTE)
    await asyncio.gather(*(server.exists("warm") for _ in range(scenario.workers)))  # which opens the connections
    latencies: list[float] = []
    errors = 0

    async def work(worker: int) -> None:
        nonlocal errors
        for i in range(each):
            sent = time.perf_counter()
            try:
                await requests[i % len(requests)](server, worker * rounds + i // len(requests))
            except redis.ResponseError:
                errors += 1
            latencies.append((time.perf_counter() - sent) * 1000)

    before, begin = server.get_info(), time.perf_counter()
    await asyncio.gather(*map(work, range(scenario.workers)))
    duration, after = time.perf_counter() - begin, server.get_info()
    latencies.sort()
    count = len(latencies)
    p50, p95, p99 = (latencies[math.ceil(count * share) - 1] for share in (0.5, 0.95, 0.99))
    return BenchmarkResult(
        name=scenario.name, operations=count, duration=duration, ops_per_second=count / duration,
        latency_avg=sum(latencies) / count, latency_p50=p50, latency_p95=p95, latency_p99=p99,
        memory_usage=after["memory"]["used_memory_rss"],
        cpu_usage=100 * (after["stats"]["cpu_seconds"] - before["stats"]["cpu_seconds"]) / duration,
        errors=errors, evictions=after["cache"]["evictions"] - before["cache"]["evictions"],
    )


async def _run(config: HyperKVConfig, scale: float) -> list[BenchmarkResult]:
    results: list[BenchmarkResult] = []
    for scenario in SCENARIOS:
        with tempfile.TemporaryDirectory(prefix="kvstore-benchmark-") as folder:
            own = replace(config, data_dir=folder, max_memory=FULL_BYTES if scenario.full else config.max_memory)
            async with HyperKVServer(own) as server:
                r = await measure(server, replace(scenario, operations=math.ceil(scenario.operations * scale)))
        if not results:
            print(f"{'scenario':36}{'requests':>9}{'per second':>12}{'p50 ms':>8}{'p95 ms':>8}{'p99 ms':>8}{'errors':>8}{'evicted':>9}")
        print(
            f"{r.name:36}{r.operations:9,}{r.ops_per_second:12,.0f}"
            f"{r.latency_p50:8.3f}{r.latency_p95:8.3f}{r.latency_p99:8.3f}{r.errors:8,}{r.evictions:9,}",
            flush=True,
        )
        results.append(r)
    return results


def _report(settings: dict[str, str], results: list[BenchmarkResult]) -> dict[str, object]:
    rates = [r.ops_per_second for r in results]
    return {
        "config": settings,
        "results": [asdict(r) for r in results],
        "summary": {
            "total_operations": sum(r.operations for r in results),
            "total_duration": sum(r.duration for r in results),
            "average_throughput": sum(rates) / len(rates),
            "peak_throughput": max(rates),
        },
    }


def main() -> None:
    parser = argparse.ArgumentParser(prog="python -m kvstore.benchmarks.benchmark", description=__doc__)
    parser.add_argument("--storage-backend", default="memory", help="memory (default), lmdb or rocksdb")
    parser.add_argument("--eviction-policy", default="lru", help="lru (default), lfu, arc or random")
    parser.add_argument("--max-memory", default="1GB", help="1GB by default; scenarios with a full server have 32MB")
    parser.add_argument("--scale", type=float, default=1, help="multiplies the number of requests")
    parser.add_argument("--output", metavar="FILE", help="also write the results as JSON")
    args = parser.parse_args()
    if not 0 < args.scale <= 1000:
        parser.error("--scale must be above 0, and at most 1000")
    settings = {name: getattr(args, name) for name in ("storage_backend", "eviction_policy", "max_memory")}
    try:
        if args.output:
            open(args.output, "a").close()  # to fail before the run rather than after it
        results = asyncio.run(_run(HyperKVConfig(port=0, **settings), args.scale))
        if args.output:
            with open(args.output, "w") as file:
                json.dump(_report(settings, results), file, indent=2)
    except (ServerError, redis.RedisError, OSError) as error:
        sys.exit(f"kvstore: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
    if errors := sum(r.errors for r in results):
        sys.exit(f"kvstore: {errors} error replies")


if __name__ == "__main__":
    main()
