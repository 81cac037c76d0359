"""A randomized check that a type's merge() is commutative, associative and idempotent."""

import json
import random
from collections.abc import Callable

from . import _crdt_identity as identity
from . import _crdt_local as local
from ._crdt_value import CRDTValue, V, check_class, constructed, copied, merged, storable

_SITES = 3
_STEPS = 12  # changes and merges in one round


class LawError(AssertionError):
    """A type breaks a law. The message has the law and the states that break it."""


def _state(value: CRDTValue) -> object:
    """The encoded state, without the node_id by which a copy may know whose copy it is."""
    state = json.loads(value.serialize())
    state.pop("node_id", None)
    return state


def check_laws(
    cls: type[V],
    change: Callable[[V, random.Random], object],
    *,
    initial: Callable[[], V] | None = None,
    observe: Callable[[V], object] = _state,
    rounds: int = 100,
    seed: int = 0,
) -> None:
    """Raises LawError unless merge() is commutative, associative and idempotent, and keeps each change.

    In each round, three sites make random changes by change(value, rng) and merge each other's states. Values are equal
    if observe(value) is equal, which is the whole state by default. All values pass through their encoding,
    and each change runs as in crdt_update() at a site. Two sites that would count under one ID raise LawError too.
    """
    check_class(cls)
    if rounds < 1:
        raise ValueError(f"rounds must be 1 or more, not {rounds}")
    rng = random.Random(seed)

    def join(a: V, b: V) -> V:
        return copied(merged(copied(a), copied(b)))

    def require(law: str, left: V, right: V, *operands: V) -> None:
        if observe(left) != observe(right):
            states = "".join(f"\n  {name} = {value.serialize()}" for name, value in zip("abc", operands, strict=False))
            raise LawError(f"{cls.__name__}: {law}{states}\n  left:  {observe(left)!r}\n  right: {observe(right)!r}")

    def change_at(site: int, before: V, start: V, counting: dict[object, int]) -> V:
        """counting has the site that has first counted under each replica ID."""
        draws = rng.getstate()

        def repeatable(value: V) -> object:
            rng.setstate(draws)
            return change(value, rng)

        update = identity.change_at_site(before, repeatable, f"site{site}", lambda: start)
        for path, own in update.caller_ids.items():
            if counting.setdefault(own, site) != site:
                raise LawError(str(identity.SharedIDError.of(cls, path, own)))
        try:
            local.after_change(update.before, update.after, repeatable, f"site{site}", lambda: start, keeps=False)
        except local.LocalStateError as error:
            raise LawError(str(error)) from None
        return update.after

    for _ in range(rounds):
        starts = [constructed(cls, initial) for _ in range(_SITES)]
        sites = [storable(start)[1] for start in starts]
        history = list(sites)
        counting: dict[object, int] = {}
        for _ in range(_STEPS):
            site = rng.randrange(_SITES)
            before = sites[site]
            if changing := rng.random() < 0.7:
                after = change_at(site, before, starts[site], counting)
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
