"""Leases while the system corrects a clock: neither client nor server may measure leases by that clock. LQ_SLEW_LIB
names the library that stands in for such a clock (tests/support/faults/clock_slew_preload.c); it exaggerates, so that short leases show the
fault."""

import pathlib
import time
import unittest

from tests.clients.cli.clicase import CliCase, boottime, stat_of
from tests.support import lqprograms, lqserver
from tests.support.lqadmin import Single

SERVER = pathlib.Path(lqprograms.path_of("LOQUETD"))
IS_SANITIZED = SERVER.exists() and b"__asan_init" in SERVER.read_bytes()


def slewed(percent):
    return {"LD_PRELOAD": lqprograms.find("LQ_SLEW_LIB"), "LQ_SLEW_PERCENT": str(percent)}


@unittest.skipIf(IS_SANITIZED, "sanitizers want to be loaded first")
class SlewedServer(CliCase):
    serverless = True

    def test_a_lease_is_not_cut_short(self):
        """Its clock is fast by half, so 2 s would be over after 1.3."""
        lqserver.extra_environment.update(slewed(50))
        self.addCleanup(lqserver.extra_environment.clear)
        self.server = self.enterContext(Single())
        holder, waiter = self.connect(), self.connect()
        began = time.monotonic()
        self.assertEqual(holder.acquire(b"k", 1, 0, 2).op, "A")
        self.assertEqual(waiter.acquire(b"k", 2, 10, 2).op, "A")
        self.assertGreaterEqual(time.monotonic() - began, 1.998)

    def test_it_tells_the_operator(self):
        """A clock that shows ten minutes after each second."""
        lqserver.extra_environment.update(slewed(60000))
        self.addCleanup(lqserver.extra_environment.clear)
        self.server = self.enterContext(Single())
        connection = self.connect()

        def told():
            connection.ping(1)  # its loop looks at timers when something happens
            return any("corrects this machine's clock" in line for line in self.server.lines)

        self.until(told, "a warning")


@unittest.skipIf(IS_SANITIZED, "sanitizers want to be loaded first")
class SlewedClient(CliCase):
    """Its clock is slow by half, so a lease of 2 s would seem to last for 4."""

    def start_holder(self, *options):
        environment = {**self.environment, **slewed(-50)}
        command = ("env", "-u", "LD_PRELOAD", *self.holder("stubborn"))
        return self.start("run", "--lease", 2, *options, "k", "--", *command, env=environment)

    def assertGoneBy(self, run, moment):
        (pid,) = self.held_by()
        self.assertSays(run.end(), 76, "'k' was lost")
        self.assertIsNone(stat_of(pid))
        self.assertLess(self.beats()[pid], moment, "lived on after the end of the lease")

    def test_without_renewal(self):
        run = self.start_holder("--no-renew")
        self.held_by()
        self.assertEqual(self.connect().acquire(b"k", 1, 10, 2).op, "A")
        self.assertGoneBy(run, boottime())

    def test_frozen_server(self):
        run = self.start_holder()
        self.held_by()
        self.server.freeze()
        self.assertGoneBy(run, boottime() + 2.0)
        self.server.thaw()
