"""A chat: messages go to rooms and to archivers that stall, and a script announces posts that readers then fetch."""

from collections import Counter

from ..application import NOISE, Application
from ..measures import KEYS_LOST, Measure
from ..plan import KB, ROUNDS
from ..pool import Client

LOST = Measure("messages lost")
UNEXPECTED = Measure("messages doubled or damaged")
REORDERED = Measure("subscribers that saw another order than their room")
NOT_THERE = Measure("announced posts that were not there")
ROOM_SIZE = 5
PROFILES = 1000
END = b"end"

POST = """
local id = redis.call('INCR', KEYS[1])
redis.call('PUBLISH', 'posts', id)
for _, follower in ipairs(redis.call('SMEMBERS', KEYS[2])) do
    redis.call('HINCRBY', KEYS[3], follower, 1)
end
redis.call('SET', 'post:' .. id, ARGV[1])
return id
"""


class FanOut(Application):
    megabytes = (0, 96, 128)
    policies = ("noeviction", "allkeys-lru")

    def start(self) -> None:
        self.post_script = self.script(POST)
        self.rooms = {f"room:{n}": self.dedicate(ROOM_SIZE) for n in range(self.plan.connections * 3 // 4 // ROOM_SIZE)}
        for room, members in self.rooms.items():
            for member in members:
                member.pipeline([("SUBSCRIBE", room), ("SUBSCRIBE", "all")])
        # What waits for the archivers must fit into `maxmemory-clients`.
        self.archivers = self.dedicate(1 if self.plan.maxmemory_clients else 3)
        for archiver in self.archivers:
            archiver.pipeline([("PSUBSCRIBE", "room:*"), ("SUBSCRIBE", "archivers")])
        self.archive: list[bytes] = []
        self.reader = self.dedicate(1)[0]
        self.reader.command("SUBSCRIBE", "posts")
        self.round_bytes = self.dice.randint(200 * KB, 1400 * KB)
        self.pool.take().command("SADD", "followers", *range(self.dice.choice([20, 500, 4000])))
        self.pool.take().pipeline([("SET", f"profile:{n}", NOISE[: self.size(4000, 0)]) for n in range(PROFILES)])

    def play(self, number: int) -> None:
        self.replace_a_member()
        self.chat((number + 1) * self.round_bytes - sum(map(len, self.archive)))
        self.post()

    def replace_a_member(self) -> None:
        room = self.dice.choice(list(self.rooms))
        self.rooms[room].pop(0).close()
        self.rooms[room].append(self.connect())
        self.rooms[room][-1].pipeline([("SUBSCRIBE", room), ("SUBSCRIBE", "all")])

    def chat(self, volume: int) -> None:
        messages = []
        while volume > 0:
            text = b"%d " % len(self.archive) + NOISE[: self.size(2000, 0.1)]
            self.archive.append(text)
            messages.append((self.dice.choice(list(self.rooms)), text))
            volume -= len(text)
        self.pool.run([("PUBLISH", room, text)] for room, text in messages)
        self.pool.take().command("PUBLISH", "all", END)
        for room, members in self.rooms.items():
            sent = [text for target, text in messages if target == room]
            seen = [self.catch_up(member, sent) for member in members]
            self.tally[REORDERED] += sum(texts != seen[0] for texts in seen)

    def catch_up(self, subscriber: Client, sent: list[bytes]) -> list[bytes]:
        """Returns the messages before the next END."""
        texts = list(iter(lambda: subscriber.reply()[-1], END))
        self.tally[LOST] += (Counter(sent) - Counter(texts)).total()
        self.tally[UNEXPECTED] += (Counter(texts) - Counter(sent)).total()
        return texts

    def post(self) -> None:
        author = self.pool.take()
        call = (*self.post_script, 3, "last-post", "followers", "unread", NOISE[: self.size(1000, 0)])
        self.send_burst([author], [[call]])
        announced = int(self.reader.reply()[-1])
        self.tally[NOT_THERE] += self.pool.take().command("GET", f"post:{announced}") is None
        author.receive()
        for _ in range(announced, int(author.command("GET", "last-post"))):
            self.reader.reply()
            self.tally[UNEXPECTED] += 1

    def finish(self) -> None:
        self.pool.take().command("PUBLISH", "archivers", END)
        for archiver in self.archivers:
            self.catch_up(archiver, self.archive)
        keys = [f"profile:{n}" for n in range(PROFILES)] + [f"post:{n + 1}" for n in range(ROUNDS)]
        self.tally[KEYS_LOST] = len(keys) - self.pool.take().command("EXISTS", *keys)
        self.listeners = self.archivers + [member for members in self.rooms.values() for member in members]
