"""No count is lost silently because writers share a replica ID: each style of a textbook counter, at two sites and at one."""

import contextlib
import dataclasses
import functools
import itertools
import os
import re
import shutil
import tempfile
import time
import types
import unittest
import uuid
from collections.abc import Callable
from typing import Any

from kvstore import HyperKVConfig, SyncHyperKVServer
from kvstore._process import free_port
from kvstore.crdt import ContentionError, CRDTValue, LawError, check_laws, writer_id

from kit import eventually  # isort: skip
from warned import warned  # isort: skip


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


# The styles in which the caller must give each site an ID.
CALLERS = [
    "a number", "a count from the start", "another name", "an index", "tags", "another name, not stored",
    "a number that is not stored", "a tuple", "bytes", "a UUID", "in a dict", "in one dict with the counts",
]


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


class Logs(CRDTValue):
    nested_types = (Log,)

    def __init__(self) -> None:
        self.logs: dict[str, Log] = {}

    def increment(self) -> None:
        self.logs.setdefault("a", Log()).increment()

    def total(self) -> int:
        return sum(log.total() for log in self.logs.values())

    def merge(self, other: Any) -> None:
        for name, log in other.logs.items():
            self.logs.setdefault(name, Log()).merge(log)


class ResetByMerge(Log):
    def merge(self, other: Any) -> None:
        super().merge(other)
        self.seq = 0


class ResetByEncoding(Log):
    def to_dict(self) -> dict[str, Any]:
        return {"tags": self.tags}


class Noted(Visits):
    """Has local state on which nothing depends, and state whose first write wins."""

    def __init__(self) -> None:
        super().__init__("x")
        self.calls = 0
        self.first: int | None = None

    def increment(self) -> None:
        super().increment()
        self.calls += 1
        self.first = self.total()

    def merge(self, other: Any) -> None:
        super().merge(other)
        self.first = self.first or other.first


SEQUENCED: list[Any] = [Log, TimedLog, LogWithDict, OwnCount, Logs]
RESET: list[Any] = [ResetByMerge, ResetByEncoding]
NOT_STORED, SHARED = r"\.seq is not stored", "numbers change under.*writer_id"
LEFT_OUT = r"\.seq.* is changed, but merge"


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


class Peaks(Visits):
    """Its node_id is data."""

    def __init__(self, node_id: str = "") -> None:
        super().__init__(node_id)

    def put(self, number: int) -> None:
        self.counts[self.me()] = max(number, self.counts.get(self.me(), 0))


def new_peaks(node_id: Callable[[int], str], site: int) -> Peaks:
    return Peaks(node_id(site))


class Best(Peaks):
    def __init__(self) -> None:
        self.room, self.counts = "hall", {}

    def me(self) -> Any:
        return self.room


class Stamped(CRDTValue):
    def __init__(self) -> None:
        self.me, self.number, self.stamp = "a", 0, (0, "")

    def put(self, number: int) -> None:
        self.number, self.stamp = number, (time.monotonic_ns(), self.me)

    def total(self) -> int:
        return self.number

    def merge(self, other: Any) -> Any:
        return other if other.stamp > self.stamp else self


class Cart(CRDTValue):
    def __init__(self) -> None:
        self.client, self.touched = "ann", 0
        self.items: set[tuple[str, str]] = set()

    def put(self, number: int) -> None:
        self.items.add((self.client, "x" * number))
        self.touched = time.time_ns()

    def total(self) -> int:
        return len(self.items)

    def merge(self, other: Any) -> None:
        self.items |= other.items


def merge_back_concurrently(cls: Any, one: Any, two: Any, converge: Callable[[str], object]) -> int:
    """Puts 1, and then 2 and 3 through two readers."""
    key, first = f"readers of {cls.__name__}", cls()
    first.put(1)
    one.crdt_merge(key, first)
    converge(key)
    readers = [(server, server.crdt_get(key, cls)) for server in (one, two)]
    for number, (server, read) in enumerate(readers, 2):
        read.put(number)
        server.crdt_merge(key, read)
    converge(key)
    return int(one.crdt_get(key, cls).total())


def increment(value: Any, *_: object) -> None:
    value.increment()


