"""cart.py URL ADD REMOVE changes a cart of a user's own type, and prints it. See usertypes_test.go."""

import sys

from kvstore import SyncHyperKVServer
from kvstore.crdt import CRDTValue, ORSet, writer_id


class Cart(CRDTValue):
    def __init__(self) -> None:
        self.items = ORSet()
        self.visits: dict[str, int] = {}

    def merge(self, other: "Cart") -> None:
        self.items.merge(other.items)
        for writer, count in other.visits.items():
            self.visits[writer] = max(count, self.visits.get(writer, 0))


def shop(cart: Cart) -> None:
    for item in add.split():
        cart.items.add(item)
    for item in remove.split():
        cart.items.remove(item)
    cart.visits[writer_id()] = cart.visits.get(writer_id(), 0) + 1


url, add, remove = sys.argv[1:]
with SyncHyperKVServer.attach(url) as server:
    if add or remove:
        server.crdt_update("{cart}python", Cart, shop)
    stored = server.crdt_get("{cart}python", Cart) or Cart()
    print(f"{sum(stored.visits.values())}:", *sorted(stored.items))
