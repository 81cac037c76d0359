"""A rate limiter. Its script decides and counts in one step, so callers at the same time cannot exceed it."""

import pathlib
from concurrent.futures import ThreadPoolExecutor

from servers import new_server

HOUR_MILLIS = 3_600_000

with new_server() as db:
    take_token = db.register_script(pathlib.Path(__file__).with_suffix(".lua").read_text())

    def retry_after(user):
        """Milliseconds; 0 if a user may go ahead: 10 times at once, and then once an hour."""
        return take_token(keys=["limit:" + user], args=[10, HOUR_MILLIS])

    with ThreadPoolExecutor(50) as threads:
        waits = list(threads.map(retry_after, ["alice"] * 50))
    print(f"alice sends 50 requests at once: {waits.count(0)} are allowed")
    for user in "alice", "bob":
        print(f"{user} has to wait for {retry_after(user) / HOUR_MILLIS:.0f} h")
