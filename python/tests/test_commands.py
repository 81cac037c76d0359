"""The methods of both servers."""

import asyncio
import http
import inspect
import logging
import struct
import threading
import unittest

import redis
from kit import PATIENCE, config, eventually
from redis.commands.search import reducers
from redis.commands.search.aggregation import AggregateRequest
from redis.commands.search.field import NumericField, TagField, TextField, VectorField
from redis.commands.search.query import Query

from kvstore import HyperKVServer, ServerError, SyncHyperKVServer
from kvstore._process import free_port


async def done(result):
    return await result if inspect.isawaitable(result) else result


class Both:
    """Run once with each kind of server."""

    async def asyncSetUp(self):
        logging.getLogger("asyncio").setLevel(logging.ERROR)  # the blocking server does block its loop
        asyncio.get_running_loop().set_debug(False)
        self.server = self.kind(config(self, node_id="007", eviction_policy="lfu", max_memory="64MB"))
        await done(self.server.start())

    async def asyncTearDown(self):
        await done(self.server.stop())

    async def expect(self, result, want):
        have = await done(result)
        self.assertEqual((have, type(have)), (want, type(want)))

    async def test_keys(self):
        s, expect = self.server, self.expect
        await expect(s.get("k"), None)
        await expect(s.set("k", "grüß\r\n"), True)
        await expect(s.get("k"), "grüß\r\n")
        await expect(s.exists("k"), True)
        await expect(s.ttl("k"), None)
        await expect(s.persist("k"), False)
        await expect(s.expire("k", 1000.5), True)
        self.assertTrue(900 < await done(s.ttl("k")) <= 1000.5)
        await expect(s.persist("k"), True)
        await expect(s.ttl("k"), None)
        await expect(s.delete("k"), True)
        await expect(s.delete("k"), False)
        await expect(s.exists("k"), False)
        await expect(s.expire("k", 1), False)

        await expect(s.set(b"\xff", b"\x00\xfe"), True)
        _, (name,) = await done(s.scan(count=1000))
        self.assertEqual((await done(s.get(name))).encode(errors="surrogateescape"), b"\x00\xfe")

        want = {f"user:{i}" for i in range(50)}
        for key in want:
            await done(s.set(key, 1))
        cursor, found = await done(s.scan(pattern="user:*"))
        while cursor:
            cursor, more = await done(s.scan(cursor, "user:*"))
            found += more
        self.assertEqual(set(found), want)

    async def test_crdt_types(self):
        s, expect = self.server, self.expect
        for kind, value, read in ("lww", "text", "text"), ("orset", ["a", 1], {"a", "1"}), ("counter", -4, "-4"):
            for ttl in 1000, None:
                await expect(s.set("k", value, ttl, kind), True)
                await expect(s.get("k"), read)
                await expect(s.client.execute_command("CRDT.TYPE", "k"), kind)
                self.assertEqual(await done(s.ttl("k")) is None, ttl is None)
        await expect(s.crdt_increment("k", 10), 6)
        await expect(s.crdt_decrement("k"), 5)
        await expect(s.set("k", [], crdt_type="orset"), True)
        await expect(s.get("k"), None)
        await expect(s.crdt_add("k", "x"), True)
        await expect(s.crdt_contains("k", "x"), True)
        await expect(s.crdt_contains("k", "y"), False)

    async def test_json(self) -> None:
        s, expect = self.server, self.expect
        await done(s.set("k", "a string", 1000))
        for document in "7", [1.0, None], {"id": 2**64 - 1, "name": "é", "tags": []}:
            await expect(s.set("k", document, crdt_type="json"), True)
            await expect(s.get("k"), document)
            await expect(s.crdt_value("k"), document)
            await expect(s.ttl("k"), None)
            s.client.json()  # which changes how the client decodes replies
        await done(s.client.json().arrappend("k", "$.tags", "new"))
        await expect(s.client.json().get("k", "$.tags"), [["new"]])
        deep: list[object] = []
        for _ in range(127):
            deep = [deep]
        for wrong in deep, float("nan"), "\udc80":
            with self.assertRaises(ValueError):
                await done(s.set("k", wrong, crdt_type="json"))
        await expect(s.exists("k"), True)
        await done(s.set("k", {}, 1000, "json"))
        self.assertIsNotNone(await done(s.ttl("k")))

    async def test_search(self) -> None:
        s = self.server
        index = s.client.ft("books")
        vector = VectorField("v", "HNSW", {"TYPE": "FLOAT32", "DIM": 2, "DISTANCE_METRIC": "L2"})
        await done(index.create_index([TextField("title"), TagField("kind"), NumericField("year"), vector]))
        for i, (title, kind) in enumerate([("Running foxes", "wild"), ("A fox runs", "wild"), ("Cats", "tame")]):
            book = {"title": title, "kind": kind, "year": 2000 + i, "v": struct.pack("<2f", i, -1)}
            await done(s.client.hset(f"book:{i}", mapping=book))
        self.assertEqual(int((await done(index.info()))["num_docs"]), 3)

        found = await done(index.search(Query("fox").sort_by("year", asc=False).paging(0, 1)))
        self.assertEqual((found.total, [(d.id, d.title) for d in found.docs]), (2, [("book:1", "A fox runs")]))
        nearest = Query("(@kind:{wild})=>[KNN 2 @v $v AS distance]").sort_by("distance").dialect(2)
        found = await done(index.search(nearest, {"v": struct.pack("<2f", 3, -1)}))
        self.assertEqual([(d.id, d.distance) for d in found.docs], [("book:1", "4"), ("book:0", "9")])
        groups = await done(index.aggregate(AggregateRequest("*").group_by("@kind", reducers.count().alias("n"))))
        self.assertCountEqual(groups.rows, [["kind", "tame", "n", "1"], ["kind", "wild", "n", "2"]])

        await done(index.dropindex(delete_documents=True))
        await self.expect(s.exists("book:0"), False)
        with self.assertRaisesRegex(redis.ResponseError, "Unknown index name"):
            await done(index.info())

    async def test_one_value_is_one_member(self):
        for value, member in ("['a', 'b']", "['a', 'b']"), ("", ""), (b"ab", "ab"), (7, "7"), (1.5, "1.5"):
            await self.expect(self.server.set("k", value, crdt_type="orset"), True)
            await self.expect(self.server.get("k"), {member})

    async def test_a_subclass_of_a_number_is_stored_as_the_number(self):
        for kind, want in ("lww", "200"), ("orset", {"200"}), ("counter", "200"):
            await self.expect(self.server.set("k", http.HTTPStatus.OK, crdt_type=kind), True)
            await self.expect(self.server.get("k"), want)

    async def test_bad_input_changes_nothing(self):
        s = self.server
        await done(s.set("k", "old"))
        for error, words, arguments in [
            (ValueError, '"lww", "orset", "counter" or "json"', ("v", None, "gcounter")),
            (TypeError, "JSON", ({"a": 1},)),
            (TypeError, "NoneType", (None,)),
            (TypeError, "list or a set", ({"a": 1}, None, "orset")),
            (TypeError, "takes int", ("1", None, "counter")),
            (ValueError, "64 bits", (2**63, 5, "counter")),
            (ValueError, "above 0", ("v", 0)),
            (ValueError, "out of range", ("v", float("nan"))),
            (ValueError, "out of range", (["v"], 1e30, "orset")),
            (TypeError, "seconds", ("v", "60")),
        ]:
            with self.assertRaisesRegex(error, words):
                await done(s.set("k", *arguments))
        await self.expect(s.get("k"), "old")
        await self.expect(s.ttl("k"), None)
        await done(s.client.rpush("list", "x"))
        with self.assertRaisesRegex(redis.ResponseError, "WRONGTYPE"):
            await done(s.get("list"))

    async def test_statistics(self):
        s = self.server
        await done(s.set("a", "1", ttl=1000))
        await done(s.set("b", "2"))
        for key in "aabx":
            await done(s.get(key))
        cache = s.cache_manager.get_stats()
        self.assertEqual(
            [cache[name] for name in ("hits", "misses", "hit_rate", "current_entries", "volatile_entries", "eviction_policy")],
            [3, 1, 0.75, 2, 1, "lfu"],
        )
        await done(s.set("c", "3", ttl=0.0001))
        eventually(lambda: s.ttl_manager.get_stats() == {"current_keys_with_ttl": 1, "expired_keys": 1})
        await done(s.client.save())
        storage = s.storage.get_stats()
        self.assertEqual([storage["backend"], storage["aof_enabled"], storage["snapshots_created"]], ["memory", True, 1])
        info = s.get_info()
        self.assertEqual([info["server"]["node_id"], info["memory"]["max_memory"]], ["007", 64 << 20])
        self.assertEqual([info["stats"]["get_operations"], info["stats"]["set_operations"]], [4, 3])

    async def test_messages(self):
        s, expect, one, two = self.server, self.expect, [], []
        await expect(s.subscribe("one", ["a", "b"], lambda *m: one.append(m)), True)
        await expect(s.subscribe("two", "a", lambda *m: two.append(m)), True)
        await expect(s.publish("a", "1"), 2)
        await expect(s.unsubscribe("one", ["a"]), True)
        self.assertEqual(one, [("a", "1")])
        await expect(s.publish("a", "2"), 1)
        await expect(s.unsubscribe("two"), True)
        await expect(s.unsubscribe("two"), False)
        await expect(s.publish("a", "3"), 0)
        for i in range(300):
            await expect(s.publish("b", i), 1)
        await done(s.stop())
        self.assertEqual(one, [("a", "1")] + [("b", str(i)) for i in range(300)])
        self.assertEqual(two, [("a", "1"), ("a", "2")])
        eventually(lambda: not any(t.name.startswith("kvstore") for t in threading.enumerate()))
        with self.assertRaisesRegex(ServerError, "not running"):
            await done(s.get("k"))

    async def test_subscribers_survive_failures(self):
        s, heard = self.server, []

        def handler(channel, message):
            heard.append(message)
            if message == "bad":
                raise KeyError(message)

        async def subscribers():
            return {client["id"] for client in await done(s.client.client_list()) if client["sub"] == "1"}

        await done(s.subscribe("c", ["a"], handler))
        with self.assertLogs("kvstore") as logs:
            await done(s.publish("a", "bad"))
            await asyncio.to_thread(eventually, lambda: heard)
            killed = await subscribers()
            await done(s.client.execute_command("CLIENT", "KILL", "TYPE", "pubsub"))
            async with asyncio.timeout(PATIENCE):
                while await subscribers() <= killed:
                    await asyncio.sleep(0.02)
            await self.expect(s.publish("a", "again"), 1)

            await done(s.client.config_set("pubsub-max-channels", 1))
            with self.assertRaises(redis.ResponseError):
                await done(s.subscribe("c", ["a", "b", "c"], handler))
            await self.expect(s.publish("a", "still"), 1)
            await done(s.unsubscribe("c"))
        self.assertEqual(heard, ["bad", "again", "still"])
        self.assertRegex(str(logs.output), "KeyError.*misses messages")


