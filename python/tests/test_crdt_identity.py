"""Writers that share a replica ID: a write refuses a count under another site's node_id, and check_laws() finds the rest."""

import contextlib
import dataclasses
import functools
import itertools
import json
import os
import pathlib
import tempfile
import time
import types
import unittest
import uuid
from collections.abc import Callable, Iterator
from typing import Any

from kvstore import HyperKVConfig, SyncHyperKVServer
from kvstore._process import free_port
from kvstore.crdt import ContentionError, CRDTError, CRDTValue, LawError, ORSet, PNCounter, check_laws, writer_id

from kit import eventually  # isort: skip
from warned import warned  # isort: skip

TAKEN = r"node_id .*, which another site has stored.*writer_id\(\)"


class Visits(CRDTValue):
    def __init__(self, node_id: Any) -> None:
        self.node_id = node_id
        self.counts: Any = {}

    def me(self) -> Any:
        return self.node_id

    def increment(self) -> None:
        self.counts[self.me()] = self.counts.get(self.me(), 0) + 1

    def total(self) -> int:
        return int(sum(self.counts.values()))

    def merge(self, other: Any) -> Any:
        for who, count in other.counts.items():
            self.counts[who] = max(count, self.counts.get(who, 0))


class WithDefault(Visits):
    def __init__(self) -> None:
        super().__init__("local")


class Seeded(Visits):
    def __init__(self, node_id: str) -> None:
        self.node_id, self.counts = node_id, {node_id: 0}

    def increment(self) -> None:
        self.counts[self.node_id] += 1


class FixedMembers(Visits):
    def merge(self, other: Any) -> None:
        self.counts = {who: max(self.counts.get(who, 0), other.counts.get(who, 0)) for who in ("n0", "n1", "n2")}


class Functional(Visits):
    def merge(self, other: Any) -> Any:
        result = Functional("merged")
        for source in self, other:
            Visits.merge(result, source)
        return result


class NotStored(Visits):
    def to_dict(self) -> dict[str, Any]:
        return {"counts": self.counts}

    @classmethod
    def from_dict(cls, data: dict[str, Any]) -> Any:
        value = cls("restored")
        value.counts = data["counts"]
        return value


class Renamed(Visits):
    def __init__(self, replica: Any) -> None:
        self.replica, self.counts = replica, {}

    def me(self) -> Any:
        return self.replica


class RenamedNotStored(Renamed):
    def to_dict(self) -> dict[str, Any]:
        return {"counts": self.counts}

    @classmethod
    def from_dict(cls, data: dict[str, Any]) -> Any:
        value = cls("restored")
        value.counts = data["counts"]
        return value


class Spelled(Renamed):
    """Counts under the text of its ID."""

    def me(self) -> Any:
        return str(self.replica)


class Shortened(Renamed):
    def me(self) -> Any:
        return self.replica.split(".")[0].lower()


class Prefixed(Renamed):
    def me(self) -> Any:
        return f"{self.replica}:likes"


class Paired(Visits):
    def increment(self) -> None:
        self.counts.setdefault(self.node_id, [0, 0])[0] += 1

    def total(self) -> int:
        return int(sum(up - down for up, down in self.counts.values()))

    def merge(self, other: Any) -> None:
        for who, pair in other.counts.items():
            self.counts[who] = list(map(max, pair, self.counts.get(who, pair)))


class Columns(CRDTValue):
    """Has an attribute for each member."""

    def __init__(self, replica: str) -> None:
        self.replica = replica
        self.n0 = self.n1 = self.n2 = 0

    def increment(self) -> None:
        setattr(self, self.replica, getattr(self, self.replica) + 1)

    def total(self) -> int:
        return self.n0 + self.n1 + self.n2

    def merge(self, other: Any) -> None:
        self.n0, self.n1, self.n2 = max(self.n0, other.n0), max(self.n1, other.n1), max(self.n2, other.n2)


class Converted(Spelled):
    def to_dict(self) -> dict[str, Any]:
        return {"id": self.replica.hex, "counts": self.counts}

    @classmethod
    def from_dict(cls, data: dict[str, Any]) -> Any:
        value = cls(uuid.UUID(data["id"]))
        value.counts = data["counts"]
        return value


