"""Page views, of which some arrive twice. A Bloom filter removes the duplicates, and three sketches summarize the rest."""

from typing import Any

from servers import new_server


def count_view(db: Any, view_id: int, page: str, millis: float) -> bool:
    """Counts a view unless its ID was seen before, and says whether it has. One new view in a million seems a duplicate."""
    if not db.bf().add("seen", view_id):
        return False
    db.cms().incrby("views", [page], [1])
    db.topk().add("popular", page)
    db.execute_command("TDIGEST.ADD", "latency", millis)  # before 4.4, tdigest() of redis-py has an earlier syntax
    return True


with new_server() as db:
    db.bf().create("seen", 0.000001, 10_000)
    db.cms().initbyprob("views", 0.001, 0.01)
    db.topk().reserve("popular", 3, 1000, 5, 0.9)
    db.execute_command("TDIGEST.CREATE", "latency")
    ids = [arrival % 1000 for arrival in range(1200)]
    print("duplicates:", sum(not count_view(db, i, f"/page/{1000 // (i + 1)}", i + 1) for i in ids))
    for page in db.topk().list("popular"):
        print(f"{page}: {db.cms().query('views', page)[0]} views")
    print(f"99 % took up to {float(db.execute_command('TDIGEST.QUANTILE', 'latency', 0.99)[0]):.0f} ms")
