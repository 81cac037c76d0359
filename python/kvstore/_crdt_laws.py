"""A randomized check that a type's merge() is commutative, associative and idempotent."""

import copy
import functools
import json
import random
from collections.abc import Callable

from . import _crdt_identity as identity
from . import _crdt_local as local
from ._crdt_paths import ABSENT, Parts, assign, objects, part, split
from ._crdt_value import CRDTValue, V, changed, check_class, constructed, copied, merged, storable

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
        self._constants = identity.local_parts(value)

    def learn_change(self, update: identity.Update[V]) -> None:
        for path in list(self._constants):
            if part(update.before, path) != part(update.after, path):
                del self._constants[path]
        for path, item in (identity.find_node_ids(update.after) | update.caller_ids).items():
            self._ids.setdefault(split(path)[1], item)

    def __call__(self, value: CRDTValue) -> object:
        if self._ids or self._constants:
            value = copied(value)
            ids = {(*holder, *name): item for holder, _ in objects(value) for name, item in self._ids.items()}
            assign(value, {path: item for path, item in (ids | self._constants).items() if part(value, path) is not ABSENT})
        state = json.loads(value.serialize())
        state.pop("node_id", None)
        return state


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
        return identity.change_at_site(copied(before), change, f"site{site}", lambda: starts[site]).after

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
            return change(value, rng)

        update = identity.change_at_site(before, repeatable, f"site{site}", lambda: start)
        drawn = rng.getstate()
        for path, own in update.caller_ids.items():
            if counting.setdefault(own, site) != site:
                raise LawError(str(identity.SharedIDError.of(cls, path, own)))
        if observe is None:
            state.learn_change(update)
        if site == 0 and not update.caller_ids and number < _HIDDEN_ID_ROUNDS:
            _require_no_hidden_id(starts, repeatable)
        try:
            local.after_change(update.before, update.after, repeatable, f"site{site}", lambda: start, keeps=False)
        except local.LocalStateError as error:
            raise LawError(str(error)) from None
        rng.setstate(drawn)
        return update.after

    for number in range(rounds):
        starts = [constructed(cls, initial) for _ in range(_SITES)]
        sites = [storable(start)[1] for start in starts]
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