class Configured(Renamed):
    def __init__(self, replica: Any) -> None:
        super().__init__({"step": 1, "cluster": [{"id": replica}]})

    def me(self) -> Any:
        return self.replica["cluster"][0]["id"]


class AllInOne(dict[str, Any], CRDTValue):
    def __init__(self, replica: str) -> None:
        super().__init__(id=replica, counts={})

    def increment(self) -> None:
        self["counts"][self["id"]] = self["counts"].get(self["id"], 0) + 1

    def total(self) -> int:
        return int(sum(self["counts"].values()))

    def merge(self, other: Any) -> None:
        for who, count in other["counts"].items():
            self["counts"][who] = max(count, self["counts"].get(who, 0))


class Dated(Renamed):
    updated = 0

    def increment(self) -> None:
        super().increment()
        self.updated = time.monotonic_ns()

    def merge(self, other: Any) -> None:
        super().merge(other)
        self.updated = max(self.updated, other.updated)


class Vector(Renamed):
    def __init__(self, replica: int) -> None:
        self.replica, self.counts = replica, [0, 0, 0]

    def increment(self) -> None:
        self.counts[self.replica] += 1

    def total(self) -> int:
        return int(sum(self.counts))

    def merge(self, other: Any) -> None:
        self.counts = list(map(max, self.counts, other.counts))


@dataclasses.dataclass(slots=True)
class Tagged(CRDTValue):
    site: str
    tags: set[str] = dataclasses.field(default_factory=set)

    def increment(self) -> None:
        self.tags.add(f"{self.site}:{len(self.tags)}")

    def total(self) -> int:
        return len(self.tags)

    def merge(self, other: Any) -> None:
        self.tags |= other.tags


class Pages(CRDTValue):
    """A map whose merge() takes over the other side's counters, with their IDs."""

    nested_types = (Visits, Renamed)

    def __init__(self, replica: str, renamed: bool) -> None:
        self.replica, self.renamed = replica, renamed
        self.pages: dict[str, Visits] = {}

    def increment(self) -> None:
        self.pages.setdefault("home", (Renamed if self.renamed else Visits)(self.replica)).increment()

    def total(self) -> int:
        return sum(page.total() for page in self.pages.values())

    def merge(self, other: Any) -> None:
        for name, page in other.pages.items():
            self.pages.setdefault(name, page).merge(page)


STYLES: dict[str, Callable[[int], Any]] = {
    "node_id": lambda n: Visits(f"n{n}"),
    "the same node_id": lambda _: Visits("same"),
    "the same node_id, above pairs": lambda _: Paired("same"),
    "a random node_id": lambda _: Visits(os.urandom(4).hex()),
    "a default node_id": lambda _: WithDefault(),
    "a timed tag": lambda n: TimedLog(f"n{n}"),
    "a tag with a local sequence number": lambda n: Log(f"n{n}"),
    "a sequence number in a dict": lambda n: LogWithDict(f"n{n}"),
    "an own count": lambda n: OwnCount(f"n{n}"),
    "another name, and the same ID": lambda _: Renamed("same"),
    "fixed members, and the same ID": lambda _: Columns("n1"),
    "the last index at all sites": lambda _: Vector(2),
    "a number": Visits,
    "a count from the start": lambda n: Seeded(f"n{n}"),
    "fixed members": lambda n: FixedMembers(f"n{n}"),
    "a merge that returns a value": lambda n: Functional(f"n{n}"),
    "an ID that is not stored": lambda n: NotStored(f"n{n}"),
    "another name": lambda n: Renamed(f"n{n}"),
    "another name, and a random ID": lambda _: Renamed(os.urandom(4).hex()),
    "another name, and a time": lambda n: Dated(f"n{n}"),
    "another name, not stored": lambda n: RenamedNotStored(f"n{n}"),
    "a number that is not stored": RenamedNotStored,
    "a tuple": lambda n: Renamed(("dc", f"n{n}")),
    "a tuple as node_id": lambda n: Visits(("dc", n)),
    "bytes": lambda n: Renamed(b"n%d" % n),
    "a number as text": Spelled,
    "the beginning, in lower case": lambda n: Shortened(f"N{n}.example"),
    "a part of the key": lambda n: Prefixed(f"n{n}"),
    "an attribute for each member": lambda n: Columns(f"n{n}"),
    "a UUID": lambda n: Converted(uuid.UUID(int=1000 * n)),
    "in a dict": lambda n: Configured(f"n{n}"),
    "in one dict with the counts": lambda n: AllInOne(f"n{n}"),
    "an index": Vector,
    "tags": lambda n: Tagged(f"n{n}"),
    "nested": lambda n: Pages(f"n{n}", renamed=False),
    "nested, with another name": lambda n: Pages(f"n{n}", renamed=True),
}


