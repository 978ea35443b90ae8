"""What a case works with: its own scripted servers and clients, and a record of all that happened.

    @case("A grant is a lock")
    async def granted(s):
        client = await s.start()
        call = client.acquire(wait=5)
        s.grant(await s.next("A"))
        await call.gives("ok")
"""

import asyncio
import contextlib
import itertools
import tempfile
from time import monotonic as now
from typing import Callable, NamedTuple

import frames
from program import TIMEOUT, Client, need
from scripted import Connection, Server

SLACK = 0.6  # seconds by which anything may be late, except the end of a lease
MARGIN = 1.25  # duty 3
TRANSPORT = 5  # duty 7
CERTAIN = 0.98  # the share of a lease that a client with the best clock may claim
POLL = 0.03

CASES = {}


class Case(NamedTuple):
    name: str
    rule: str
    play: Callable
    arguments: dict


class Skipped(Exception):
    """The language can't do what the case is about."""


def case(rule, **choices):
    """Registers a case for each combination of the choices, which are its arguments."""
    def register(play):
        for values in itertools.product(*choices.values()):
            arguments = dict(zip(choices, values))
            name = play.__module__.split(".")[-1] + "." + play.__name__ + "".join(f",{key}={value}" for key, value in arguments.items())
            CASES[name] = Case(name, rule, play, arguments)
        return play
    return register


async def sleep_until(moment):
    await asyncio.sleep(moment - now())


async def until(what, holds, seconds=TIMEOUT):
    """Returns what holds() returns once that is true."""
    deadline = now() + seconds
    while not (value := holds()):
        need(now() < deadline, f"not within {seconds:g} s: {what}")
        await asyncio.sleep(POLL)
    return value


async def together(coroutines):
    """Their results. When one fails, the others have ended before its error is raised."""
    tasks = [asyncio.ensure_future(each) for each in coroutines]
    try:
        return await asyncio.gather(*tasks)
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)


def between(what, seconds, least, most):
    """Timers may be a tenth early, for clocks that run slow."""
    need(0.9 * least <= seconds <= most + SLACK, f"{what} after {seconds:.2f} s, not after {least:g} to {most:g} s")


def took(call, least, most):
    between(f"{call.verb} ended", call.ended - call.began, least, most)


class Scene:
    def __init__(self, program, options):
        self.program, self.options = program, options
        self.servers, self.connections, self.requests, self.inbox = [], [], [], []
        self.trace, self.problems, self.began = [], [], now()
        self.tokens = itertools.count(1001)
        self.cleanup, self.clients = contextlib.AsyncExitStack(), []
        self.on_probe = Connection.complete_handshake
        self.on = {"W": self.succeed}  # kind -> what is done with such requests; others wait for next()

    def note(self, text):
        self.trace.append(f"{now() - self.began:7.3f} {text:.220}")

    # Setting up

    async def listen(self, count=1, **traits):
        for _ in range(count):
            server = self.dead_server()
            vars(server).update(traits)
            await server.start()

    def dead_server(self):
        self.servers.append(Server(self))
        self.cleanup.callback(self.servers[-1].close)
        return self.servers[-1]

    async def client(self, addresses=None, **options):
        client = Client(self.program, self.note)
        self.clients.append(client)
        return await client.open(addresses or [server.address for server in self.servers], **self.options, **options)

    async def start(self, count=1, **traits):
        """Servers, and a client of them."""
        await self.listen(count, **traits)
        return await self.client()

    def folder(self):
        return self.cleanup.enter_context(tempfile.TemporaryDirectory(prefix="lqconformance-"))

    async def close_clients(self):
        self.note("the case is over")
        self.serve("R")
        clients = [client for client in self.clients if client.is_open]
        if clients:  # no call may begin beside a close
            await asyncio.wait([client.last_call.over for client in clients], timeout=SLACK)
        for call in [client.close() for client in clients]:
            await call

    # Requests

    def take(self, request):
        server = request.conn.server
        if request.kind == "K" and request.number == 0 and server.level >= 3 and not server.ready:  # a client may ask why
            self.fail(request, server.reason)
        elif request.kind == "K" and request.number == 0:  # a client may ask in this way whether a long lease is allowed
            self.answer(request, "N")
        else:
            self.on.get(request.kind, self.inbox.append)(request)

    def serve(self, kinds):
        """Such requests succeed from now on."""
        self.on.update(dict.fromkeys(kinds, self.succeed))

    def seen(self, kind):
        return [request for request in self.requests if request.kind == kind]

    async def next(self, kind, seconds=TIMEOUT):
        """The oldest request of that kind that the case has not had yet."""
        request = await until(f"the request {kind}", lambda: next((each for each in self.inbox if each.kind == kind), None), seconds)
        self.inbox.remove(request)
        return request

    async def only(self, count, kind, seconds=0.5):
        """After a while, there were just so many requests of that kind in all."""
        await asyncio.sleep(seconds)
        need(len(self.seen(kind)) == count, f"{kind} was sent {len(self.seen(kind))} times, not {count}")

    # Answers

    def grant(self, request, token=None):
        token = token or next(self.tokens)
        request.conn.send(frames.grant(request, token))
        return token

    def answer(self, request, op):
        request.conn.send(frames.answer(request, op))

    def fail(self, request, reason):
        request.conn.send(frames.failure(request, reason))

    def succeed(self, request):
        if request.kind == "A":
            self.grant(request)
        elif request.kind == "W":
            request.conn.send(frames.holder(request))
        else:
            self.answer(request, "T" if request.kind == "C" else request.kind)

    # Steps that many cases take

    async def hold(self, client, **fields):
        """A lock, granted at once; `request` is its acquire."""
        lock = client.acquire(**fields)
        lock.request = await self.next("A")
        self.grant(lock.request)
        return await lock.gives("ok")

    async def start_call(self, client, kind):
        """A call that sends a request of that kind, which is left to the case."""
        if kind in "RK":
            lock = await self.hold(client)
            return client.release(lock) if kind == "R" else client.renew(lock)
        self.on.pop(kind, None)
        return client.who() if kind == "W" else client.acquire(wait=10)

    async def expect_release(self, token):
        release = await self.next("R", TRANSPORT)
        need((release.number, release.key) == (token, b"job"), f"token {token} was to be released, not {release}")
        self.succeed(release)
