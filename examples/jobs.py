"""A job queue on a stream. A job stays pending until its worker acknowledges it, and goes to another worker
if that takes longer than the lease. So a job may run twice, and must do no harm then."""

from servers import new_server

LEASE_MILLIS = 300  # in earnest, well above the longest job


class Worker:
    def __init__(self, db, name):
        self.db, self.name = db, name
        self.cursor = "0"  # where its search for abandoned jobs goes on

    def take(self):
        """An abandoned job, or else a new one, or after a while none."""
        self.cursor, jobs, *_ = self.db.xautoclaim("jobs", "workers", self.name, LEASE_MILLIS, self.cursor, count=1)
        if jobs:
            return jobs
        streams = self.db.xreadgroup("workers", self.name, {"jobs": ">"}, count=1, block=LEASE_MILLIS // 2)
        return streams[0][1] if streams else []

    def finish(self, job_id, job):
        """Keeps the result and removes the job: both, or neither."""
        tx = self.db.pipeline(transaction=True)
        tx.hset("results", job["image"], "resized by " + self.name)
        tx.xack("jobs", "workers", job_id)
        tx.xdel("jobs", job_id)
        tx.execute()


with new_server() as db:
    db.xgroup_create("jobs", "workers", "0", mkstream=True)
    images = ["a.png", "b.png", "c.png"]
    for image in images:
        db.xadd("jobs", {"image": image})

    first, second = Worker(db, "first"), Worker(db, "second")
    [(_, job)] = first.take()
    print(f"first takes {job['image']}, and dies")

    while db.xlen("jobs"):
        for job_id, job in second.take():
            second.finish(job_id, job)
    for image in images:
        print(image, db.hget("results", image))