class Log(CRDTValue):
    """Tags with a local sequence number, as a textbook OR-Set does."""

    def __init__(self, node_id: str = "x") -> None:
        self.node_id = node_id
        self.seq: Any = 0
        self.tags: dict[Any, Any] = {}

    def next(self) -> Any:
        self.seq += 1
        return self.seq

    def increment(self) -> None:
        self.tags[self.node_id, self.next()] = True

    def total(self) -> int:
        return len(self.tags)

    def merge(self, other: Any) -> Any:
        for tag, item in other.tags.items():
            self.tags[tag] = max(item, self.tags.get(tag, item))


class TimedLog(Log):
    def increment(self) -> None:
        self.tags[f"{self.node_id}:{self.next()}"] = time.monotonic_ns()


class LogWithDict(Log):
    def __init__(self, node_id: str = "x") -> None:
        super().__init__(node_id)
        self.seq = {}

    def next(self) -> Any:
        self.seq["last"] = self.seq.get("last", 0) + 1
        return self.seq["last"]


class OwnCount(Log):
    def increment(self) -> None:
        self.tags[self.node_id] = self.next()

    def total(self) -> int:
        return int(sum(self.tags.values()))


class WritersLog(Log):
    def increment(self) -> None:
        self.tags[writer_id(), self.next()] = True


class ResetByMerge(WritersLog):
    def merge(self, other: Any) -> None:
        super().merge(other)
        self.seq = 0


class ResetByEncoding(WritersLog):
    def to_dict(self) -> dict[str, Any]:
        return {"tags": self.tags}


class Document(CRDTValue):
    """Has data that labels its changes, and that a merge of equal versions leaves alone, but no replica ID."""

    def __init__(self) -> None:
        self.version, self.body = 0, {"owner": "ann"}
        self.authors: dict[int, tuple[str, str]] = {}

    def edit(self) -> None:
        self.version += 1
        self.body[f"editor {self.version}"] = self.body["owner"]
        self.authors[self.version] = self.authors.get(1, ("ann", "eu"))

    def merge(self, other: Any) -> None:
        self.authors = other.authors | self.authors
        if other.version > self.version:
            self.version, self.body = other.version, other.body


class Room(CRDTValue):
    """Has settings that merge() ignores and that label its state, but no replica ID."""

    def __init__(self, name: str = "", step: int = 0) -> None:
        self.name, self.step = name, step
        self.words: set[str] = set()
        self.counts: dict[tuple[str, str], int] = {}

    def greet(self) -> None:
        self.words.add(f"welcome to {self.name}")

    def count(self) -> None:
        self.counts[self.name, writer_id()] = self.counts.get((self.name, writer_id()), 0) + self.step

    def merge(self, other: Any) -> None:
        self.words |= other.words
        Visits.merge(self, other)  # type: ignore[arg-type]


class OwnApart(Visits):
    """Keeps its own count apart from those of the others."""

    def __init__(self, node_id: str) -> None:
        super().__init__(node_id)
        self.mine = 0

    def increment(self) -> None:
        self.mine += 1

    def merge(self, other: Any) -> None:
        super().merge(types.SimpleNamespace(counts=other.counts | {other.node_id: other.mine}))
        self.mine = max(self.mine, self.counts.pop(self.node_id, 0))


class Best(Visits):
    """Keeps a maximum under a setting."""

    def __init__(self) -> None:
        self.room, self.counts = "hall", {}

    def put(self, number: int) -> None:
        self.counts[self.room] = max(number, self.counts.get(self.room, 0))


