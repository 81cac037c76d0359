"""What is stored comes back equal, or the write raises or warns: each place in which a CRDTValue can keep its state."""

import array
import asyncio
import collections
import copy
import dataclasses
import functools
import http
import inspect
import os
import pickle
import tempfile
import threading
import time
import types
import unittest
import uuid
from collections.abc import Callable
from typing import Any, Generic, TypeVar

from kvstore import HyperKVConfig, HyperKVServer, SyncHyperKVServer, crdt
from kvstore.crdt import CRDTValue, LWWRegister, ORSet, PNCounter

from warned import warned  # isort: skip

T = TypeVar("T")

SHIPPED: dict[Any, Callable[[Any], object]] = {
    ORSet: lambda value: value.add("x"),
    crdt.LWWElementSet: lambda value: value.add("x"),
    LWWRegister: lambda value: value.set("x"),
    crdt.GCounter: lambda value: value.increment(),
    PNCounter: lambda value: value.increment(),
    crdt.VectorClock: lambda value: value.tick(),
    crdt.HybridLogicalClock: lambda value: value.tick(),
}


class Last(CRDTValue):
    """No lawful merge: it lets a test read what it has written last."""

    def merge(self, other: Any) -> Any:
        return other


class Box(Last):
    def __init__(self, content: Any = None) -> None:
        self.content = content


def derived(*bases: Any, **members: Any) -> Any:
    return types.new_class("Derived", bases, exec_body=lambda namespace: namespace.update(members))


