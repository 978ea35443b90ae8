"""What the blocking and asyncio drivers have in common."""

from __future__ import annotations

import contextvars
import os
import random
from collections.abc import Callable
from typing import Protocol

from .._arguments import Settings
from .._clock import TRUSTED_FRACTION, now
from .._core.core import Core
from .._core.router import Config, Router
from .._core.server_selection import Address, Endpoint
from .._credentials import Credentials
from .._errors import Invalid
from .._reporter import Reporter, in_hook
from .native import Registry
from .network import Network, Post

FORKED = "it belongs to the parent of this forked process"
drivers = Registry()


class NetworkFactory(Protocol):
    def __call__(self, router: Router, tls: Credentials | None, post: Post) -> Network:
        ...

    def numeric_address(self, endpoint: Endpoint) -> Address | None:
        ...


class Driver:
    """Runs a core in one process. A forked child disowns its copy and creates a new driver."""

    def __init__(self, settings: Settings, reporter: Reporter, network: NetworkFactory) -> None:
        if settings.refusal:
            raise Invalid(settings.refusal)
        endpoints = {each: network.numeric_address(each) for each in settings.endpoints}
        # The generator is seeded by the system, so it neither disturbs nor repeats the application's or a parent's numbers.
        config = Config(endpoints, settings.name(), random.Random(), os.urandom, all_events=reporter.hook is not None)
        if settings.tls:
            config = config._replace(tls=True, reload_tls=settings.tls.refresh)
        self.pid = os.getpid()
        self.core = Core(config, now(), TRUSTED_FRACTION)
        self.network = network(self.core.router, settings.tls, self.post)
        self.reporter = reporter
        self.pin: Callable[[], object] = object  # Returns what keeps the driver open, or None if it is closing for lack of use.
        self.disowned: str | None = None  # why this driver can no longer run
        # The limit of each lock whose block is running, by its key and by the thread or task that entered the block.
        self.blocks: dict[tuple[bytes, object], int] = {}
        drivers.add(self)

    def post(self, function: Callable[[], object]) -> None:
        """Has an idempotent function called in the next iteration. Any thread may call this."""
        raise NotImplementedError

    def catch_up(self) -> None:
        """Runs an overdue iteration in the calling thread, if that is possible."""
        raise NotImplementedError

    def _recover(self) -> None:
        """Repairs the core after an exception has interrupted an iteration, and handles the input that was left unread."""
        self.core.recover()
        self.network.update_watched()
        for connection in list(self.core.router.connections):
            if connection.input:
                connection.receive()

    def disown(self, why: str) -> None:
        """Gives up the locks and descriptors without running the core or sending anything."""
        if not self.disowned:
            self.disowned = why
            self.core.closed = True
            for lease in self.core.all_leases():
                lease.loss = lease.loss or why
            self.network.disown()

    def is_disowned(self) -> bool:
        """Also detects a fork that ran no at-fork hooks, as in uWSGI."""
        if self.pid != os.getpid():
            self.disown(FORKED)
        return self.disowned is not None

    def deliver_events(self) -> None:
        events = self.core.router.events
        while events and not in_hook.get():  # The call that is running the hook, or a later one, delivers the rest.
            try:
                event = events.popleft()
            except IndexError:  # Another thread was faster.
                return
            contextvars.Context().run(self.reporter.report, event)  # The caller may be serving an unrelated request.


def _after_fork() -> None:
    """Closes the inherited sockets in a forked child.

    Otherwise the child would keep the connections open after the parent died, and the parent's waiting acquires would
    stay queued on the server.
    """
    for driver in drivers.members():
        driver.disown(FORKED)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)
