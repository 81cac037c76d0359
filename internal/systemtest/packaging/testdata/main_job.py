"""The main job of an installation: a server with RocksDB keeps a key over a restart. Prints the server's path."""

import asyncio
import os

from kvstore import HyperKVConfig, HyperKVServer


async def main() -> None:
    server = HyperKVServer(HyperKVConfig(data_dir="./data", storage_backend="rocksdb", max_memory=1024**3, eviction_policy="lru"))
    await server.start()
    await server.set("greeting", "hello")
    print("get:", await server.get("greeting"))

    messages: asyncio.Queue[str] = asyncio.Queue()

    async def heard(channel: str, message: str) -> None:
        messages.put_nowait(f"{channel} {message}")

    await server.subscribe("reader", ["news"], heard)
    print("publish:", await server.publish("news", "first"), await asyncio.wait_for(messages.get(), 120))
    await server.stop()

    await server.start()
    print("after a restart:", await server.get("greeting"))
    info = await server.client.info("server")
    print("server:", os.readlink(f"/proc/{info['process_id']}/exe"))
    await server.stop()


asyncio.run(main())