class Machine(Visits):
    """Its node_id is data."""

    def __init__(self, node_id: str) -> None:
        super().__init__(node_id)
        self.notes: set[Any] = set()

    def merge(self, other: Any) -> None:
        super().merge(other)
        self.notes |= other.notes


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
    def check(self, make: Callable[[int], Any], numbers: tuple[int, ...] = (0, 1, 2)) -> None:
        def total(value: Any) -> int:
            return int(value.total())

        sites = itertools.cycle(numbers)
        check_laws(type(make(0)), increment, initial=lambda: make(next(sites)), observe=total, rounds=2)

    def test_each_style_passes(self) -> None:
        for style, make in STYLES.items():
            with self.subTest(style):
                self.check(make)

    def test_each_style_passes_without_observe(self) -> None:
        for style, make in STYLES.items():
            sites = map(make, itertools.cycle((0, 1, 2)))
            if style == "fixed members":
                continue  # its merge() adds zeros, so its states differ
            with self.subTest(style):
                check_laws(type(make(0)), increment, initial=sites.__next__, rounds=2)

    def test_a_part_that_merge_forgets_is_compared(self) -> None:
        class Forgetful(Renamed):
            def __init__(self) -> None:
                super().__init__(os.urandom(4).hex())
                self.last = {"by": ""}

            def increment(self) -> None:
                super().increment()
                self.last["by"] = writer_id()

        with self.assertLogs("kvstore"), self.assertRaisesRegex(LawError, "not commutative|undoes the change"):
            check_laws(Forgetful, increment, rounds=2)

    def test_a_hidden_id_is_found(self) -> None:
        class Hidden(RenamedNotStored):
            def __init__(self, replica: Any) -> None:
                super().__init__(types.SimpleNamespace(name=replica))

            def me(self) -> Any:
                return self.replica.name

        with self.assertRaisesRegex(LawError, "cannot find.*writer_id"):
            self.check(lambda n: Hidden(f"n{n}"))

    def test_one_id_for_all_sites_is_found(self) -> None:
        for style in CALLERS:
            with self.subTest(style), self.assertRaisesRegex(LawError, "at more than one site"):
                self.check(STYLES[style], (1, 1, 1))

    def test_a_cache_is_no_sequence_number(self) -> None:
        check_laws(Cached, increment, observe=Cached.total, rounds=5)

    def test_an_own_count_that_is_kept_apart_is_found(self) -> None:
        with self.assertRaises(LawError):
            self.check(lambda n: OwnApart(f"n{n}"))

    def test_a_local_sequence_number_is_found(self) -> None:
        for cls in SEQUENCED + RESET:
            with self.subTest(cls), self.assertRaisesRegex(LawError, LEFT_OUT):
                check_laws(cls, increment, observe=cls.total, rounds=2)


