"""Two sites take writes while the line between them is cut, and end with the same data."""

from servers import free_port, new_server, until

port1, port2 = free_port(), free_port()
with (
    new_server(site_id=1, site_port=port1, site_peers=f"2=127.0.0.1:{port2}") as paris,
    new_server(site_id=2, site_port=port2, site_peers=f"1=127.0.0.1:{port1}") as tokyo,
):

    def agree():
        return paris.execute_command("CRDT.DIGEST") == tokyo.execute_command("CRDT.DIGEST")

    def show(when):
        print(when)
        for name, db in ("paris", paris), ("tokyo", tokyo):
            print(f"  {name}: {db.get('likes')} likes, cart:", *sorted(db.smembers("cart")))

    paris.sadd("cart", "tea")
    paris.set("likes", 10)
    until(agree)
    show("connected")

    paris.execute_command("CRDT.PAUSE", 2)
    tokyo.execute_command("CRDT.PAUSE", 1)
    paris.incrby("likes", 2)
    paris.sadd("cart", "bread")
    tokyo.incrby("likes", 3)
    tokyo.sadd("cart", "rice")
    tokyo.srem("cart", "tea")
    show("apart")

    paris.execute_command("CRDT.RESUME", 2)
    tokyo.execute_command("CRDT.RESUME", 1)
    until(agree)
    show("connected again")
