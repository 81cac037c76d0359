"""A session store. A session ends after a time without use, and the server has only hashes of the tokens,
so that a copy of its data logs nobody in."""

import hashlib
import secrets
import time

from servers import new_server


def session_key(token):
    return "session:" + hashlib.sha256(token.encode()).hexdigest()


class SessionStore:
    def __init__(self, db, idle_millis):
        self.db, self.idle_millis = db, idle_millis

    def log_in(self, user):
        token = secrets.token_urlsafe()
        self.db.set(session_key(token), user, px=self.idle_millis)
        return token

    def user(self, token):
        """None without a session. One command reads and prolongs it, so none that has ended comes back."""
        return self.db.getex(session_key(token), px=self.idle_millis)

    def log_out(self, token):
        self.db.delete(session_key(token))


with new_server() as db:
    store, hasty = SessionStore(db, 30 * 60_000), SessionStore(db, 50)
    alice, bob = store.log_in("alice"), hasty.log_in("bob")
    time.sleep(0.1)
    print("alice's token:", store.user(alice) or "nobody")
    print("a guessed token:", store.user("guess") or "nobody")
    print("bob's token, unused for too long:", store.user(bob) or "nobody")
    store.log_out(alice)
    print("alice's token after she has logged out:", store.user(alice) or "nobody")
