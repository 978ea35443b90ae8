"""Tests loquet.Client. The conformance suite covers the wire behavior that all clients share."""

import asyncio
import contextlib
import functools
import gc
import pickle
import queue
import runpy
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import loquet
from loquet._io.blocking import BlockingDriver
from support import TIMEOUT, Case, lqserver, until


class Threads(Case):
    def setUp(self):
        super().setUp()
        self.client = self.open()

    def test_thousands_of_sleeping_callers_are_never_woken_together(self):
        """They would all await the GIL, and use up the CPU with that."""
        driver, gate = BlockingDriver(self.client._settings, self.client._reporter, self.client._network), mock.Mock()
        self.addCleanup(driver.disown, "the test has ended")
        callers = [(number, gate) for number in range(2000)]
        driver._active.update(dict.fromkeys(callers))
        self.assertLessEqual(round(sum(1 / driver._sleep_seconds(each) for each in callers)), 100)
        self.assertEqual(driver._sleep_seconds((threading.main_thread().ident, gate)), 1)
        driver._leaving.update(dict.fromkeys(callers))
        driver._wake_leaving()
        self.assertEqual((gate.release.call_count, list(driver._leaving)), (2, callers[1:]))
        driver._leaving = dict.fromkeys(callers[:64])  # A few must not take turns with a thread that computes.
        driver._wake_leaving()
        self.assertEqual((gate.release.call_count, driver._leaving), (2 + 64, {}))

    def test_mutual_exclusion_among_threads(self):
        def work(_):
            with self.client.lock("k", wait=TIMEOUT) as lock:
                seen.append(lock.token)
                time.sleep(0.0001)
                seen.append(lock.token)

        seen = []
        with ThreadPoolExecutor(50) as pool:
            list(pool.map(work, range(200)))
        self.assertEqual(seen, sorted(seen))
        self.assertEqual(len(set(seen)), 200)

    def test_held_names_the_holder_and_can_be_pickled(self):
        lock = self.other.lock("k", limit=loquet.SHARED)
        self.client.lock("k", limit=2)
        self.assertIsNone(self.client.try_lock("k"))
        with mock.patch("loquet._limits.HOLDER_QUERY_TIMEOUT", TIMEOUT), \
                self.assertRaisesRegex(loquet.Held, "by other for .* and by 1 other") as caught:
            self.client.lock("k")
        holder = pickle.loads(pickle.dumps(caught.exception)).holder
        self.assertEqual((holder.name, holder.identity, holder.holders, holder.limit), ("other", "127.0.0.1", 2, 2))
        self.assertEqual(self.client.status("k", 2), loquet.Status(holders=2, waiters=0, holder=None))
        self.assertRaisesRegex(TypeError, "adopt", pickle.dumps, lock)

    def test_released_early_by_another_thread(self):
        with self.client.lock("k") as lock, ThreadPoolExecutor() as pool:
            pool.submit(lock.release).result()
        self.assertEqual((lock.held, lock.remaining, lock.lost.is_set(), self.other.who("k")), (False, 0, False, None))
        self.assertRaisesRegex(loquet.Lost, "was released", lock.__enter__)

    def test_loss_is_reported_to_the_holder(self):
        reported = queue.Queue()
        with self.assertRaises(loquet.Lost) as caught:
            with self.client.lock("k", lease=3, on_lost=lambda error: reported.put((type(error), self.client.who("k")))) as lock:
                self.force_release("k", lock.token)
                self.assertTrue(lock.lost.wait(TIMEOUT))
                self.assertRaises(loquet.Lost, lock.check)
        self.assertIsNone(caught.exception.__cause__)
        self.assertEqual(reported.get(timeout=TIMEOUT), (loquet.Lost, None))

    def test_exception_precedence_on_block_exit(self):
        for raised, is_lost, seen in [(KeyError, False, KeyError), (KeyError, True, loquet.Lost), (SystemExit, True, SystemExit)]:
            with self.assertRaises(seen) as caught, self.client.lock("k") as lock:
                if is_lost:
                    self.force_release("k", lock.token)
                raise raised
            self.assertIsInstance(caught.exception.__cause__ or caught.exception, raised)
            self.assertIsNone(self.other.who("k"))

    def test_failed_release_only_logs_a_warning(self):
        lock = self.client.lock("k")
        self.server.kill()
        with self.assertLogs("loquet", "WARNING") as logs, mock.patch("loquet._limits.REQUEST_TIMEOUT", 0.1), lock:
            pass
        self.assertIn("'k' may stay locked", logs.output[0])
        self.assertRaisesRegex(loquet.Unavailable, self.endpoint + ".*refused", self.other.try_lock, "k")

    def test_suspend_counts_against_the_lease(self):
        lock, real = self.client.lock("k"), time.clock_gettime
        with mock.patch("loquet._clock._slept", loquet._clock._slept):
            with mock.patch("time.clock_gettime", lambda clock: real(clock) + 60 * (clock == time.CLOCK_BOOTTIME)):
                until(lambda: not lock.held)
                self.client.close()

    def test_time_goes_on_if_a_restore_sets_the_clocks_back(self):
        clock, real = runpy.run_path(loquet._clock.__file__)["now"], time.clock_gettime
        before = clock()
        with mock.patch("time.clock_gettime", lambda which: real(which) - 3600):
            until(lambda: before + 0.01 < clock() < before + 3600)

    def test_decorator(self):
        @self.client.locked("k")
        def job(a, *, b):
            return a, b, loquet.current_lock().key, self.other.try_lock("k")

        async def coroutine():
            pass

        self.assertEqual((job.__name__, job(1, b=2), self.other.who("k")), ("job", (1, 2, "k", None), None))
        self.assertRaises(loquet.Invalid, loquet.current_lock)
        self.assertRaises(loquet.Invalid, self.client.locked, job)
        for lazy in (coroutine, lambda: (yield)):
            self.assertRaises(TypeError, self.client.locked("k"), lazy)

    def test_wrapped_coroutines_and_generators_are_rejected(self):
        def wrapped(function, finish=lambda result: result):
            return functools.wraps(function)(lambda: finish(function()))

        async def coroutine():
            return loquet.current_lock().held

        def generator():
            yield loquet.current_lock().held

        locked = self.client.locked("k")
        for lazy in (wrapped(coroutine), wrapped(generator), contextlib.contextmanager(generator)):
            self.assertRaisesRegex(TypeError, "after its lock was released", locked(lazy))
        self.assertEqual((locked(wrapped(coroutine, asyncio.run))(), locked(wrapped(generator, list))()), (True, [True]))

    def test_an_inner_block_does_not_release_under_the_outer(self):
        with self.client.lock("k") as lock:
            with self.assertRaisesRegex(loquet.Invalid, "already"), lock:
                pass
            lock.check()

    def test_close_aborts_calls_and_notifies_holders(self):
        lock = self.client.lock("k")
        with ThreadPoolExecutor() as pool:
            waiting = pool.submit(self.client.lock, "k", wait=TIMEOUT)
            self.await_waiters("k", 1)
            self.client.close()
            self.assertIsInstance(waiting.exception(), loquet.Closed)
        self.await_waiters("k", 0)
        self.assertTrue(lock.lost.is_set())
        self.assertRaisesRegex(loquet.Lost, "closed", lock.release)
        self.assertRaises(loquet.Closed, self.client.lock, "k")

    def test_a_dropped_client_lives_as_long_as_its_lock(self):
        before = set(threading.enumerate())
        with loquet.Client(self.endpoint).lock("k"):
            gc.collect()
        until(lambda: gc.collect() >= 0 and set(threading.enumerate()) <= before)

    def test_names_that_hang_are_missing_or_move(self):
        def resolve(host, port, type, flags):
            if host == "hangs" and not flags:
                done.wait()
            if host != "moves" or flags:
                raise socket.gaierror(socket.EAI_NONAME, "no such name")
            return [(socket.AF_INET, type, 0, "", server.address)]

        first, _ = self.serve(*lqserver.ONE_NODE)
        server, done = first, threading.Event()
        self.addCleanup(done.set)
        with mock.patch("socket.getaddrinfo", resolve), mock.patch("loquet._limits.TLS_STAGGER_MAX", 0.05):
            self.assertRaisesRegex(loquet.Unavailable, "cannot resolve host 'missing'", self.open("missing").lock, "k")
            client = self.open("hangs,missing,moves")
            client.lock("k").release()
            server, _ = self.serve(*lqserver.ONE_NODE)
            first.kill()
            self.assertIsNone(client.who("k"))

    def test_a_resolver_may_raise_anything(self):
        client = self.open(self.endpoint.replace("127.0.0.1", "localhost"))
        for kind in (RuntimeError, BaseException):  # pytest.fail raises no Exception.
            with mock.patch("socket.getaddrinfo", side_effect=kind("no network")):
                self.assertRaisesRegex(loquet.Unavailable, kind.__name__ + ".*no network", client.lock, "k")
        client.lock("k", wait=30).release()