class Stamped(CRDTValue):
    def __init__(self) -> None:
        self.me, self.number, self.stamp = "a", 0, (0, "")

    def put(self, number: int) -> None:
        self.number, self.stamp = number, (time.monotonic_ns(), self.me)

    def total(self) -> int:
        return self.number

    def merge(self, other: Any) -> Any:
        return other if other.stamp > self.stamp else self


def increment(value: Any, *_: object) -> None:
    value.increment()


class WritersVisits(Visits):
    """Visits after the step that the error asks for. It reads the same stored states."""

    crdt_name = "Visits"

    def me(self) -> Any:
        return writer_id()


class Basket(ORSet):
    def __init__(self) -> None:
        super().__init__()
        self.label = ""


class Cached(Visits):
    def __init__(self) -> None:
        self.counts, self.cache = {}, 0

    def me(self) -> Any:
        return writer_id()

    def increment(self) -> None:
        self.cache = self.cache or self.total()
        if self.cache < 3:
            super().increment()
            self.cache += 1

    def merge(self, other: Any) -> None:
        super().merge(other)
        self.cache = 0


class Laws(unittest.TestCase):
    def check(self, make: Callable[[int], Any]) -> None:
        sites = map(make, itertools.cycle((0, 1, 2)))
        check_laws(type(make(0)), increment, initial=sites.__next__, observe=lambda value: value.total(), rounds=2)

    def test_each_style_of_a_shared_id_is_found(self) -> None:
        for style, make in STYLES.items():
            with self.subTest(style), self.assertRaisesRegex(LawError, r"counts under [A-Z].*writer_id\(\)"):
                self.check(make)

    def test_a_hidden_id_is_found(self) -> None:
        class Hidden(RenamedNotStored):
            def __init__(self, replica: Any) -> None:
                super().__init__(types.SimpleNamespace(name=replica))

            def me(self) -> Any:
                return self.replica.name

        with self.assertRaisesRegex(LawError, "an ID that Hidden gets from initial.*writer_id"):
            self.check(lambda n: Hidden(f"n{n}"))

    def test_an_own_count_that_is_kept_apart_is_found(self) -> None:
        with self.assertRaises(LawError):
            self.check(lambda n: OwnApart(f"n{n}"))

    def test_data_and_settings_are_no_ids(self) -> None:
        changes: list[tuple[Any, Callable[..., object]]] = [
            (Room, lambda room, rng: rng.choice([room.greet, room.count])()),
            (Document, lambda document, _: document.edit()),
            (Best, lambda best, rng: best.put(rng.randrange(100))),
            (Best, lambda best, _: best.put(time.monotonic_ns())),
            (Stamped, lambda stamped, rng: stamped.put(rng.randrange(100))),
        ]
        for cls, change in changes:
            with self.subTest(cls):
                check_laws(cls, change, initial=(lambda: Room("hall", 2)) if cls is Room else None, rounds=4)
        check_laws(WritersVisits, increment, initial=lambda: WritersVisits(os.urandom(4).hex()), rounds=4)

    def test_a_part_that_merge_forgets_is_compared(self) -> None:
        with self.assertRaisesRegex(LawError, "not commutative|undoes the change"):
            check_laws(WritersLog, increment, rounds=2)

    def test_local_state_that_is_kept_or_needless_passes(self) -> None:
        check_laws(Cached, increment, observe=Cached.total, rounds=5)
        check_laws(WritersLog, increment, observe=WritersLog.total, rounds=5)

    def test_a_sequence_number_that_is_reset_is_found(self) -> None:
        for cls in ResetByMerge, ResetByEncoding:
            with self.subTest(cls), self.assertRaisesRegex(LawError, r"\.seq is changed, but merge"):
                check_laws(cls, increment, observe=cls.total, rounds=2)


