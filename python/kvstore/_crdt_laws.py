"""A randomized check that a type's merge() is commutative, associative and idempotent."""

import json
import random
from collections.abc import Callable

from ._crdt_paths import ABSENT, Parts, assign, node_ids, objects, part, show, split
from ._crdt_probes import Probe, plain_parts, unreplicated
from ._crdt_value import (
    CRDTValue,
    V,
    changed,
    check_class,
    class_attribute_message,
    class_containers,
    constructed,
    copied,
    ignored_value_message,
    merged,
)
from ._crdt_writes import CRDTError, Site, require_own_ids

_SITES = 3
_STEPS = 12  # changes and merges in one round


class LawError(AssertionError):
    """A type breaks a law. The message has the law and the states that break it."""


class _State:
    """The default of observe: the encoded state, without the parts by which a copy knows whose copy it is.

    Those are each node_id, and the parts of an empty value that neither merge() nor any change has touched. So a part
    that a change sets and merge() forgets is compared. Each ID is replaced by one example, which to_dict() can convert.
    """

    def __init__(self) -> None:
        self._constants: Parts = {}
        self._ids: Parts = {}  # by the path within the innermost CRDTValue, because a change may make more such objects

    def learn_empty(self, value: CRDTValue) -> None:
        self._constants = unreplicated(value, plain_parts(value))

    def learn_change(self, before: V, after: V) -> None:
        for path in list(self._constants):
            if part(before, path) != part(after, path):
                del self._constants[path]
        for path, item in unreplicated(after, node_ids(after)).items():
            self._ids.setdefault(split(path)[1], item)

    def __call__(self, value: CRDTValue) -> object:
        if self._ids or self._constants:
            value = copied(value)
            ids = {(*holder, *name): item for holder, _ in objects(value) for name, item in self._ids.items()}
            assign(value, {path: item for path, item in (ids | self._constants).items() if part(value, path) is not ABSENT})
        state = json.loads(value.serialize())
        state.pop("node_id", None)
        return state


def check_laws(
    cls: type[V],
    change: Callable[[V, random.Random], object],
    *,
    initial: Callable[[], V] | None = None,
    observe: Callable[[V], object] | None = None,
    rounds: int = 100,
    seed: int = 0,
) -> None:
    """Raises LawError unless merge() is commutative, associative and idempotent, and keeps each change.

    In each round, three sites make random changes by change(value, rng) and merge each other's states. Values are equal
    if observe(value) is equal, which is by default the whole state without replica IDs and settings. All values pass through
    their encoding, and each change runs as in crdt_update() at a site. A change that counts under a stored ID raises
    LawError too, and so does one that depends on a part which merge() or the encoding resets.
    """
    check_class(cls)
    if rounds < 1:
        raise ValueError(f"rounds must be 1 or more, not {rounds}")
    rng, state = random.Random(seed), _State()
    seen = observe or state
    declared = {name: repr(item) for name, item in class_containers(cls).items()}

    def join(a: V, b: V) -> V:
        return copied(merged(copied(a), copied(b)))

    def require(law: str, left: V, right: V, *operands: V) -> None:
        if seen(left) != seen(right):
            states = "".join(f"\n  {name} = {value.serialize()}" for name, value in zip("abc", operands, strict=False))
            raise LawError(f"{cls.__name__}: {law}{states}\n  left:  {seen(left)!r}\n  right: {seen(right)!r}")

    def change_at(site: int, before: V, starts: list[V]) -> V:
        draws = rng.getstate()

        def repeatable(value: V) -> object:
            rng.setstate(draws)
            result = change(value, rng)
            if message := ignored_value_message(value, result):
                raise LawError(message)
            return result

        after = changed(copied(before), repeatable, writer := f"site{site}")
        drawn = rng.getstate()
        for name, item in class_containers(cls).items():
            if declared.get(name) != repr(item) and part(after, (name,)) is ABSENT:
                raise LawError(class_attribute_message(cls, name))
        try:
            require_own_ids(before, after, Site(writer, [], others=[before.serialize()]))
        except CRDTError as error:
            raise LawError(str(error)) from None
        probe = Probe(before, repeatable, writer)
        if (path := probe.shared_id(starts)) is not None:
            where = show(cls, path) if path else f"an ID that {cls.__name__} gets from initial()"
            raise LawError(
                f"the change counts under {where}, which all sites read from the stored value, so a merge would lose changes: "
                "count under writer_id()"
            )
        if (path := probe.reset_part()) is not None:
            raise LawError(
                f"{show(cls, path)} is changed, but merge() or to_dict() leaves it out, so the next change would start from its "
                "old value: keep it in a merged dict under writer_id(), or store and merge a sequence number with max()"
            )
        if observe is None:
            state.learn_change(before, after)
        rng.setstate(drawn)
        return after

    for number in range(rounds):
        starts = [constructed(cls, initial) for _ in range(_SITES)]
        # Each site has created the key, or one has and the others have received it.
        sites = [copied(starts[0] if number % 2 else start) for start in starts]
        history = list(sites)
        if observe is None and number == 0:
            state.learn_empty(sites[0])
        for _ in range(_STEPS):
            site = rng.randrange(_SITES)
            before = sites[site]
            if changing := rng.random() < 0.7:
                after = change_at(site, before, starts)
                require("the state does not survive to_dict() and from_dict()", copied(after), after, after)
            else:
                after = join(before, rng.choice(history))
            history.append(after)
            a, b, c = after, rng.choice(history), rng.choice(history)
            require("merge is not idempotent: merge(a, a) != a", join(a, a), a, a)
            require("merge is not commutative: merge(a, b) != merge(b, a)", join(a, b), join(b, a), a, b)
            left, right = join(join(a, b), c), join(a, join(b, c))
            require("merge is not associative: merge(merge(a, b), c) != merge(a, merge(b, c))", left, right, a, b, c)
            if changing:
                require("merge undoes the change from a to b: merge(a, b) != b", join(before, after), after, before, after)
            sites[site] = after