class Blocking(Both, unittest.IsolatedAsyncioTestCase):
    kind = SyncHyperKVServer

    async def test_async_handler_is_refused(self):
        with self.assertRaisesRegex(TypeError, "plain function"):
            self.server.subscribe("c", ["a"], done)

    async def test_both_have_the_same_methods(self):
        public = [{name for name in dir(kind) if name[0] != "_"} for kind in (HyperKVServer, SyncHyperKVServer)]
        self.assertEqual(*public)


class Awaited(Both, unittest.IsolatedAsyncioTestCase):
    kind = HyperKVServer

    async def test_handler_uses_the_server_and_leaves(self):
        s, go, left = self.server, asyncio.Event(), asyncio.Event()

        async def handler(channel, message):
            await go.wait()
            await s.crdt_increment("calls")
            await s.unsubscribe("c")
            left.set()

        await s.subscribe("c", ["a"], handler)
        await s.publish("a", 1)
        await s.publish("a", 2)
        go.set()
        await asyncio.wait_for(left.wait(), PATIENCE)
        await asyncio.to_thread(eventually, lambda: not any("subscriber" in t.name for t in threading.enumerate()))
        await self.expect(s.get("calls"), "1")

    async def test_cancelled_command_leaves_no_reply_for_the_next(self):
        s = self.server
        await s.set("a", "of a")
        await s.set("b", "of b")
        await s.client.execute_command("CLIENT", "PAUSE", 300)
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(s.get("a"), 0.05)
        await self.expect(s.get("b"), "of b")

    async def test_many_tasks_share_few_connections(self):
        counts = await asyncio.gather(*(self.server.crdt_increment("n") for _ in range(300)))
        self.assertEqual(sorted(counts), list(range(1, 301)))
        self.assertLessEqual(self.server.get_info()["networking"]["active_connections"], 65)


class Sites(unittest.TestCase):
    def test_each_type_merges_as_its_name_says(self):
        ports = {1: free_port(), 2: free_port()}
        a, b = (
            self.enterContext(SyncHyperKVServer(config(self, settings={
                "site_id": site, "site_port": ports[site], "site_peers": f"{3 - site}=127.0.0.1:{ports[3 - site]}",
            })))
            for site in ports
        )
        a.set("n", 10, crdt_type="counter")
        eventually(lambda: b.get("n") == "10")
        a.client.execute_command("CRDT.PAUSE", 2)
        b.client.execute_command("CRDT.PAUSE", 1)
        for server, name in (b, "b"), (a, "a"):  # in one millisecond the lower site wins
            server.set("text", name)
            server.set("tags", [name], crdt_type="orset")
            server.crdt_increment("n")
        a.client.execute_command("CRDT.RESUME", 2)
        b.client.execute_command("CRDT.RESUME", 1)
        for server in a, b:
            eventually(lambda: [server.get(key) for key in ("text", "tags", "n")] == ["a", {"a", "b"}, "12"])


if __name__ == "__main__":
    unittest.main()