class TwoSites(unittest.TestCase):
    sites: dict[int, SyncHyperKVServer]

    @classmethod
    def setUpClass(cls) -> None:
        folder, ports = cls.enterClassContext(tempfile.TemporaryDirectory()), {1: free_port(), 2: free_port()}
        cls.sites = {}
        for n in ports:
            peer = f"{3 - n}=127.0.0.1:{ports[3 - n]}"
            config = HyperKVConfig(port=0, data_dir=f"{folder}/{n}", worker_threads=1)
            config.settings = {"site_id": n, "site_port": ports[n], "site_peers": peer}
            cls.sites[n] = cls.enterClassContext(SyncHyperKVServer(config))

    def converge(self, *keys: str) -> None:
        eventually(lambda: all(self.sites[1].client.hgetall(key) == self.sites[2].client.hgetall(key) for key in keys))

    def count(self, site: int, style: str, times: int) -> None:
        make = STYLES[style]
        for _ in range(times):
            self.sites[site].crdt_update(style, type(make(site)), increment, initial=lambda: make(site))

    def test_concurrent_counts_add_up(self) -> None:
        for style in STYLES:
            self.count(1, style, 1)
        self.converge(*STYLES)
        for _ in range(2):  # the second time, both sites have a field
            with contextlib.ExitStack() as paused:
                for n, site in self.sites.items():
                    site.client.execute_command("CRDT.PAUSE", 3 - n)
                    paused.callback(site.client.execute_command, "CRDT.RESUME", 3 - n)
                for n, style in itertools.product(self.sites, STYLES):
                    self.count(n, style, 5)
            self.converge(*STYLES)
        for site in self.sites.values():
            totals = {style: site.crdt_get(style, type(make(1))) for style, make in STYLES.items()}
            self.assertEqual({style: value and value.total() for style, value in totals.items()}, dict.fromkeys(STYLES, 21))

    def test_the_id_of_another_site_is_reported(self) -> None:
        one, two = self.sites.values()
        one.crdt_update("taken", Renamed, increment, initial=lambda: Renamed("a"))
        one.crdt_update("taken", Renamed, increment)
        self.converge("taken")
        for initial in None, lambda: Renamed("a"):
            with warned(self, SHARED):
                two.crdt_update("taken", Renamed, increment, initial=initial)
        read = two.crdt_get("taken", Renamed)
        assert read is not None
        two.crdt_merge("other key", read)
        read.increment()
        with warned(self, SHARED):
            two.crdt_merge("taken", read)
        read = two.crdt_get("taken", Renamed)
        assert read is not None
        read.replica = "b"
        read.increment()
        self.assertEqual(two.crdt_merge("taken", read).counts, {"a": 5, "b": 1})

    def test_one_id_for_both_sites_is_reported(self) -> None:
        for style in CALLERS:
            make, key = functools.partial(STYLES[style], 1), f"one ID: {style}"
            self.sites[1].crdt_update(key, type(make()), increment, initial=make)
            self.converge(key)
            with self.subTest(style), warned(self, SHARED):
                self.sites[2].crdt_update(key, type(make()), increment, initial=make)

    def test_an_id_that_from_dict_takes_from_the_process(self) -> None:
        class Hosted(RenamedNotStored):
            @classmethod
            def from_dict(cls, data: dict[str, Any]) -> Any:
                value = super().from_dict(data)
                value.replica = host
                return value

        host = "none"
        self.sites[1].set("hosted", Hosted(host))
        for n in 1, 2, 1, 2:
            self.converge("hosted")
            host = f"host{n}"
            value = self.sites[n].crdt_update("hosted", Hosted, increment)
        self.assertEqual(value.counts, {"host1": 2, "host2": 2})

    def test_data_in_containers_is_no_id(self) -> None:
        for n in 1, 2, 1, 2:
            self.sites[n].crdt_update("document", Document, Document.edit)
            read = self.sites[n].crdt_get("document", Document)
            assert read is not None
            read.edit()
            last = self.sites[n].crdt_merge("document", read)
            self.converge("document")
        self.assertEqual((last.version, set(last.body.values())), (8, {"ann"}))

    def test_a_node_id_that_is_data_is_kept(self) -> None:
        self.sites[1].set("set first", Peaks("sensor"))
        for key, initial in ("named", lambda: Peaks("sensor")), ("set first", None):
            for n, site in self.sites.items():
                self.converge(key)
                peaks = site.crdt_update(key, Peaks, functools.partial(Peaks.put, number=n), initial=initial)
            self.assertEqual(peaks.counts, {"sensor": 2})

    def test_a_change_that_reads_node_id_runs_once_as_written(self) -> None:
        notes: dict[str, Callable[[str, int], object]] = {
            "a look-up": lambda name, n: (n, {"web-1": "sda"}.get(name)),
            "a sentence": lambda name, n: (n, f"{name} has started"),
            "a time": lambda name, n: (10**12 + n, name),
            "a path": lambda name, n: f"/srv/{name}/{'x' * n}",
        }
        for (kind, note), given in itertools.product(notes.items(), ("web-1", "unknown")):
            runs = itertools.count()

            def change(machine: Machine, note: Any = note, runs: Any = runs) -> None:
                machine.notes.add(note(machine.node_id, next(runs)))

            self.sites[1].set(key := f"{kind} {given}", Machine("web-1"))
            for n in 1, 2, 1, 2:
                self.converge(key)
                stored = self.sites[n].crdt_update(key, Machine, change, initial=functools.partial(Machine, given))
            self.assertEqual((stored.notes, next(runs)), ({note("web-1", n) for n in range(4)}, 4), key)

    def test_first_counts_under_one_node_id_add_up(self) -> None:
        class Numbered(Machine):
            def increment(self) -> None:
                super().increment()
                self.notes.add(f"visit {self.counts[self.node_id]}")

        classes: dict[str, Any] = {f"first {cls.__name__}": cls for cls in (Visits, Paired, NotStored, Functional, Numbered)}
        with contextlib.ExitStack() as paused:
            for n, site in self.sites.items():
                site.client.execute_command("CRDT.PAUSE", 3 - n)
                paused.callback(site.client.execute_command, "CRDT.RESUME", 3 - n)
            for site, (key, cls), _ in itertools.product(self.sites.values(), classes.items(), range(3)):
                site.crdt_update(key, cls, increment, initial=functools.partial(cls, "same"))
        self.converge(*classes)
        reader: Any = self.sites[1]
        self.assertEqual({key: reader.crdt_get(key, cls).total() for key, cls in classes.items()}, dict.fromkeys(classes, 6))

    def test_a_sum_of_varying_amounts_is_a_count_and_a_time_is_not(self) -> None:
        def add(value: Peaks) -> None:
            value.put(value.counts.get(value.node_id, 0) + time.monotonic_ns())

        def note(value: Peaks) -> None:
            value.put(time.monotonic_ns())

        for change in add, note:
            stored = self.sites[1].crdt_update(change.__name__, Peaks, change, initial=lambda: Peaks("n1"))
            self.assertEqual("n1" in stored.counts, change is note)

    def test_a_restored_site_may_keep_its_node_id(self) -> None:
        one, two = self.sites.values()
        folder, backup = str(one.config.data_dir), self.enterContext(tempfile.TemporaryDirectory())
        count: Any = functools.partial(one.crdt_update, "restored", Visits, increment, initial=lambda: Visits("n1"))
        count()
        one.stop()
        shutil.copytree(folder, backup, dirs_exist_ok=True)
        one.start()

        def is_confirmed() -> bool:
            one.client.set("{restored}probe", 1)
            return "text written by 1.0@" in str(one.client.execute_command("CRDT.DEBUG", "{restored}probe"))

        # Until its peer confirms it, a site writes under a random ID, which one restore in 63 draws again: see site-rejoin.md.
        eventually(is_confirmed)
        count()
        self.converge("restored")
        one.stop()
        two.stop()
        shutil.rmtree(folder)
        shutil.copytree(backup, folder)
        one.start()
        count()
        two.start()
        self.converge("restored")
        self.assertEqual(count().total(), 4)

    def test_the_writer_id_never_gets_into_other_data(self) -> None:
        notes: dict[str, Any] = {"sentence": "{} has started".format, "look-up": {"web-1": "sda"}.get}
        for key, note in notes.items():
            def change(machine: Machine, note: Any = note) -> None:
                machine.increment()
                machine.notes.add(note(machine.node_id))

            for site in self.sites.values():
                self.converge(key)
                stored = site.crdt_update(key, Machine, change, initial=lambda: Machine("web-1"))
            self.assertEqual((stored.notes, stored.total()), ({note("web-1")}, 2))

    def test_initial_may_refuse_a_missing_key(self) -> None:
        def refuse() -> Machine:
            raise KeyError("no such machine")

        self.sites[1].set("known", Machine("web-1"))
        self.assertEqual(self.sites[1].crdt_update("known", Machine, increment, initial=refuse).total(), 1)
        self.assertRaises(KeyError, self.sites[1].crdt_update, "unknown", Machine, increment, initial=refuse)

    def test_a_cache_may_be_dropped(self) -> None:
        self.assertEqual([self.sites[1].crdt_update("seats", Cached, increment).total() for _ in range(4)], [1, 2, 3, 3])

    def test_a_gauge_has_one_entry_for_each_site(self) -> None:
        for key, node_id in ("named gauge", lambda n: f"n{n}"), ("random gauge", lambda _: os.urandom(4).hex()):
            for number, n in enumerate((1, 2, 1, 2), 1):
                self.converge(key)
                put = functools.partial(Peaks.put, number=number)
                gauge = self.sites[n].crdt_update(key, Peaks, put, initial=functools.partial(new_peaks, node_id, n))
            self.assertEqual(sorted(gauge.counts.values()), [3, 4])

    def test_an_own_count_that_is_kept_apart_is_reported(self) -> None:
        for total in 1, 2:
            self.assertEqual(self.sites[1].crdt_update("apart", OwnApart, increment, initial=lambda: OwnApart("a")).mine, total)
        self.converge("apart")
        with warned(self, "the stored OwnApart.node_id"):
            self.sites[2].crdt_update("apart", OwnApart, increment, initial=lambda: OwnApart("b"))

    def test_readers_that_count_nothing_merge_back(self) -> None:
        with self.assertLogs("kvstore", "WARNING") as logs:
            for cls in Stamped, Cart, Best:
                with self.subTest(cls):
                    self.assertEqual(merge_back_concurrently(cls, self.sites[1], self.sites[2], self.converge), 3)
        self.assertEqual(re.findall(r"(\w+\.\w+)", " ".join(logs.output)), ["Cart.touched", "Best.room"])

    def test_a_sequence_number_goes_on_under_a_new_id(self) -> None:
        site: Any = self.sites[1]
        site.set("new IDs", Log())
        for node_id in "a", "b":
            read = site.crdt_get("new IDs", Log)
            read.node_id = node_id
            for _ in range(2):
                read.increment()
                result = site.crdt_merge("new IDs", read)
        self.assertEqual(result.total(), 4)
        read = site.crdt_get("new IDs", Log)
        read.node_id = "a"
        read.increment()
        with warned(self, NOT_STORED):
            site.crdt_merge("new IDs", read)

    def test_a_local_sequence_number_is_reported(self) -> None:
        site = self.sites[1]
        for cls in SEQUENCED + RESET:
            with self.subTest(cls):
                site.set(key := cls.__name__, cls())
                if cls is Logs:
                    site.crdt_update(key, cls, increment)  # which makes the nested log
                with warned(self, NOT_STORED):
                    site.crdt_update(key, cls, increment)
                if cls in SEQUENCED:
                    increment(read := site.crdt_get(key, cls))
                    with warned(self, NOT_STORED):
                        site.crdt_merge(key, read)  # type: ignore[type-var]

    def test_other_local_state_is_reported(self) -> None:
        with self.assertLogs("kvstore", "WARNING") as logs:
            values = [self.sites[1].crdt_update("noted", Noted, increment) for _ in range(2)]
        self.assertEqual((values[1].total(), values[1].first), (2, 1))
        self.assertRegex(" ".join(logs.output), r"^WARNING:kvstore:a change of Noted.calls is not stored[^:]*: merge it$")

    def test_settings_and_replicated_ids_are_left_alone(self) -> None:
        class Leader(Visits):
            def merge(self, other: Any) -> None:
                self.node_id = max(self.node_id, other.node_id)
                super().merge(other)

        self.sites[1].set("room", Room("hall", 2))
        self.sites[1].set("leader", Leader("a"))
        for site in self.sites.values():
            self.converge("room", "leader")
            site.crdt_update("room", Room, Room.greet)
            room = site.crdt_update("room", Room, Room.count)
            leader = site.crdt_update("leader", Leader, increment)
        self.assertEqual((room.name, room.words, list(room.counts.values())), ("hall", {"welcome to hall"}, [2, 2]))
        self.assertEqual(leader.counts, {"a": 2})