class TwoSites(unittest.TestCase):
    one: Any
    two: Any

    @classmethod
    def setUpClass(cls) -> None:
        folder, ports = cls.enterClassContext(tempfile.TemporaryDirectory()), {1: free_port(), 2: free_port()}

        def start(n: int) -> SyncHyperKVServer:
            config = HyperKVConfig(port=0, data_dir=f"{folder}/{n}", worker_threads=1)
            config.settings = {"site_id": n, "site_port": ports[n], "site_peers": f"{3 - n}=127.0.0.1:{ports[3 - n]}"}
            return cls.enterClassContext(SyncHyperKVServer(config))

        cls.one, cls.two = start(1), start(2)

    def converge(self, *keys: str) -> None:
        eventually(lambda: all(self.one.client.hgetall(key) == self.two.client.hgetall(key) for key in keys))

    @contextlib.contextmanager
    def apart(self, *keys: str) -> Iterator[None]:
        self.converge(*keys)
        with contextlib.ExitStack() as paused:
            for site, peer in (self.one, 2), (self.two, 1):
                site.client.execute_command("CRDT.PAUSE", peer)
                paused.callback(site.client.execute_command, "CRDT.RESUME", peer)
            yield
        self.converge(*keys)

    def test_a_change_runs_once_and_is_stored_as_computed(self) -> None:
        runs = []

        def change(visits: Visits) -> None:
            runs.append(visits.node_id)
            visits.increment()

        for node_id in "web-1", "web-1", "ignored":
            self.one.crdt_update("once", Visits, change, initial=functools.partial(Visits, node_id))
        self.converge("once")
        self.assertEqual((runs, self.two.crdt_get("once", Visits).counts), (["web-1"] * 3, {"web-1": 3}))

    def test_a_count_under_the_node_id_of_another_site_raises(self) -> None:
        for style in "node_id", "a number", "a tuple as node_id", "the same node_id, above pairs", "an own count", "nested":
            make, cls = STYLES[style], type(STYLES[style](1))
            self.one.crdt_update(style, cls, increment, initial=functools.partial(make, 1))
            self.converge(style)
            fields = self.two.client.hgetall(style)
            with self.subTest(style):
                with self.assertRaisesRegex(CRDTError, TAKEN):
                    self.two.crdt_update(style, cls, increment, initial=functools.partial(make, 2))
                increment(read := self.two.crdt_get(style, cls))
                with self.assertRaisesRegex(CRDTError, TAKEN):
                    self.two.crdt_merge(style, read)
                self.assertEqual(self.two.client.hgetall(style), fields)
                self.assertEqual(self.one.crdt_update(style, cls, increment).total(), 2)

    def test_sites_that_have_created_the_key_keep_their_node_ids(self) -> None:
        for _ in range(2):
            with self.apart("own"):
                self.one.crdt_update("own", Visits, increment, initial=lambda: Visits("n1"))
                self.two.crdt_update("own", Visits, increment, initial=lambda: Visits("n12"))
        self.assertEqual(self.one.crdt_get("own", Visits).counts, {"n1": 2, "n12": 2})
        with self.apart("same"):
            for site in self.one, self.two:
                site.crdt_update("same", WithDefault, increment)
        for site in self.one, self.two:
            self.assertRaisesRegex(CRDTError, TAKEN, site.crdt_update, "same", WithDefault, increment)

    def test_writers_that_bring_their_own_ids(self) -> None:
        class Hosted(NotStored):
            @classmethod
            def from_dict(cls, data: dict[str, Any]) -> Any:
                value = super().from_dict(data)
                value.node_id = host
                return value

        def count_as_host(visits: Visits) -> None:
            visits.node_id = host
            visits.increment()

        keys, host = ("hosted", "assigned", "read", "replica"), "none"
        replicas = {"n1": Visits("n1"), "n2": Visits("n2")}
        for site, host in [(self.one, "n1"), (self.two, "n2")] * 2:
            self.converge(*keys)
            site.crdt_update("hosted", Hosted, increment, initial=functools.partial(Hosted, host))
            site.crdt_update("assigned", Visits, count_as_host, initial=functools.partial(Visits, host))
            count_as_host(read := site.crdt_get("read", Visits) or Visits(host))
            site.crdt_merge("read", read)
            replicas[host].increment()
            replicas[host] = site.crdt_merge("replica", replicas[host])
        for key in keys:
            self.assertEqual(self.two.crdt_get(key, Hosted if key == "hosted" else Visits).counts, {"n1": 2, "n2": 2}, key)

    def test_a_node_id_may_label_data_and_the_counts_of_writers(self) -> None:
        class Labelled(Paired):
            def increment(self) -> None:
                self.counts.setdefault(self.node_id, {})[writer_id()] = 1

            def merge(self, other: Any) -> None:
                for label, counts in other.counts.items():
                    self.counts.setdefault(label, {}).update(counts)

        self.one.set("labelled", Labelled("web-1"))
        for site in self.one, self.two:
            self.converge("labelled")
            stored = site.crdt_update("labelled", Labelled, increment)
        self.assertEqual(len(stored.counts["web-1"]), 2)

    def test_each_site_keeps_its_local_state(self) -> None:
        for _ in range(3):
            with self.apart("log"):
                for site, times in (self.one, 1), (self.two, 3):
                    for _ in range(times):
                        site.crdt_update("log", WritersLog, increment)
        self.assertEqual(self.one.crdt_get("log", WritersLog).total(), 12)

    def test_an_attribute_that_is_not_merged_is_reported(self) -> None:
        self.one.set("basket", Basket())
        self.converge("basket")
        with warned(self, "Basket.label reaches no other copy"):
            self.two.crdt_update("basket", Basket, lambda basket: setattr(basket, "label", "mine"))

    def test_states_that_release_0_6_0_has_stored(self) -> None:
        """Each key had one change at site 1, and then two more at each site while the sites were apart."""
        stored = json.loads(pathlib.Path(__file__).with_name("stored_by_0.6.0.json").read_text())
        for key, fields in stored.items():
            self.one.client.hset(f"old {key}", mapping=fields)
        self.converge(*(f"old {key}" for key in stored))
        for style in stored.keys() & STYLES.keys():
            self.assertEqual(self.two.crdt_get(f"old {style}", type(STYLES[style](1))).total(), 5, style)
        self.assertEqual(self.two.crdt_update("old counter", PNCounter, PNCounter.increment).value(), 6)
        basket = self.two.crdt_update("old basket", Basket, lambda basket: basket.add(5))
        self.assertEqual((basket.value(), basket.label), (set(range(6)), "tea"))
        for site in self.one, self.two:
            self.assertRaisesRegex(CRDTError, TAKEN, site.crdt_update, "old node_id", Visits, increment)
        with self.apart("old node_id"):
            for site in self.one, self.two:
                site.crdt_update("old node_id", WritersVisits, increment)
        self.assertEqual(self.one.crdt_get("old node_id", WritersVisits).total(), 7)


