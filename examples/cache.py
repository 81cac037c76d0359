"""A cache in the program's memory. With CLIENT TRACKING the server says which keys have changed, whoever
has changed them. While it cannot be heard, nothing is cached."""

import contextlib
import threading
import time

from servers import new_server, until

import redis

KEYS_MAX = 10_000  # then the cache starts anew


class NearCache:
    """Holds keys that begin with "price:". Safe for concurrent use."""

    def __init__(self, db):
        self.db = db
        self.lock = threading.Lock()  # guards entries
        self.entries = None  # while nobody listens. An entry is a list: of the value, or empty while that is read
        threading.Thread(target=self.listen, daemon=True).start()

    def get(self, key):
        # The entry is made before the read. A change meanwhile removes it, and the old value goes nowhere.
        entry = []
        with self.lock:
            if self.entries is not None:
                if have := self.entries.get(key):
                    return have[0], "memory"
                if len(self.entries) >= KEYS_MAX:
                    self.entries.clear()
                self.entries[key] = entry
        entry.append(self.db.get(key))
        return entry[0], "the server"

    def listen(self):
        pool = self.db.connection_pool
        while True:
            connection = pool.connection_class(**pool.connection_kwargs)
            with contextlib.suppress(redis.RedisError):  # a long silence is one too
                connection.send_command("CLIENT", "ID")
                own = connection.read_response()
                connection.send_command("CLIENT", "TRACKING", "ON", "REDIRECT", own, "BCAST", "PREFIX", "price:")
                connection.read_response()
                connection.send_command("SUBSCRIBE", "__redis__:invalidate")
                while True:
                    self.hear(*connection.read_response())
            with self.lock:
                self.entries = None
            connection.disconnect()
            time.sleep(0.1)

    def hear(self, kind, channel, keys):
        with self.lock:
            if kind == "subscribe" or keys is None:  # or FLUSHALL
                self.entries = {}
            else:
                for key in keys:
                    self.entries.pop(key, None)


with new_server() as db:
    db.set("price:tea", 3)
    cache = NearCache(db)

    def show():
        print("tea costs %s, says %s" % cache.get("price:tea"))

    def wait_until_empty():  # only so that the example always prints the same
        until(lambda: cache.entries == {})

    wait_until_empty()
    show()
    show()
    print("another client changes the price")
    db.set("price:tea", 4)
    wait_until_empty()
    show()
    show()
    print("the cache loses its connection, and misses a change")
    db.client_kill_filter(_type="pubsub")
    db.set("price:tea", 5)
    wait_until_empty()
    show()