class OneServer(unittest.TestCase):
    def setUp(self) -> None:
        folder = self.enterContext(tempfile.TemporaryDirectory())
        self.server = self.enterContext(SyncHyperKVServer(HyperKVConfig(port=0, data_dir=folder, worker_threads=1)))

    def test_readers_that_count_and_merge_back(self) -> None:
        for cls in Visits, Renamed:
            self.server.set(key := cls.__name__, cls("a"))
            first, second = (self.server.crdt_get(key, cls) for _ in range(2))
            assert first is not None and second is not None
            for total in 1, 2:
                first.increment()
                self.assertEqual(self.server.crdt_merge(key, first).counts, {"a": total})
            self.server.crdt_merge(key, second)  # which has counted nothing
            second.increment()
            with self.assertRaises(ContentionError):
                self.server.crdt_merge(key, second)

    def test_two_readers_with_one_id_of_any_form(self) -> None:
        styles = "another name, not stored", "a tuple", "bytes", "in a dict", "in one dict with the counts"
        for style in *styles, "a number as text", "an index", "a part of the key", "tags":
            self.server.set(style, value := STYLES[style](1))
            first, second = (self.server.crdt_get(style, type(value)) for _ in range(2))
            assert first is not None and second is not None
            first.increment()
            second.increment()
            self.server.crdt_merge(style, first)
            with self.subTest(style), self.assertRaises(ContentionError):
                self.server.crdt_merge(style, second)

    def test_readers_that_count_nothing_merge_back(self) -> None:
        for cls in Stamped, Cart, type("BestOfOne", (Best,), {}):
            with self.subTest(cls):
                self.assertEqual(merge_back_concurrently(cls, self.server, self.server, lambda _: None), 3)

    def test_two_readers_add_members_that_look_like_tags(self) -> None:
        server: Any = self.server
        server.set("k", Tagged("shop.example"))
        for n, read in enumerate([server.crdt_get("k", Tagged) for _ in range(2)]):
            read.tags.add(f"shop.example/item/{n}")
            self.assertEqual(server.crdt_merge("k", read).total(), n + 1)

    def test_two_readers_raise_a_maximum_under_an_id(self) -> None:
        class Load(CRDTValue):
            def __init__(self) -> None:
                self.host, self.counts = "web-1", dict[str, int]()

            def put(self, number: int) -> None:
                self.counts[self.host] = max(number, self.counts.get(self.host, 0))

            total, merge = Visits.total, Visits.merge

        self.assertEqual(merge_back_concurrently(Load, self.server, self.server, lambda _: None), 3)

    def test_two_readers_with_one_lamport_timestamp(self) -> None:
        class Lamport(Stamped):
            def put(self, number: int) -> None:
                self.number, self.stamp = number, (self.stamp[0] + 1, self.me)

        with self.assertRaises(ContentionError):
            merge_back_concurrently(Lamport, self.server, self.server, lambda _: None)

    def test_local_state_is_stored(self) -> None:
        s: Any = self.server
        for cls in SEQUENCED:
            with self.subTest(cls):
                key, mine = cls.__name__, cls()
                for _ in range(2):
                    increment(mine)
                    s.crdt_merge(key, mine)
                for _ in range(2):
                    s.crdt_update(key, cls, increment)
                    increment(read := s.crdt_get(key, cls))
                    s.crdt_merge(key, read)
                s.crdt_merge(key, mine)  # whose sequence number is behind
                self.assertEqual(s.crdt_update(key, cls, increment).total(), 7)
                first, second = (s.crdt_get(key, cls) for _ in range(2))
                increment(second)
                for total in 8, 9:
                    increment(first)
                    self.assertEqual(s.crdt_merge(key, first).total(), total)
                with self.assertRaises(ContentionError):
                    s.crdt_merge(key, second)
        other = Log("other")
        for _ in range(3):
            other.increment()
            other = s.crdt_merge("Log", other)
        self.assertEqual(s.crdt_update("Log", Log, increment).total(), 13)
        self.assertEqual(s.crdt_get("Log", Log).node_id, "x")
        noted = [s.crdt_update("noted", Noted, increment) for _ in range(3)][-1]
        self.assertEqual((noted.calls, noted.first), (3, 1))

    def test_a_tie_is_no_local_state(self) -> None:
        @dataclasses.dataclass
        class Register(CRDTValue):
            text: str
            time: int

            def merge(self, other: Any) -> Any:
                return other if other.time > self.time else self

        self.server.set("k", Register("first", 1))
        self.assertEqual(self.server.crdt_update("k", Register, lambda _: Register("second", 1)).text, "first")

    def test_local_state_that_cannot_be_stored_is_reported(self) -> None:
        for cls in RESET:
            with self.subTest(cls), warned(self, NOT_STORED):
                self.server.crdt_update(cls.__name__, cls, increment)

    def test_each_writer_keeps_its_id(self) -> None:
        self.server.crdt_update("k", Visits, increment, initial=lambda: Visits("ann"))
        self.assertEqual(self.server.crdt_update("k", Visits, increment, initial=lambda: Visits("ann")).counts, {"ann": 2})
        ann = Visits("ann")
        ann.counts["ann"] = 3
        self.server.crdt_update("k", Visits, increment, initial=lambda: Visits("bob"))
        self.assertEqual(self.server.crdt_merge("k", ann).total(), 4)
        cyd = self.server.crdt_merge("k", Visits("cyd"))
        cyd.increment()
        self.assertEqual(self.server.crdt_merge("k", cyd).counts["cyd"], 1)


if __name__ == "__main__":
    unittest.main()
