"""A chat with a channel for each room. A message reaches those who are there at the moment, and is not kept."""

import json

from servers import new_server


class Member:
    """Has a connection of its own for what it hears."""

    def __init__(self, db, name):
        self.db, self.name, self.inbox = db, name, db.pubsub()

    def join(self, room):
        """Waits for the server's word: from then on no message is missed. A member is in one room."""
        self.inbox.subscribe("room:" + room)
        next(self.inbox.listen())

    def say(self, room, text):
        listeners = self.db.publish("room:" + room, json.dumps({"from": self.name, "text": text}))
        print(f"{self.name} speaks to {listeners} in {room}")

    def hear(self):
        message = next(m for m in self.inbox.listen() if m["type"] == "message")
        line = json.loads(message["data"])
        print(f"  {self.name} hears {line['from']}: {line['text']}")


with new_server() as db:
    alice, bob = Member(db, "alice"), Member(db, "bob")
    alice.join("lobby")
    alice.say("lobby", "anybody here?")
    alice.hear()
    bob.join("lobby")
    bob.say("lobby", "hello, alice")
    alice.hear()
    bob.hear()
