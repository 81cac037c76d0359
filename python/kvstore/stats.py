"""The server's INFO as typed dictionaries. Counts are since its start, and over all databases."""

from collections.abc import Callable
from typing import Generic, TypedDict, TypeVar

T = TypeVar("T")


class ServerInfo(TypedDict):
    version: str
    node_id: str
    uptime_seconds: int
    process_id: int
    running: bool


class MemoryInfo(TypedDict):
    used_memory: int
    used_memory_rss: int
    max_memory: int


class OperationStats(TypedDict):
    total_operations: int
    get_operations: int
    set_operations: int
    del_operations: int
    errors: int
    cpu_seconds: float


class CacheStats(TypedDict):
    hits: int
    misses: int
    hit_rate: float
    evictions: int
    current_entries: int
    volatile_entries: int
    memory_usage: int
    eviction_policy: str


class TTLStats(TypedDict):
    current_keys_with_ttl: int
    expired_keys: int


class StorageStats(TypedDict):
    backend: str
    aof_enabled: bool
    aof_bytes: int
    aof_rewrites: int
    snapshots_created: int
    backend_bytes: int
    values_on_disk: int


class PubSubStats(TypedDict):
    active_channels: int
    active_subscribers: int
    pattern_subscriptions: int


class NetworkingInfo(TypedDict):
    port: int
    max_connections: int
    active_connections: int


class ClusteringInfo(TypedDict):
    enabled: bool


class Info(TypedDict):
    server: ServerInfo
    memory: MemoryInfo
    stats: OperationStats
    cache: CacheStats
    ttl: TTLStats
    storage: StorageStats
    pubsub: PubSubStats
    networking: NetworkingInfo
    clustering: ClusteringInfo


class Part(Generic[T]):
    """A part of the server that has statistics."""

    def __init__(self, read: Callable[[], T]) -> None:
        self._read = read

    def get_stats(self) -> T:
        """Asks the server, and blocks until it answers."""
        return self._read()


def parse(text: str) -> Info:
    """Reads the reply to INFO ALL."""
    fields = dict(line.split(":", 1) for line in text.split("\r\n") if ":" in line)

    def number(name: str) -> int:
        return int(fields.get(name, 0))  # some lines are there only while their feature is on

    def inside(name: str, part: str) -> int:  # of a line such as db0:keys=1,expires=0
        return int(dict(pair.split("=") for pair in fields[name].split(","))[part]) if name in fields else 0

    databases = [name for name in fields if name.startswith("db") and name[2:].isdigit()]
    volatile = sum(inside(name, "expires") for name in databases)
    hits, misses = number("keyspace_hits"), number("keyspace_misses")
    return Info(
        server=ServerInfo(
            version=fields.get("hyperkv_version", ""), node_id=fields.get("node_id", ""),
            uptime_seconds=number("uptime_in_seconds"), process_id=number("process_id"), running=True,
        ),
        memory=MemoryInfo(
            used_memory=number("used_memory"), used_memory_rss=number("used_memory_rss"), max_memory=number("maxmemory"),
        ),
        stats=OperationStats(
            total_operations=number("total_commands_processed"), get_operations=inside("cmdstat_get", "calls"),
            set_operations=inside("cmdstat_set", "calls") + inside("cmdstat_crdt.set", "calls"),
            del_operations=inside("cmdstat_del", "calls"), errors=number("total_error_replies"),
            cpu_seconds=float(fields["used_cpu_user"]) + float(fields["used_cpu_sys"]),
        ),
        cache=CacheStats(
            hits=hits, misses=misses, hit_rate=hits / (hits + misses) if hits else 0.0, evictions=number("evicted_keys"),
            current_entries=sum(inside(name, "keys") for name in databases), volatile_entries=volatile,
            memory_usage=number("used_memory_dataset"), eviction_policy=fields["maxmemory_policy"].removeprefix("allkeys-"),
        ),
        ttl=TTLStats(current_keys_with_ttl=volatile, expired_keys=number("expired_keys")),
        storage=StorageStats(
            backend=fields.get("storage_backend", "memory"), aof_enabled=bool(number("aof_enabled")),
            aof_bytes=number("aof_current_size"), aof_rewrites=number("aof_rewrites"), snapshots_created=number("rdb_saves"),
            backend_bytes=number("storage_disk_bytes"), values_on_disk=number("storage_values_on_disk"),
        ),
        pubsub=PubSubStats(
            active_channels=number("pubsub_channels"), active_subscribers=number("pubsub_clients"),
            pattern_subscriptions=number("pubsub_patterns"),
        ),
        networking=NetworkingInfo(
            port=number("tcp_port"), max_connections=number("maxclients"), active_connections=number("connected_clients"),
        ),
        clustering=ClusteringInfo(enabled=bool(number("cluster_enabled"))),
    )
