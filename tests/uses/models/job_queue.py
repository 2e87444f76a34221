"""Workers take jobs with BLPOP from two priorities, or with BLMOVE into a list of their own."""

from collections import Counter

from pykit import wait_for

from ..application import NOISE, Application
from ..measures import Measure
from ..pool import HANG_SECONDS, Client, Command, Pipeline, count_readable

LOST = Measure("jobs lost")
DOUBLED = Measure("jobs doubled")
OUT_OF_TURN = Measure("workers served out of turn")
LEFT_LYING = Measure("jobs seen in a queue while workers waited")
ID_BYTES = 8

# A scheduler looks through the recurring jobs. None of them is due during a run.
SCHEDULE = """
local now = tonumber(redis.call('TIME')[1])
for _, entry in ipairs(redis.call('HVALS', KEYS[1])) do
    if cjson.decode(entry).due <= now then redis.call('RPUSH', KEYS[2], entry) end
end
"""


class JobQueue(Application):
    def start(self) -> None:
        self.moves = self.dice.random() < 0.4
        self.queues = ["low"] if self.moves else ["high", "low"]
        self.workers = self.dedicate(self.plan.connections * 4 // 5)
        self.scheduler = self.dedicate(1)[0]
        self.schedule = self.script(SCHEDULE)
        self.jobs_made = 0
        self.done: Counter[int] = Counter()
        entries = [word for n in range(self.dice.choice([30, 3000])) for word in (n, '{"due":1e12,"task":"report"}')]
        self.scheduler.command("HSET", "recurring", *entries)

    def enqueue(self) -> Pipeline:
        """A producer also reads the queue's length, for its metrics."""
        queue = self.dice.choice(self.queues)
        job = b"%0*d" % (ID_BYTES, self.jobs_made) + NOISE[: self.size(500, 2 / len(self.workers))]
        self.jobs_made += 1
        return [("RPUSH", queue, job), ("LLEN", queue)]

    def fetch(self, worker: Client) -> Pipeline:
        if self.moves:
            return [("BLMOVE", "low", f"active:{worker.id}", "LEFT", "RIGHT", 0)]
        return [("BLPOP", *self.queues, 0)]

    def await_blocked(self, workers: list[Client]) -> int:
        """Waits until each worker is blocked or has a job. Returns how many are blocked."""

        def is_settled() -> bool:
            return count_readable(workers) + int(self.operator.info("clients")["blocked_clients"]) == len(workers)

        wait_for(is_settled, "workers to block", seconds=HANG_SECONDS)
        return len(workers) - count_readable(workers)

    def work(self, workers: list[Client]) -> list[int]:
        """Each worker does the job that it gets. Returns the numbers of those jobs."""
        numbers = []
        for worker in workers:
            (reply,) = worker.receive()
            job = reply if self.moves else reply[1]
            numbers.append(int(job[:ID_BYTES]))
            release = [("LREM", f"active:{worker.id}", 1, job)] if self.moves else []
            worker.send([("RPUSH", "finished", job), *release])
        for worker in workers:
            worker.receive()
        self.done.update(numbers)
        return numbers

    def play(self, number: int) -> None:
        if self.operator.wants_pause or self.dice.random() < 0.5:
            self.rush()
        else:
            self.lull()

    def rush(self) -> None:
        """The workers meet a backlog, and the producers go on until each has a job."""
        has_pause = self.operator.wants_pause
        backlog = self.dice.randrange(len(self.workers))
        self.pool.run(self.enqueue() for _ in range(backlog))
        self.send_burst(self.workers, [self.fetch(worker) for worker in self.workers])
        # A server may count paused clients as blocked, so the backlog must be gone before the workers are counted.
        wait_for(lambda: not self.scheduler.command("EXISTS", *self.queues), "an empty queue", seconds=HANG_SECONDS)
        waiting = self.await_blocked(self.workers)
        self.scheduler.send([(*self.schedule, 2, "recurring", "low")])
        replies = self.pool.run(self.enqueue() for _ in range(waiting))
        # After a pause, a worker that counts as blocked may not have asked for its job yet.
        if not has_pause:
            self.tally[LEFT_LYING] += sum(length > 0 for _, length in replies)
        self.scheduler.receive()
        self.work(self.workers)

    def lull(self) -> None:
        """A few workers line up, one of them is shut down, and jobs come one by one."""
        line = self.dice.sample(self.workers, 8)
        for place, worker in enumerate(line):
            worker.send(self.fetch(worker))
            self.await_blocked(line[: place + 1])
        leaver = line.pop(self.dice.randrange(len(line)))
        self.operator.see_off([leaver])
        self.workers[self.workers.index(leaver)] = self.connect()
        first = self.jobs_made
        for _ in line:
            self.pool.take().pipeline(self.enqueue())
        self.tally[OUT_OF_TURN] += sum(job != due for due, job in enumerate(self.work(line), first))

    def finish(self) -> None:
        self.tally[LOST] = self.jobs_made - len(self.done)
        self.tally[DOUBLED] = self.done.total() - len(self.done)
        self.send_burst(self.workers, [self.fetch(worker) for worker in self.workers])
        self.await_blocked(self.workers)
        self.listeners = self.workers

    def export(self) -> Command:
        return ("LRANGE", "finished", 0, -1)