class Blocking(unittest.TestCase):
    kind: Any = SyncHyperKVServer
    server: Any

    @classmethod
    def setUpClass(cls) -> None:
        cls.server = cls.kind(HyperKVConfig(port=0, data_dir=cls.enterClassContext(tempfile.TemporaryDirectory())))
        cls.call("start")
        cls.addClassCleanup(cls.call, "stop")

    @classmethod
    def call(cls, method: str, *arguments: Any) -> Any:
        result = getattr(cls.server, method)(*arguments)
        return asyncio.run(result) if inspect.iscoroutine(result) else result

    def setUp(self) -> None:
        self.call("delete", "k")

    def stored(self, value: CRDTValue) -> Any:
        self.call("delete", "k")
        self.call("set", "k", value)
        return self.call("crdt_get", "k", type(value))

    def require_refused(self, words: str, value: CRDTValue) -> None:
        with self.assertRaisesRegex(TypeError, words):
            self.stored(value)
        self.assertFalse(self.call("exists", "k"))

    def test_subclasses_of_builtin_types(self) -> None:
        pairs = {"b": [1], "a": {2}, 3: None}
        samples: list[Any] = [
            pairs, collections.OrderedDict(pairs), collections.Counter("aab"), collections.UserDict(pairs), {1, "a"},
            frozenset({1}), [2, 1], collections.UserList([1]), collections.deque([1]), (1, [2]), "text", b"\xff",
            bytearray(b"\xff"), 7, 1.5,
        ]
        for sample in samples:
            for bases in (type(sample), Last), (Last, type(sample)):
                with self.subTest(bases):
                    value = derived(*bases)(sample)
                    value.label = "kept"
                    back = self.stored(value)
                    self.assertEqual((back, back.label, type(back)), (sample, "kept", type(value)))
                    self.assertEqual(type(value).from_dict(value.to_dict()), sample)
        self.assertEqual(self.stored(derived(collections.deque, Last)([1, 2], 2)).maxlen, 2)
        self.assertEqual(self.stored(derived(collections.namedtuple("Point", "x y"), Last)(1, 2)).y, 2)
        self.assertEqual(self.stored(derived(types.SimpleNamespace, Last)(x=1)).x, 1)
        self.require_refused("array, which cannot be stored", derived(array.array, Last)("b", [1]))

    def test_content_that_the_constructor_has_made(self) -> None:
        def fill(self: Any) -> None:
            collections.defaultdict.__init__(self, lambda: 5, first=1)

        value = derived(collections.defaultdict, Last, __init__=fill)()
        value.clear()
        self.assertEqual(dict(back := self.stored(value)), {})
        self.assertEqual(back["new"], 5)
        self.require_refused("default_factory", derived(collections.defaultdict, Last)(list))

    def test_changes_of_a_builtin_base(self) -> None:
        mutable, immutable = derived(set, CRDTValue, merge=set.update), derived(frozenset, Last)
        for item in 1, 2:
            self.call("crdt_update", "k", mutable, functools.partial(lambda item, value: value.add(item), item))
        self.assertEqual(self.call("crdt_get", "k", mutable), {1, 2})
        self.call("delete", "k")
        with self.assertRaisesRegex(TypeError, "must return Derived"):
            self.call("crdt_update", "k", immutable, lambda value: value | {1})
        with warned(self, "must return Derived"):
            self.call("crdt_update", "k", derived(Box), lambda _: Box(1))
        self.assertRaisesRegex(crdt.LawError, "must return Derived", crdt.check_laws, derived(Box), lambda *_: Box(1))

    def test_subclasses_of_shipped_types(self) -> None:
        for base, change in SHIPPED.items():
            def no_arguments(self: Any, *, base: Any = base) -> None:
                base.__init__(self)
                self.best, self.lock = {}, threading.Lock()

            def other_arguments(self: Any, *, label: str, base: Any = base) -> None:
                base.__init__(self)

            values = [derived(base)(), derived(base, __slots__=("best",))(), derived(base, __init__=no_arguments)()]
            for value in [*values, derived(base, __init__=other_arguments)(label="")]:
                with self.subTest(base):
                    change(value)
                    value.best = {"ann": 70}
                    back = self.stored(value)
                    self.assertEqual((back.value(), back.best), (value.value(), {"ann": 70}))
                    nested = self.stored(derived(Box, nested_types=(type(value),), crdt_name="Outer")([value])).content[0]
                    self.assertEqual(nested.best, {"ann": 70})
                    self.stored(value)
                    value.best = {"bob": 90}
                    with warned(self, "Derived.best reaches no other copy"):
                        self.call("set", "k", value)
                    updated = self.call("crdt_update", "k", type(value), lambda stored: stored.best.update(bob=90))
                    self.assertEqual(updated.best, {"ann": 70, "bob": 90})
                    value.best = 1j
                    with warned(self, "Derived.best cannot be stored"):
                        self.stored(value)

    def test_a_subclass_without_more_state_keeps_the_encoding(self) -> None:
        def with_helpers(self: Any) -> None:
            ORSet.__init__(self)
            self.lock, self.limit, self.hook = threading.Condition(), 5, print

        self.assertEqual(derived(ORSet, __init__=with_helpers)().serialize(), '{"dots":{},"seen":{}}')
        self.assertEqual(derived(ORSet).deserialize('{"dots":{"x":{"w":1}},"seen":{"w":1}}').value(), {"x"})

    def test_what_each_object_of_a_subclass_makes_anew(self) -> None:
        for make in uuid.uuid4, time.monotonic_ns:
            def born(self: Any, *, make: Any = make) -> None:
                ORSet.__init__(self)
                self.born = make()

            cls = derived(ORSet, __init__=born)
            self.call("delete", "k")
            for item in "ab":
                (value := cls()).add(item)
                self.call("crdt_merge", "k", value)
            self.assertEqual(self.call("crdt_get", "k", cls).value(), {"a", "b"})
        merging = derived(ORSet, __init__=lambda self: born(self, make=uuid.uuid4), merge=lambda self, other: other)
        self.require_refused("UUID", merging())

    def test_a_set_in_a_text_has_no_order(self) -> None:
        joined = derived(
            Box, to_dict=lambda self: {"items": ",".join(map(str, self.content))},
            from_dict=classmethod(lambda cls, data: cls(set(sorted(map(int, data["items"].split(",")))))),
        )
        self.assertEqual(self.stored(joined({8, 0})).content, {0, 8})
        with warned(self, "does not restore"):
            self.stored(joined({"08"}))

    def test_slots_dataclasses_and_descriptors(self) -> None:
        @dataclasses.dataclass(frozen=True, slots=True)
        class Frozen(Last):
            items: dict[str, list[int]] = dataclasses.field(default_factory=dict)

        class Private(Last, Generic[T]):
            __slots__ = ("__secret", "unset")

            @property
            def checked(self) -> Any:
                return self.__secret, vars(self).get("checked")

            @checked.setter
            def checked(self, item: int) -> None:
                self.__secret = vars(self)["checked"] = item

            @functools.cached_property
            def cache(self) -> complex:
                return 1j

        self.assertEqual(self.stored(Frozen({"a": [1]})), Frozen({"a": [1]}))
        private = Private[int]()
        private.checked = 3
        self.assertEqual((private.cache, self.stored(private).checked), (1j, (3, 3)))

    def test_what_would_come_back_as_something_else(self) -> None:
        point = collections.namedtuple("point", "x")
        contents = [
            http.HTTPStatus.OK, derived(dict)(a=1), derived(list)([1]), derived(str)("a"), collections.OrderedDict(),
            point(1), dataclasses.make_dataclass("Plain", [])(), "\ud83d\ude00", {"\ud83d\ude00": 1},
        ]
        for content in contents:
            with self.subTest(type(content)):
                self.require_refused("cannot be stored", Box({"deep": [content]}))
        hiding = derived(Box, value=lambda self: 0)()
        hiding.value = 5
        self.require_refused("Derived.value cannot be stored", hiding)

    def test_cyclic_deep_and_huge_values(self) -> None:
        cyclic: list[Any] = []
        cyclic += cyclic, cyclic
        box = Box()
        box.content = box
        deep: list[Any] = [0, 0]
        for _ in range(2000):
            deep = [[deep[0]], {"a": deep[1]}]
        for number, content in enumerate([cyclic, box, *deep, 10**5000, {10**5000: 1}]):
            with self.subTest(number):
                self.require_refused("cannot be stored", Box(content))
                with self.assertRaisesRegex(TypeError, "cannot be stored"):
                    self.call("crdt_update", "k", Box, lambda stored, content=content: setattr(stored, "content", content))
                if content is not box:
                    self.assertRaisesRegex(TypeError, "cannot be stored", LWWRegister().set, content)

    def test_a_class_attribute_in_place_of_state(self) -> None:
        class Shared(CRDTValue):
            ranks = {"low": 0}
            best: dict[str, int] = {}

            def merge(self, other: Any) -> None:
                self.best.update(other.best, **self.ranks)

        self.stored(Shared())
        Shared().best["ann"] = 70
        with warned(self, "Shared.best is a class attribute"):
            self.stored(Shared())
        Shared.best.update(Shared.ranks)
        crdt.check_laws(Shared, lambda shared, _: None, rounds=1)  # as with a table of rules that is filled beforehand
        with self.assertRaisesRegex(crdt.LawError, "Shared.best is a class attribute"):
            crdt.check_laws(Shared, lambda shared, _: shared.best.update(bob=90))

    def test_helpers_that_merge_does_not_carry_are_left_out(self) -> None:
        for cart in derived(ORSet)(), derived(ORSet, merge=lambda self, other: ORSet.merge(self, other))():
            cart.listeners, cart.lock, cart.parents = [print], threading.Lock(), [cart]
            cart.add("tea")
            with warned(self, "Derived.listeners cannot be stored"):
                self.stored(cart)
                self.assertEqual(self.call("crdt_merge", "k", cart).value(), {"tea"})

    def test_a_change_is_stored_as_computed_but_cannot_undo_a_merge(self) -> None:
        highest = derived(Box, merge=lambda self, other: setattr(self, "content", max(self.content, other.content)))
        self.stored(highest(5))
        box = self.call("crdt_update", "k", highest, lambda box: box.__dict__.update(content=2, note="kept"))
        self.assertEqual(vars(box), {"content": 5, "note": "kept"})
        with self.assertRaisesRegex(TypeError, "Derived.lock contains a lock"):
            self.call("crdt_update", "k", highest, lambda box: box.__dict__.update(content=6, lock=threading.Lock()))

    def test_an_orset_takes_the_items_of_any_iterable(self) -> None:
        for items in bytearray([1, 2]), memoryview(bytes([1, 2])), types.MappingProxyType({1: "a", 2: "b"}):
            self.call("set", "k", items, None, "orset")
            self.assertEqual(self.call("get", "k"), {"1", "2"})

    def test_from_dict_may_cut_the_state(self) -> None:
        top = derived(Box, from_dict=classmethod(lambda cls, data: cls(sorted(data["content"])[-3:])))
        self.stored(top([1, 2, 3]))
        self.assertEqual(self.call("crdt_update", "k", top, lambda box: box.content.append(4)).content, [2, 3, 4])

    def test_to_dict_and_from_dict_of_the_user(self) -> None:
        class Converted(Last):
            def __init__(self) -> None:
                self.items: set[int] = set()
                self.cache = 0

            def to_dict(self) -> dict[str, Any]:
                return {"items": list(self.items), "saved": time.monotonic_ns()}

            @classmethod
            def from_dict(cls, data: dict[str, Any]) -> Any:
                value = cls()
                value.items = set(sorted(data["items"]))
                return value

        cyclic = derived(Converted, __init__=lambda self: self.__dict__.update(items=set(), cache=[self]))
        self.assertEqual(self.call("crdt_update", "k", cyclic, lambda stored: stored.items.add(1)).items, {1})
        value = derived(Converted)()
        value.items, value.cache, value.added = {8, 0}, 1j, "kept"
        back = self.stored(value)
        self.assertEqual((back.items, back.cache, back.added), ({0, 8}, 0, "kept"))
        converting = derived(Box, from_dict=classmethod(lambda cls, data: cls(+collections.Counter(data["content"]))))
        self.assertEqual(self.stored(converting({"a": 1, "b": 0})).content, {"a": 1})
        forgetful = derived(Box, from_dict=classmethod(lambda cls, data: cls()))
        with warned(self, "does not restore"):
            self.stored(forgetful(1))
        with warned(self, "does not restore"):
            self.call("crdt_update", "k", forgetful, lambda box: setattr(box, "content", 1))

    def test_a_register_that_is_changed_in_place(self) -> None:
        # The encoding of a changed value sorts before that of the old one, or behind it.
        changes: list[tuple[Any, Callable[[Any], object]]] = [
            ([1], lambda v: v.append(2)), ([1, 2], list.pop), ({"a": 5}, lambda v: v.update(a=1)), ({"a": 1}, dict.clear),
            ({1}, lambda v: v.add(0)), ({"a": [[1]]}, lambda v: v["a"][0].append(2)), (ORSet(), lambda v: v.add("x")),
        ]
        for old, change in changes:
            for way in "update", "merge":
                with self.subTest(way, old=old):
                    register = LWWRegister()
                    register.set(old)
                    register = self.stored(register)
                    change(register.value())
                    if way == "update":
                        self.call("crdt_update", "k", LWWRegister, lambda stored, change=change: change(stored.value()))
                    else:
                        self.call("crdt_merge", "k", register)
                    have, want = self.call("crdt_value", "k"), register.value()
                    self.assertEqual(*((set(have), set(want)) if isinstance(old, ORSet) else (have, want)))


