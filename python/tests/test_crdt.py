"""kvstore.crdt, and pattern subscriptions. internal/systemtest/sites has the tests with several sites."""

import asyncio
import collections
import dataclasses
import inspect
import logging
import random
import unittest
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest import mock

import redis
from kit import config
from kvstore import HyperKVServer, SyncHyperKVServer, crdt
from kvstore.crdt import CRDTValue, LWWRegister, ORSet, PNCounter, check_laws


class Union(CRDTValue):
    """merge() changes self, and ruins the other value."""

    def __init__(self, *items: object) -> None:
        self.items = set(items)

    def merge(self, other: "Union") -> None:
        self.items |= other.items
        other.items.clear()


@dataclasses.dataclass(frozen=True, slots=True)
class Highest(CRDTValue):
    """merge() returns a value, and the constructor needs an argument."""

    score: int

    def merge(self, other: "Highest") -> "Highest":
        return Highest(max(self.score, other.score))


class Box(CRDTValue):
    nested_types = (Highest,)

    def __init__(self, content: Any = None) -> None:
        self.content = content

    def merge(self, other: "Box") -> None:
        pass


async def done(result: Any) -> Any:
    return await result if inspect.isawaitable(result) else result


class Types(unittest.TestCase):
    def test_shipped_types_keep_the_laws(self) -> None:
        def change_set(value: Any, rng: random.Random) -> None:
            rng.choice([value.add, value.remove])(rng.choice(["1", 1, ("$x", b"\xff")]))

        changes: dict[Any, Any] = {
            ORSet: change_set,
            crdt.LWWElementSet: change_set,
            LWWRegister: lambda value, rng: value.set(rng.random()),
            crdt.GCounter: lambda value, rng: value.increment(rng.randrange(3)),
            PNCounter: lambda value, rng: value.increment(rng.randint(-3, 3)),
            crdt.VectorClock: lambda value, _: value.tick(),
            crdt.HybridLogicalClock: lambda value, _: value.tick(),
        }
        for cls, change in changes.items():
            with self.subTest(cls), mock.patch("time.time", lambda: random.randrange(3)):
                check_laws(cls, change, rounds=5)

    def test_each_broken_law_is_found(self) -> None:
        def check(law: str, merge: Any, step: int = 1) -> None:
            class Broken(Box):
                def merge(self, other: Box) -> None:
                    self.content = merge(self.content, other.content)

            def change(box: Broken, rng: random.Random) -> None:
                box.content += step * rng.randint(1, 2)

            with self.assertRaisesRegex(crdt.LawError, law):
                check_laws(Broken, change, initial=lambda: Broken(0))

        check("not idempotent", lambda a, b: a + b)
        check("not commutative", lambda a, b: b)
        check("not associative", lambda a, b: max(a, b) + (a != b and min(a, b) > 0 and abs(a - b) > 2))
        check("undoes the change", max, step=-1)

    def test_states_come_back_with_their_types(self) -> None:
        counts = collections.defaultdict(int, a=1)
        for content in [
            (1, [2.0, True, None]), {frozenset({b"\xff"})}, {1: "a", (2,): "b"}, {"$set": [1]}, float("-inf"), "\udcff",
            2**70, counts, collections.Counter("aab"), Highest(3),
        ]:
            self.assertEqual(repr(Box.deserialize(Box(content).serialize()).content), repr(content))
        with self.assertRaisesRegex(TypeError, "Box.content contains a complex"):
            Box(1j).serialize()
        with self.assertRaisesRegex(TypeError, "nested_types"):
            Box(Union()).serialize()

    def test_a_later_write_wins_against_the_wall_clock(self) -> None:
        first, second = LWWRegister(), LWWRegister()
        with mock.patch("time.time", return_value=2000.0):
            first.set("old")
        with mock.patch("time.time", return_value=1000.0):
            second.merge(first).set("new")
            clock = crdt.HybridLogicalClock("a")
            self.assertEqual(clock.update({"logical": 2000.0, "counter": 4}), crdt.HLCTimestamp(2000.0, 0, 5, "a"))
        self.assertEqual(first.merge(second).value(), "new")

    def test_the_names_of_pyhmssql(self) -> None:
        one, two = crdt.CRDTManager("one"), crdt.CRDTManager("two")
        one.create_pn_counter("n").decrement(3)
        two.create_pn_counter("n").increment(5)
        one.create_lww_set("s").set_value("x")
        two.merge_state(one.get_state())
        self.assertEqual((two.get_crdt("n").value(), two.get_crdt("s").get_value()), (2, "x"))
        made = [crdt.create_crdt(*args, "one").value() for args in [("lww", "a"), ("orset", ["a", "b"]), ("counter", 7)]]
        self.assertEqual(made, [{"a"}, {"a", "b"}, 7])
        self.assertEqual(crdt.create_crdt("orset", ("a", "b")).value(), {("a", "b")})
        self.assertEqual([two.clock.compare({"a": 1}, other) for other in ({"a": 0}, {"a": 2}, {"b": 1})], [1, -1, 0])


