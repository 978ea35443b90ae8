"""Acquires locks according to the client rules in docs/protocol.md. An engine belongs to one event loop in one process."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import math
import os
import weakref

from . import _limits as limits
from ._arguments import AcquireParams, Settings
from ._clock import now
from ._idempotent import IdempotentRequest
from ._errors import Busy, Closed, Denied, Held, Invalid, LoquetError, Unavailable, Unknown
from ._holder import Holder, Status, quoted, parse_status
from ._instance_conflict import INSTANCE_CONFLICT, check_instances
from ._lease import Lease, fits_basic_frame
from ._pool import Pool
from ._request import RetryPolicy, Request
from ._server_selection import rng
from ._wire import LIMITS, encode


class Engine:
    def __init__(self, settings: Settings, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.pool = Pool(settings, loop, self._release_in_background)
        self.closed = False
        self.inherited = False  # true in a forked child's copy of the parent's engine
        self._active_leases: set[Lease] = set()
        self._acquiring: set[Request] = set()
        self._owners = itertools.count(rng.getrandbits(62))
        _engines.add(self)

    # Acquiring locks.

    async def acquire(self, params: AcquireParams) -> Lease:
        request = await self._request_grant(params)
        lease = await self._accept_grant(params, request)
        if lease is None:
            holder = await self._query_holder(request)
            raise Held(f"{quoted(params.key)} is held by {holder or 'another client'}", holder)
        return lease

    async def try_acquire(self, params: AcquireParams) -> Lease | None:
        return await self._accept_grant(params, await self._request_grant(params))

    async def _request_grant(self, params: AcquireParams) -> Request:
        """Sends the acquire, retrying where that is safe. Returns a request whose response is a grant, timeout or busy (A, T, B or F)."""
        # One deadline covers the whole call. Without a wait, the single attempt gets the default timeout (the "one
        # deadline" and "one attempt without a wait" rules).
        deadline = now() + (params.wait_ms / 1000 or limits.REQUEST_TIMEOUT)
        policy = RetryPolicy.UNLESS_DENIED if params.wait_ms else RetryPolicy.ONE_ROUND
        op = "A" if fits_basic_frame(params.lease_ms) and params.wait_ms <= limits.BASIC_MAX_MS and params.limit == 1 else "S"
        lease_ms = params.lease_ms
        # For a long lease, acquire with a short one and extend it afterward (the "start with a short lease" rule).
        # First check that the server allows the full length, by renewing token 0. That token never holds a lock.
        if lease_ms > limits.BASIC_MAX_MS:
            await IdempotentRequest("L", 0, params.key, lease_ms, policy).run(self.pool, deadline - now())
            lease_ms = limits.FIRST_LEASE_MS
        while not self.closed:
            request = Request(op, next(self._owners), params.key, deadline)
            request.lease_ms, request.limit, request.waits, request.policy = lease_ms, params.limit, params.wait_ms > 0, policy
            await self._attempt(request)
            failure = request.failure
            if request.unwanted:
                break
            if not failure:
                return request
            if failure is INSTANCE_CONFLICT:
                await check_instances(self.pool.connections, deadline)
                continue
            # The acquire may have been executed, so do not retry it (the "never resend an acquire" rule).
            if failure.error is Unknown:
                raise Unknown(f"it is unknown whether {quoted(params.key)} was acquired: {failure.text}")
            # Retry only if no server was available, the acquire has a wait, and its deadline has not passed (the
            # "prefer a ready server" rule).
            if not (failure.error is Unavailable and request.waits and now() < deadline):
                raise failure.error(failure.text)
        raise Closed()

    async def _attempt(self, request: Request) -> None:
        self._acquiring.add(request)
        try:
            self.pool.submit(request)
            await request.wait(self.loop, request.deadline)
            if request.is_open() and not request.unwanted:
                await self._handle_deadline(request)
        except asyncio.CancelledError:
            self._cancel_acquire(request)
            raise
        finally:
            self._acquiring.discard(request)

    async def _handle_deadline(self, request: Request) -> None:
        """Handles an acquire that is still pending at its deadline (the "cancel at the deadline" rule)."""
        if not request.connection:
            self.pool.withdraw(request)
            return
        if request.waits:
            request.connection.write(encode("C", request.key, request.number))
            await request.wait(self.loop, now() + limits.CANCEL_MARGIN)
        if request.is_open() and not request.unwanted:
            request.connection.fail("did not respond in time")

    def _cancel_acquire(self, request: Request) -> None:
        """Cancels an acquire at any stage after its caller has stopped waiting, without disturbing other requests on
        the connection.
        """
        def give_up() -> None:
            if request.connection and request.is_open():
                request.connection.abandon(request)
                request.connection.retire()

        if request.unwanted:
            return
        request.unwanted = True
        request.wake()
        if request.response and request.response.op == "A":
            self._release_in_background(request.key, request.response.numbers[0], request.lease_ms)
        elif request.connection and request.is_open():
            request.connection.write(encode("C", request.key, request.number))
            self.loop.call_later(limits.REQUEST_TIMEOUT, give_up)
        else:
            self.pool.withdraw(request)

    async def _accept_grant(self, params: AcquireParams, request: Request) -> Lease | None:
        assert request.response and request.connection
        # Trust a timeout or busy response, however late it arrives (the "timeout and busy are definite" rule).
        if request.response.op == "T":
            return None
        if request.response.op in "BF":
            limit = f": {LIMITS[request.response.numbers[1]]}" if request.response.op == "F" else ""
            raise Busy(request.connection.describe(f"is at a resource limit and cannot accept {quoted(params.key)}{limit}"))
        lease = Lease(self.pool, self._active_leases, params.key, request.response.numbers[0], request.lease_ms)
        lease.count_from(request.sent_at)
        try:
            if params.lease_ms > request.lease_ms or now() - request.sent_at > params.lease_ms / 2000:
                await self._confirm(lease, params.lease_ms, request.deadline - now())
            if self.closed:
                raise Closed()
            # Do not return a grant that came after the deadline or has already expired (the "release a late grant"
            # rule).
            if now() >= request.deadline or lease.why_not_held():
                raise Unknown(f"{quoted(params.key)} was granted too late and is being released")
        except (LoquetError, asyncio.CancelledError):
            lease.release_in_background()
            raise
        return lease

    @staticmethod
    async def _confirm(lease: Lease, lease_ms: int, left: float) -> None:
        """Renews a lock right after it was granted.

        This is needed if the lock was granted with a shorter lease than the caller wants. It is also needed after a long
        wait, because the client then does not know when the lease started.
        """
        is_long = lease_ms > lease.lease_ms
        try:
            if left > 0:
                await lease.extend(lease_ms, min(left, limits.REQUEST_TIMEOUT if is_long else limits.CANCEL_MARGIN))
        except LoquetError as error:
            if is_long or lease.why_not_held():
                kind = type(error) if isinstance(error, (Denied, Invalid, Closed)) else Unknown
                raise kind(f"{quoted(lease.key)} was granted, but its lease could not be confirmed: {error}") from None

    def _release_in_background(self, key: bytes, token: int, lease_ms: int) -> None:
        async def release() -> None:
            seconds = limits.FIRST_LEASE_MS / 1000 if lease_ms > limits.BASIC_MAX_MS else min(lease_ms / 1000, limits.REQUEST_TIMEOUT)
            with contextlib.suppress(LoquetError):  # If the release fails, the lock is freed when its lease expires.
                await IdempotentRequest("R", token, key).run(self.pool, seconds)

        self.pool.spawn(release())

    async def adopt(self, key: bytes, token: int, lease_ms: int) -> Lease:
        lease = Lease(self.pool, self._active_leases, key, token, lease_ms)
        await lease.renew(lease_ms)
        if self.closed:
            raise Closed()
        # An unanswered renewal may still be executed and shorten the lease. Other processes that use this token
        # would be unaware of that risk, so fail if there is such a renewal.
        lease.check_no_unanswered_renewal(math.inf)
        return lease

    # Querying holders.

    async def status(self, key: bytes, index: int) -> Status:
        return parse_status(await IdempotentRequest("W", index, key).run(self.pool, limits.REQUEST_TIMEOUT))

    async def _query_holder(self, refused: Request) -> Holder | None:
        """Asks the server that refused an acquire who holds the key. Returns None if there is no prompt response."""
        if not refused.connection or refused.connection.closed:
            return None
        request = Request("W", 0, refused.key, now() + limits.HOLDER_QUERY)
        request.policy = RetryPolicy.ONE_ROUND
        refused.connection.send(request)
        try:
            await request.wait(self.loop, request.deadline)
        finally:
            self.pool.withdraw(request)
        return parse_status(request.response).holder if request.response else None

    # Shutting down.

    async def drain(self) -> None:
        """Waits briefly for pending cancellations and releases. Does not wait for acquires that still have a caller."""
        deadline, idle_polls = now() + limits.CLOSE, 0
        # Require two idle polls in a row, because a response may trigger a release in the next event loop iteration.
        while idle_polls < 2 and now() < deadline:
            idle_polls = idle_polls + 1 if self.pool.load() <= len(self._acquiring) else 0
            await asyncio.sleep(0 if idle_polls else 0.005)

    async def close(self) -> None:
        self.closed = True
        for request in self._acquiring:
            self._cancel_acquire(request)
        self._acquiring.clear()
        for lease in list(self._active_leases):
            lease.lose("the client was closed")
        try:
            await self.drain()
        finally:
            await self.pool.close()

    def disown(self, why: str) -> None:
        """Closes the engine without using its event loop or sending anything.

        Call this when the loop no longer runs in this process, as in a forked child.
        """
        self.closed = True
        for lease in self._active_leases:
            lease.loss = why
        for connection in self.pool.connections:
            connection.closed = True
            if connection.socket:
                connection.socket.close()


_engines: weakref.WeakSet[Engine] = weakref.WeakSet()
# Engines inherited through fork(). They are kept alive because closing their event loops would affect the epoll
# instance that they share with the parent.
_inherited: list[Engine] = []


def _after_fork() -> None:
    """Closes the inherited sockets in a forked child.

    Otherwise the child would keep the connections open after the parent died, and the parent's waiting acquires would
    stay queued on the server.
    """
    for engine in _engines:
        engine.inherited = True
        engine.disown("it belongs to the parent of this forked process")
        _inherited.append(engine)
    _engines.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
