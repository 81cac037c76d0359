"""A leaderboard on a sorted set, which keeps the best score of each player."""

from servers import new_server


def submit(db, player, score):
    """Leaves the comparing to the server, so that two games which end together cannot lose the better score."""
    db.zadd("board", {player: score}, gt=True)


def show_ranks(db, title, first, last):
    """Prints the ranks from first to last. The best has rank 0."""
    print(title)
    for place, (player, score) in enumerate(db.zrevrange("board", first, last, withscores=True), first + 1):
        print(f"{place}. {player} {score:.0f}")


with new_server() as db:
    games = ("alice", 310), ("bob", 250), ("carol", 480), ("dave", 120), ("erin", 200), ("frank", 90), ("bob", 520), ("carol", 60)
    for player, score in games:
        submit(db, player, score)
    show_ranks(db, "the best three", 0, 2)
    rank = db.zrevrank("board", "dave")
    show_ranks(db, "around dave", max(rank - 1, 0), rank + 1)
