"""A randomized check that a type's merge() is commutative, associative and idempotent."""

import copy
import functools
import json
import random
from collections.abc import Callable

from . import _crdt_identity as identity
from . import _crdt_local as local
from ._crdt_paths import ABSENT, Parts, assign, entries, objects, part, show, split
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

_SITES = 3
_STEPS = 12  # changes and merges in one round
_HIDDEN_ID_ROUNDS = 5  # in which changes are also tried for a hidden ID


class LawError(AssertionError):
    """A type breaks a law. The message has the law and the states that break it."""


class _State:
    """The default of observe: the encoded state, without the parts by which a copy knows whose copy it is.

    Those are the replica IDs, and the parts of an empty value that neither merge() nor any change has touched. So a part
    that a change sets and merge() forgets is compared. Each ID is replaced by one example, which to_dict() can convert.
    """

    def __init__(self) -> None:
        self._constants: Parts = {}
        self._ids: Parts = {}  # by the path within the innermost CRDTValue, because a change may make more such objects

    def learn_empty(self, value: CRDTValue) -> None:
        self._constants = identity.unreplicated(type(value), value.serialize(), dict(identity.possible_ids(value)))

    def learn_change(self, update: identity.Update[V], ids: Parts) -> None:
        for path in list(self._constants):
            if part(update.before, path) != part(update.after, path):
                del self._constants[path]
        node_ids = identity.unreplicated(type(update.after), update.after.serialize(), identity.node_ids(update.after))
        for path, item in (node_ids | ids).items():
            self._ids.setdefault(split(path)[1], item)

    def __call__(self, value: CRDTValue) -> object:
        if self._ids or self._constants:
            value = copied(value)
            ids = {(*holder, *name): item for holder, _ in objects(value) for name, item in self._ids.items()}
            assign(value, {path: item for path, item in (ids | self._constants).items() if part(value, path) is not ABSENT})
        state = json.loads(value.serialize())
        state.pop("node_id", None)
        return state


def _change_at(site: int, before: V, function: Callable[[V], object], start: V) -> identity.Change[V]:
    """A change at a site that has received the whole value from other sites."""
    return identity.Change(before, function, identity.Site(site + 1, f"site{site}", [before.serialize()], []), lambda: start)


def _require_no_hidden_id(starts: list[V], change: Callable[[V], object]) -> None:
    """Raises LawError for a replica ID that crdt_update() does not find, such as an object of the user's own class.

    Two sites make the same change twice over: as copies that have never left their process, which is what the author of
    the type has in mind, and from one stored state. An ID is hidden if the merge of the stored ones has lost a change.
    """

    def join(*values: V) -> V:
        return functools.reduce(merged, map(copied, values))

    def in_process(site: int) -> V:
        return changed(merged(copy.deepcopy(starts[site]), copied(stored)), change, f"site{site}")

    def from_store(site: int, before: V) -> V:
        return _change_at(site, before, change, starts[site]).update().after

    try:
        stored = join(*starts)
        one = from_store(0, stored)
        if one.serialize() != from_store(1, stored).serialize() or one.serialize() == from_store(0, one).serialize():
            return
        first, second = join(stored, in_process(0)), join(stored, in_process(1))
        if join(first, second).serialize() in (first.serialize(), second.serialize()):
            return
    except Exception:  # the value need not allow a deep copy, nor the change a second run
        return
    raise LawError(
        f"{type(stored).__name__} has a replica ID that crdt_update() cannot find, so all sites would count under one ID and "
        "a merge would lose changes: count under writer_id()"
    )


def _require_no_local_state(change: identity.Change[V], update: identity.Update[V]) -> None:
    """Raises LawError if the next change has another effect without the parts that a site cannot keep, unlike with a cache."""
    before, after = update.before, update.after
    outcome = local.merge(copied(before), before.serialize(), after, copied(after), lambda: change.start)
    state, lost = outcome.result.serialize(), outcome.left_alone | outcome.reset

    def effect(parts: Parts) -> Parts:
        kept = {path: item if item is ABSENT else copy.deepcopy(item) for path, item in parts.items()}
        value = change.run(state, update.replaced | kept)
        return dict(entries(outcome.result, copied(assign(value, {path: part(outcome.result, path) for path in lost}))))

    for path in lost:
        try:
            first, without, second = effect(lost), effect({other: lost[other] for other in lost.keys() - {path}}), effect(lost)
        except Exception:  # the change is the user's, and may refuse to be made again
            continue
        # What differs between two equal runs, such as the time, says nothing.
        stable = first.keys() & second.keys()
        if first == second != without or any(key not in without or first[key] == second[key] != without[key] for key in stable):
            raise LawError(
                f"{show(change.cls, path)} is changed, but merge() or to_dict() leaves it out, so the next change would start "
                "from its old value: keep it in a merged dict under writer_id(), or store and merge a sequence number with max()"
            )
    local.warn_of_loss(change.cls, lost)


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
    their encoding, and each change runs as in crdt_update() at a site. Two sites that would count under one ID raise
    LawError too, and so does a change that depends on local state.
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

    def change_at(site: int, before: V, starts: list[V], counting: dict[object, int]) -> V:
        """counting has the site that has first counted under each replica ID."""
        draws, start = rng.getstate(), starts[site]

        def repeatable(value: V) -> object:
            rng.setstate(draws)
            result = change(value, rng)
            if message := ignored_value_message(value, result):
                raise LawError(message)
            return result

        made = _change_at(site, before, repeatable, start)
        drawn, update = rng.getstate(), made.update()
        for name, item in class_containers(cls).items():
            if declared.get(name) != repr(item) and part(update.after, (name,)) is ABSENT:
                raise LawError(class_attribute_message(cls, name))
        ids = {path: item for path, item in update.suspects.items() if made.is_count(item) and made.moves_with(path, item)}
        ids |= {path: item for path, item in update.replaced.items() if item != made.writer and made.is_count(part(before, path))}
        for path, own in ids.items():
            if counting.setdefault(own, site) != site:
                raise LawError(
                    f"{show(cls, path)} is {own!r} at more than one site, so a merge would lose changes: count under "
                    "writer_id() in crdt_update(), or pass an initial= that gives each site its own ID"
                )
        if observe is None:
            state.learn_change(update, ids)
        _require_no_local_state(made, update)
        if site == 0 and not ids and number < _HIDDEN_ID_ROUNDS:
            _require_no_hidden_id(starts, repeatable)
        rng.setstate(drawn)
        return update.after

    for number in range(rounds):
        starts = [constructed(cls, initial) for _ in range(_SITES)]
        sites = [copied(start) for start in starts]
        history = list(sites)
        if observe is None and number == 0:
            state.learn_empty(sites[0])
        counting: dict[object, int] = {}
        for _ in range(_STEPS):
            site = rng.randrange(_SITES)
            before = sites[site]
            if changing := rng.random() < 0.7:
                after = change_at(site, before, starts, counting)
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
