"""One HyperKVServer in several event loops: one after another, in threads, and in a forked child."""

import asyncio
import gc
import os
import tempfile
import threading
import unittest
import warnings
from concurrent.futures import ThreadPoolExecutor

from kvstore import HyperKVConfig, HyperKVServer
from kvstore.crdt import PNCounter

from kit import PATIENCE, eventually  # isort: skip


class Loops(unittest.TestCase):
    def setUp(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.server = HyperKVServer(HyperKVConfig(port=0, data_dir=folder, worker_threads=1))
        asyncio.run(self.server.start())
        self.addCleanup(lambda: asyncio.run(self.server.stop()))
        self.enterContext(self.assertNoLogs("asyncio", "ERROR"))

    def require_no_connections(self) -> None:
        """But that of get_info()."""
        eventually(lambda: self.server.get_info()["networking"]["active_connections"] == 1)

    def test_one_run_for_each_call(self) -> None:
        s, client = self.server, self.server.client
        for n in 1, 2, 3:
            self.assertEqual(asyncio.run(s.crdt_increment("n")), n)
            self.assertEqual(asyncio.run(client.incr("m")), n)
            self.assertEqual(asyncio.run(client.pipeline().incr("p").execute()), [n])
            self.assertEqual(asyncio.run(s.crdt_update("c", PNCounter, PNCounter.increment)).value(), n)
            self.assertTrue(asyncio.run(s.set("k", ["a"], 100, "orset")))
        self.require_no_connections()
        asyncio.run(s.stop())
        asyncio.run(s.start())
        self.assertEqual(asyncio.run(s.get("n")), "3")

    def test_loops_that_are_closed_by_hand(self) -> None:
        self.enterContext(warnings.catch_warnings(action="ignore", category=ResourceWarning))
        for n in 1, 2, 3:
            loop = asyncio.new_event_loop()
            self.assertEqual(loop.run_until_complete(self.server.crdt_increment("n")), n)
            loop.close()
        self.assertEqual(asyncio.run(self.server.get("n")), "3")
        gc.collect()
        self.require_no_connections()

    def test_loops_in_threads(self) -> None:
        together = threading.Barrier(4, timeout=PATIENCE)

        async def count() -> None:
            for _ in range(10):
                await asyncio.gather(self.server.crdt_increment("n"), self.server.crdt_increment("n"))
                await asyncio.to_thread(together.wait)

        with ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda _: asyncio.run(count()), range(4)))
        self.assertEqual(asyncio.run(self.server.get("n")), "80")
        self.require_no_connections()

    def test_a_subscriber_outlives_its_loop(self) -> None:
        heard = []

        async def callback(_: str, message: str) -> None:
            heard.append((message, await self.server.crdt_increment("n")))

        asyncio.run(self.server.subscribe("reader", ["news"], callback))
        for message in "ab":
            asyncio.run(self.server.publish("news", message))
        asyncio.run(self.server.unsubscribe("reader"))
        self.assertEqual(heard, [("a", 1), ("b", 2)])

    def test_a_plain_callback_starts_a_loop_of_its_own(self) -> None:
        s = self.server
        asyncio.run(s.subscribe("reader", ["news"], lambda _, message: asyncio.run(s.set("last", message))))
        asyncio.run(s.publish("news", "a"))
        asyncio.run(s.unsubscribe("reader"))
        self.assertEqual(asyncio.run(s.get("last")), "a")

    def test_a_callback_that_its_loop_cuts_off_is_reported(self) -> None:
        heard, begun = [], asyncio.Event()

        async def callback(_: str, message: str) -> None:
            if message == "a":
                begun.set()
                await asyncio.Event().wait()
            await self.server.get("k")
            heard.append(message)

        async def subscribe() -> None:
            await self.server.subscribe("reader", ["news"], callback)
            for message in "ab":
                await self.server.publish("news", message)
            await begun.wait()

        with self.assertLogs("kvstore", "WARNING") as logs:
            asyncio.run(subscribe())
            asyncio.run(self.server.unsubscribe("reader"))
        self.assertEqual(heard, ["b"])
        self.assertIn("await unsubscribe() or stop() before the loop ends", logs.output[0])

    def test_a_message_that_waits_for_a_loop_that_closes(self) -> None:
        heard, scheduled = [], threading.Event()

        class Watched(asyncio.SelectorEventLoop):
            def _write_to_self(self) -> None:
                scheduled.set()
                super()._write_to_self()  # type: ignore[misc]

        loop = Watched()
        loop.run_until_complete(self.server.subscribe("reader", ["news"], lambda _, message: heard.append(message)))
        scheduled.clear()
        asyncio.run(self.server.publish("news", "a"))
        scheduled.wait(PATIENCE)
        loop.close()
        asyncio.run(self.server.unsubscribe("reader"))
        self.assertEqual(heard, ["a"])

    def test_a_forked_child(self) -> None:
        s = self.server
        asyncio.run(s.subscribe("reader", ["news"], lambda *_: None))
        asyncio.run(s.crdt_increment("n"))
        if (child := os.fork()) == 0:
            try:
                os._exit(0 if asyncio.run(s.crdt_increment("n")) == 2 and not asyncio.run(s.unsubscribe("reader")) else 1)
            finally:
                os._exit(2)
        self.assertEqual(os.waitpid(child, 0)[1], 0)
        self.assertEqual((asyncio.run(s.crdt_increment("n")), asyncio.run(s.publish("news", "a"))), (3, 1))


if __name__ == "__main__":
    unittest.main()
