"""Read by mypy --strict, and never run. It also complains of an "ignore" where there is no mistake."""

from typing import Any, assert_type

from kvstore import HyperKVConfig, HyperKVServer, ORSet, SyncHyperKVServer


async def awaited(server: HyperKVServer) -> None:
    assert_type(await server.set("k", "v", ttl=1.5, crdt_type="lww"), bool)
    assert_type(await server.get("k"), str | set[str] | Any | None)
    assert_type(await server.set("k", {"a": [1, None]}, crdt_type="json"), bool)
    assert_type(await server.scan(pattern="a*"), tuple[int, list[str]])
    assert_type(server.get_info()["cache"]["hit_rate"], float)
    assert_type(server.storage.get_stats()["backend"], str)
    await server.set("k", "v", crdt_type="other")  # type: ignore[arg-type]
    await server.get()  # type: ignore[call-arg]


def blocking() -> None:
    with SyncHyperKVServer.attach() as server:
        assert_type(server.ttl("k"), float | None)
        server.expire("k", "soon")  # type: ignore[arg-type]
    HyperKVConfig(prot=1)  # type: ignore[call-arg]


async def merging(server: HyperKVServer, other: SyncHyperKVServer) -> None:
    assert_type(await server.crdt_get("k", ORSet), ORSet | None)
    assert_type(other.crdt_update("k", ORSet, lambda tags: tags.add("x")), ORSet)
    assert_type(other.crdt_merge("k", ORSet()), ORSet)
    other.crdt_get("k", int)  # type: ignore[type-var]