class Awaited(Blocking):
    kind = HyperKVServer


class Copies(unittest.TestCase):
    def test_merged_registers_share_no_value(self) -> None:
        one = LWWRegister()
        one.set([1])
        copies = [LWWRegister().merge(one), LWWRegister().merge(one.get_state())]
        one.value().append(2)
        self.assertEqual([other.value() for other in copies], [[1], [1]])
        self.assertEqual([other.merge(one).value() for other in copies], [[1, 2], [1, 2]])

    def test_a_new_order_is_no_write_of_a_register(self) -> None:
        (register := LWWRegister()).set({"a": 1, "b": 2})
        state = register.serialize()
        register.value()["a"] = register.value().pop("a")
        self.assertEqual(register.serialize(), state)

    def test_each_copy_is_a_new_writer(self) -> None:
        def in_child(value: Any, change: Callable[[], object]) -> Any:
            reading, writing = os.pipe()
            if (child := os.fork()) == 0:
                try:
                    change()
                    os.write(writing, value.serialize().encode())
                finally:
                    os._exit(0)
            os.close(writing)
            with open(reading, "rb") as pipe:
                state = pipe.read()
            os.waitpid(child, 0)
            return type(value).deserialize(state)

        totals: dict[Any, Any] = {ORSet: len, crdt.GCounter: int, PNCounter: int, crdt.VectorClock: lambda v: sum(v.values())}
        for cls, total in totals.items():
            def change(value: Any, cls: Any = cls) -> object:
                return value.add(os.urandom(8)) if cls is ORSet else SHIPPED[cls](value)

            with self.subTest(cls):
                change(original := cls())
                copies = [copy.deepcopy(original), pickle.loads(pickle.dumps(original))]
                for other in copies:
                    change(other)
                copies += [in_child(original, functools.partial(change, original)) for _ in range(2)]
                change(original)
                self.assertEqual(total(functools.reduce(cls.merge, copies, original).value()), 6)

    def test_a_fork_waits_for_a_thread_that_changes_a_value(self) -> None:
        inside = threading.Event()

        class Slow:
            def __hash__(self) -> int:
                inside.set()
                time.sleep(0.2)
                return 0

        thread = threading.Thread(target=ORSet().add, args=[Slow()])
        thread.start()
        inside.wait()
        if (child := os.fork()) == 0:
            worker = threading.Thread(target=PNCounter().increment)
            worker.start()
            worker.join(20)
            os._exit(worker.is_alive())
        thread.join()
        self.assertEqual(os.waitpid(child, 0)[1], 0)


if __name__ == "__main__":
    unittest.main()
