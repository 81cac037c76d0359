"""The settings of a server that the package starts."""

import enum
import os
import re
from dataclasses import dataclass, field, fields

from .storage import StorageBackend

Path = str | os.PathLike[str]
Setting = str | int | float | bool | os.PathLike[str]


class EvictionPolicy(enum.StrEnum):
    """Which keys go when max_memory is used up. The names that Redis has work too, as text."""

    NONE = "noeviction"
    LRU = "lru"
    LFU = "lfu"
    ARC = "arc"
    RANDOM = "random"
    VOLATILE_LRU = "volatile-lru"
    VOLATILE_LFU = "volatile-lfu"


@dataclass(kw_only=True)
class HyperKVConfig:
    """Settings under the server's own names. The server checks them when it starts.

    What is None is left to the environment, to config_file, and to the server's default, in this order.
    """

    host: str | None = None
    port: int | None = None
    """0 is any free port: see the server's attribute port."""
    data_dir: Path | None = None
    storage_backend: str | StorageBackend | None = None
    """The name of one of the server's backends, or an object that keeps the data."""
    max_memory: int | str | None = None
    """Bytes, or a text such as "2GB"."""
    eviction_policy: str | None = None
    memory_usage_threshold: float | None = None
    eviction_batch_size: int | None = None
    ttl_check_interval: float | None = None
    max_keys_per_ttl_check: int | None = None
    max_connections: int | None = None
    worker_threads: int | None = None
    aof_enabled: bool | None = None
    aof_fsync_policy: str | None = None
    snapshot_enabled: bool | None = None
    snapshot_interval: float | None = None
    node_id: str | None = None
    cluster_name: str | None = None
    enable_clustering: bool | None = None
    enable_replication: bool | None = None
    replication_factor: int | None = None
    auth_password: str | None = field(default=None, repr=False)
    enable_tls: bool | None = None
    tls_cert_file: Path | None = None
    tls_key_file: Path | None = None
    enable_metrics: bool | None = None
    metrics_port: int | None = None
    enable_profiling: bool | None = None
    log_level: str | None = None
    log_file: Path | None = None
    config_file: Path | None = None
    settings: dict[str, Setting] = field(default_factory=dict, repr=False)
    """Any other setting of the server."""

    @classmethod
    def from_yaml(cls, path: Path) -> "HyperKVConfig":
        """Leaves the settings to a file, which the server reads."""
        return cls(config_file=path)

    def environment(self) -> dict[str, str]:
        """The settings as variables: unlike a command line, these are hidden from other users."""
        given = {f.name: getattr(self, f.name) for f in fields(self) if f.name != "settings"}
        given["config"] = given.pop("config_file")
        if isinstance(self.storage_backend, StorageBackend):
            given["storage_backend"] = "external"
        elif isinstance(self.storage_backend, type):
            raise TypeError(f"storage_backend is an instance of a StorageBackend, not the class {self.storage_backend.__name__}")
        variables: dict[str, str] = {}
        for name, value in [*given.items(), *self.settings.items()]:
            if value is None:
                continue
            if not re.fullmatch(r"[A-Za-z0-9_-]+", name):
                raise ValueError(f"{name!r} is not the name of a setting")
            if variable(name) in variables:
                raise ValueError(f"{name} is given twice")
            variables[variable(name)] = _text(name, value)
        return variables


def variable(setting: str) -> str:
    """The environment variable from which the server takes a setting."""
    return "HYPERKV_" + setting.upper().replace("-", "_")


def _text(name: str, value: object) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, os.PathLike):
        return os.fsdecode(value)
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    if isinstance(value, (str, int, float)):
        return str(value)
    raise TypeError(f"{name} must be a text, a number, a bool or a path, not {type(value).__name__}")
