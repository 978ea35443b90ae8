"""Takes locks, by the duties of docs/protocol.md. An engine belongs to one event loop in one process."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import math
import os
import weakref

from . import _limits as limits
from ._arguments import Order, Settings
from ._clock import now
from ._errand import Errand
from ._errors import Busy, Closed, Denied, Held, Invalid, LoquetError, Unavailable, Unknown
from ._holder import Holder, Status, quoted, status_in
from ._instances import HELD_BACK, check_instances
from ._lease import Lease, is_plain
from ._pool import Pool
from ._request import Patience, Request
from ._servers import chance
from ._wire import encode


class Engine:
    def __init__(self, settings: Settings, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.pool = Pool(settings, loop, self._give_back)
        self.closed = False
        self.inherited = False  # this is a forked child's copy
        self._kept: set[Lease] = set()
        self._acquiring: set[Request] = set()
        self._owners = itertools.count(chance.getrandbits(62))
        _engines.add(self)

    # Acquiring.

    async def acquire(self, order: Order) -> Lease:
        request = await self._ask(order)
        lease = await self._take(order, request)
        if lease is None:
            holder = await self._refused_for(request)
            raise Held(f"{quoted(order.key)} is held by {holder or 'another'}", holder)
        return lease

    async def try_acquire(self, order: Order) -> Lease | None:
        return await self._take(order, await self._ask(order))

    async def _ask(self, order: Order) -> Request:
        """Returns a request that was answered A, T or B."""
        deadline = now() + (order.wait_ms / 1000 or limits.TRANSPORT)  # duties 1 and 7
        patience = Patience.UNLESS_DENIED if order.wait_ms else Patience.ONE_ROUND
        op = "A" if is_plain(order.lease_ms) and order.wait_ms <= limits.PLAIN_MS and order.limit == 1 else "S"
        lease_ms = order.lease_ms
        if lease_ms > limits.PLAIN_MS:  # duty 9. Renewing the token 0 tells before the wait whether so long a lease is allowed.
            await Errand("L", 0, order.key, lease_ms, patience).run(self.pool, deadline - now())
            lease_ms = limits.FIRST_LEASE_MS
        while not self.closed:
            request = Request(op, next(self._owners), order.key, deadline)
            request.lease_ms, request.limit, request.waits, request.patience = lease_ms, order.limit, order.wait_ms > 0, patience
            await self._attempt(request)
            fault = request.fault
            if request.unwanted:
                break
            if not fault:
                return request
            if fault is HELD_BACK:
                await check_instances(self.pool.connections, deadline)
                continue
            if fault.error is Unknown:  # duty 4
                raise Unknown(f"{quoted(order.key)} may or may not have been granted: {fault.text}")
            if not (fault.error is Unavailable and request.waits and now() < deadline):  # duty 8
                raise fault.error(fault.text)
        raise Closed()

    async def _attempt(self, request: Request) -> None:
        self._acquiring.add(request)
        try:
            self.pool.submit(request)
            await request.wait(self.loop, request.deadline)
            if request.is_open() and not request.unwanted:
                await self._overdue(request)
        except asyncio.CancelledError:
            self._take_back(request)
            raise
        finally:
            self._acquiring.discard(request)

    async def _overdue(self, request: Request) -> None:
        """Duty 3."""
        if not request.connection:
            self.pool.withdraw(request)
            return
        if request.waits:
            request.connection.write(encode("C", request.key, request.number))
            await request.wait(self.loop, now() + limits.ANSWER_MARGIN)
        if request.is_open() and not request.unwanted:
            request.connection.lose("did not answer in time")

    def _take_back(self, request: Request) -> None:
        """The caller of an acquire has gone, at whatever stage. Others on its connection don't suffer."""
        def give_up() -> None:
            if request.connection and request.is_open():
                request.connection.abandon(request)
                request.connection.retire()

        if request.unwanted:
            return
        request.unwanted = True
        request.wake()
        if request.answer and request.answer.op == "A":
            self._give_back(request.key, request.answer.numbers[0], request.lease_ms)
        elif request.connection and request.is_open():
            request.connection.write(encode("C", request.key, request.number))
            self.loop.call_later(limits.TRANSPORT, give_up)
        else:
            self.pool.withdraw(request)

    async def _take(self, order: Order, request: Request) -> Lease | None:
        assert request.answer and request.connection
        if request.answer.op == "T":  # duty 6
            return None
        if request.answer.op == "B":
            raise Busy(request.connection.says(f"is busy: it has no room for {quoted(order.key)}"))
        lease = Lease(self.pool, self._kept, order.key, request.answer.numbers[0], request.lease_ms)
        lease.count_from(request.sent_at)
        try:
            if order.lease_ms > request.lease_ms or now() - request.sent_at > order.lease_ms / 2000:
                await self._confirm(lease, order.lease_ms, request.deadline - now())
            if self.closed:
                raise Closed()
            if now() >= request.deadline or lease.why_not_held():  # duty 5
                raise Unknown(f"{quoted(order.key)} was granted too late, and is given back")
        except (LoquetError, asyncio.CancelledError):
            lease.give_back()
            raise
        return lease

    @staticmethod
    async def _confirm(lease: Lease, lease_ms: int, left: float) -> None:
        """Renews a fresh grant: to make its lease long, or since after a long wait we don't know when it began."""
        is_long = lease_ms > lease.lease_ms
        try:
            if left > 0:
                await lease.extend(lease_ms, min(left, limits.TRANSPORT if is_long else limits.ANSWER_MARGIN))
        except LoquetError as error:
            if is_long or lease.why_not_held():
                kind = type(error) if isinstance(error, (Denied, Invalid, Closed)) else Unknown
                raise kind(f"{quoted(lease.key)} was granted, but its lease was not confirmed: {error}") from None

    def _give_back(self, key: bytes, token: int, lease_ms: int) -> None:
        async def release() -> None:
            seconds = limits.FIRST_LEASE_MS / 1000 if lease_ms > limits.PLAIN_MS else min(lease_ms / 1000, limits.TRANSPORT)
            with contextlib.suppress(LoquetError):  # then it ends with its lease
                await Errand("R", token, key).run(self.pool, seconds)

        self.pool.spawn(release())

    async def adopt(self, key: bytes, token: int, lease_ms: int) -> Lease:
        lease = Lease(self.pool, self._kept, key, token, lease_ms)
        await lease.renew(lease_ms)
        if self.closed:
            raise Closed()
        lease.check_no_stray(math.inf)  # others who have the token can't allow for it
        return lease

    # Holders.

    async def status(self, key: bytes, index: int) -> Status:
        return status_in(await Errand("W", index, key).run(self.pool, limits.TRANSPORT))

    async def _refused_for(self, refused: Request) -> Holder | None:
        """Asks the server that said T, briefly."""
        if not refused.connection or refused.connection.closed:
            return None
        request = Request("W", 0, refused.key, now() + limits.WHO)
        request.patience = Patience.ONE_ROUND
        refused.connection.send(request)
        try:
            await request.wait(self.loop, request.deadline)
        finally:
            self.pool.withdraw(request)
        return status_in(request.answer).holder if request.answer else None

    # Ends.

    async def drain(self) -> None:
        """Gives cancels and releases that are under way a moment. Acquires that somebody still waits for don't count."""
        deadline, calm = now() + limits.CLOSE, 0
        while calm < 2 and now() < deadline:  # twice, as an answer may lead to a release in the next turn of the loop
            calm = calm + 1 if self.pool.load() <= len(self._acquiring) else 0
            await asyncio.sleep(0 if calm else 0.005)

    async def close(self) -> None:
        self.closed = True
        for request in self._acquiring:
            self._take_back(request)
        self._acquiring.clear()
        for lease in list(self._kept):
            lease.lose("its client was closed")
        try:
            await self.drain()
        finally:
            await self.pool.close()

    def disown(self, why: str) -> None:
        """Ends an engine whose loop does not run here any more, without touching the loop or saying a word to a server."""
        self.closed = True
        for lease in self._kept:
            lease.loss = why
        for connection in self.pool.connections:
            connection.closed = True
            if connection.socket:
                connection.socket.close()


_engines: weakref.WeakSet[Engine] = weakref.WeakSet()
_inherited: list[Engine] = []  # never collected: their loops share the kernel's poll set with the parent


def _after_fork() -> None:
    """A child that kept the sockets open would keep its parent's place in the queues after the parent's death."""
    for engine in _engines:
        engine.inherited = True
        engine.disown("it belongs to the process that took it, and this is a forked child")
        _inherited.append(engine)
    _engines.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