class OneServer(unittest.TestCase):
    def setUp(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.server: Any = self.enterContext(SyncHyperKVServer(HyperKVConfig(port=0, data_dir=folder, worker_threads=1)))

    def test_each_style_counts_under_the_stored_id(self) -> None:
        for style, make in STYLES.items():
            for n in 1, 2, 1:
                stored = self.server.crdt_update(style, type(make(n)), increment, initial=functools.partial(make, n))
            increment(read := self.server.crdt_get(style, type(stored)))
            self.server.crdt_merge(style, read)
            self.assertEqual(self.server.crdt_update(style, type(stored), increment).total(), 5, style)
        self.assertEqual(self.server.crdt_get("node_id", Visits).counts, {"n1": 5})

    def test_readers_that_count_and_merge_back(self) -> None:
        self.server.set("k", Visits("a"))
        first, second = (self.server.crdt_get("k", Visits) for _ in range(2))
        for total in 1, 2:
            first.increment()
            self.assertEqual(self.server.crdt_merge("k", first).counts, {"a": total})
        self.server.crdt_merge("k", second)  # which has counted nothing
        second.increment()
        self.assertRaises(ContentionError, self.server.crdt_merge, "k", second)

    def test_a_replica_keeps_its_node_id_and_its_sequence_number(self) -> None:
        replicas = {"ann": Log("ann"), "bob": Log("bob")}
        for name in [*replicas] * 3:
            replicas[name].increment()
            replicas[name] = self.server.crdt_merge("k", replicas[name])
        self.assertEqual(self.server.crdt_get("k", Log).tags.keys(), set(itertools.product(replicas, (1, 2, 3))))


if __name__ == "__main__":
    unittest.main()