class Blocking(unittest.IsolatedAsyncioTestCase):
    kind: Any = SyncHyperKVServer

    async def asyncSetUp(self) -> None:
        logging.getLogger("asyncio").setLevel(logging.ERROR)
        asyncio.get_running_loop().set_debug(False)
        self.server = self.kind(config(self))
        await done(self.server.start())
        self.url = f"redis://127.0.0.1:{self.server.port}"
        self.other = self.enterContext(SyncHyperKVServer.attach(self.url))

    async def asyncTearDown(self) -> None:
        await done(self.server.stop())

    async def test_values_merge_and_keep_their_ttl(self) -> None:
        s, mine = self.server, Union("b")
        self.assertIsNone(await done(s.crdt_get("u", Union)))
        await done(s.set("u", Union("a"), ttl=1000))
        self.assertEqual((await done(s.crdt_merge("u", mine))).items, {"a", "b"})
        self.assertEqual(mine.items, {"b"})
        await done(s.crdt_update("u", Union, lambda u: u.items.add("c")))
        self.assertEqual((await done(s.crdt_get("u", Union))).items, {"a", "b", "c"})
        self.assertGreater(await done(s.ttl("u")), 100)
        await done(s.set("u", Union()))
        self.assertIsNone(await done(s.ttl("u")))
        with self.assertRaisesRegex(TypeError, "initial="):
            await done(s.crdt_update("h", Highest, lambda _: Highest(5)))
        await done(s.crdt_update("h", Highest, lambda _: Highest(5), initial=lambda: Highest(0)))
        self.assertEqual(await done(s.crdt_merge("h", Highest(3))), Highest(5))
        await done(s.crdt_increment("n", 5))
        self.assertEqual([await done(s.crdt_value(key)) for key in ("n", "none")], [5, None])

    async def test_many_clients_and_bounded_attempts(self) -> None:
        s, calls = self.server, []
        if self.kind is HyperKVServer:
            await asyncio.gather(*(s.crdt_update("n", PNCounter, PNCounter.increment) for _ in range(40)))
        else:
            with ThreadPoolExecutor(8) as pool:
                for update in [pool.submit(s.crdt_update, "n", PNCounter, PNCounter.increment) for _ in range(40)]:
                    update.result()
        self.assertEqual((await done(s.crdt_value("n")), self.other.client.hlen("n")), (40, 1))

        def overtaken(counter: PNCounter) -> None:
            calls.append(self.other.crdt_update("n", PNCounter, PNCounter.increment).value())
            counter.increment(1000)

        with self.assertRaises(crdt.ContentionError):
            await done(s.crdt_update("n", PNCounter, overtaken, attempts=3))
        self.assertEqual((calls, await done(s.crdt_value("n"))), ([41, 42, 43], 43))

    async def test_other_types_and_damaged_fields_are_left_alone(self) -> None:
        s, client = self.server, self.other.client
        client.set("string", "v")
        client.hset("hash", "f", "v")
        self.other.set("union", Union())
        for key in "string", "hash", "union":
            with self.assertRaises(crdt.WrongTypeError):
                await done(s.crdt_merge(key, Box()))
        self.other.set("box", Box(1))
        field = f"crdt:9:{'0' * 16}:{'0' * 16}"
        states = ["{", "[]", "[" * 100_000, '{"merge":1}', '{"__class__":1}', '{"content":{"$crdt":["Union",{}]}}', '{"$x":1}']
        for content in ["", b"\x80\x04", *(f'json "Box" {state}' for state in states)]:
            client.hset("box", field, content)
            with self.assertRaisesRegex(crdt.DamagedFieldError, field):
                await done(s.crdt_merge("box", Box(2)))
        client.hdel("box", field)
        self.assertEqual((await done(s.crdt_get("box", Box))).content, 1)

    async def test_the_rights_of_a_user(self) -> None:
        rights = ["+ping", "+info", "+eval", "+hgetall", "+hkeys", "+hset", "+hdel"]
        self.other.client.execute_command("ACL", "SETUSER", "app", "on", ">secret", "~app:*", *rights)
        with SyncHyperKVServer.attach(self.url, username="app", password="secret") as user:
            user.crdt_update("app:n", PNCounter, PNCounter.increment)
            for key, ttl in ("n", None), ("app:n", 100):
                with self.assertRaises(redis.exceptions.NoPermissionError):
                    user.crdt_update(key, PNCounter, PNCounter.increment, ttl)
            self.assertEqual(user.crdt_update("app:n", PNCounter, PNCounter.increment).value(), 2)

    async def test_patterns_and_channels_are_separate(self) -> None:
        s, heard = self.server, []
        await done(s.psubscribe("c", ["news.*"], lambda *message: heard.append(("pattern", *message))))
        await done(s.subscribe("c", ["news.*"], lambda *message: heard.append(("channel", *message))))
        await done(s.publish("news.*", "1"))
        self.assertTrue(await done(s.unsubscribe("c")))
        await done(s.publish("news.eu", "2"))
        self.assertEqual([await done(s.punsubscribe("c")) for _ in range(2)], [True, False])
        self.assertEqual(await done(s.publish("news.eu", "3")), 0)
        self.assertEqual(sorted(heard), [("channel", "news.*", "1"), ("pattern", "news.*", "1"), ("pattern", "news.eu", "2")])


class Awaited(Blocking):
    kind = HyperKVServer


if __name__ == "__main__":
    unittest.main()
