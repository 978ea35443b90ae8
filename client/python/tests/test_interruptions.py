"""Interrupts the client at every line that it executes, as a signal handler or the garbage collector can."""

import asyncio
import contextlib
import gc
import itertools
import os
import socket
import sys
import threading
import warnings
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import loquet
from loquet._io import native
from support import TIMEOUT, Case, until

PACKAGE = os.path.dirname(loquet.__file__)


@contextlib.contextmanager
def at_line(number, handler):
    """Calls `handler` before the given line event in the client. The list that is yielded then names that line."""
    def trace(frame, event, _):
        if not frame.f_code.co_filename.startswith(PACKAGE):
            return None
        if event == "line" and next(counter) == number:
            place.append(f"{os.path.basename(frame.f_code.co_filename)}:{frame.f_code.co_name}:{frame.f_lineno}")
            handler()
        return trace

    counter, place = itertools.count(), []
    gc.disable()  # Python would swallow an exception in a finalizer.
    sys.settrace(trace)
    try:
        yield place
    finally:
        sys.settrace(None)
        gc.enable()


def interrupt():
    raise KeyboardInterrupt


def lines():
    """Returns the line events to interrupt at: all of them with LQ_LONG, and otherwise a sample."""
    return range(0, 100_000, 1 if os.environ.get("LQ_LONG") else 11)


class Interruptions(Case):
    def setUp(self):
        super().setUp()
        warnings.simplefilter("ignore", ResourceWarning)  # An interrupted constructor leaves its socket to the collector.
        patch = mock.patch("loquet._limits.CLOSE_TIMEOUT", 0.05)  # An interrupted request may never be sent, so closing would wait.
        patch.start()
        self.addCleanup(patch.stop)

    def warm_client(self):
        client = loquet.Client(self.endpoint)
        client.lock("warm", wait=TIMEOUT).release()
        client.lock("warm", wait=TIMEOUT).release()
        return client

    def assert_freed(self, key, place):
        with self.subTest(place):
            until(lambda: self.other.status(key) == loquet.Status(0, 0, None))

    def test_an_interrupted_acquire_leaks_no_lock(self):
        for is_warm, options in ((True, {}), (False, {"wait": TIMEOUT})):
            for number in lines():
                with self.warm_client() if is_warm else loquet.Client(self.endpoint) as client:
                    lock = None
                    with contextlib.suppress(KeyboardInterrupt), at_line(number, interrupt) as place:
                        lock = client.lock("k", lease=200, **options)
                    if lock:
                        lock.release()
                    if not place:
                        break
                    client.lock("k", wait=TIMEOUT).release()
                    self.assert_freed("k", place)
            self.assertGreater(number, 100)

    def test_an_interrupted_release_is_completed_or_can_be_repeated(self):
        for number in lines():
            with self.warm_client() as client:
                lock = client.lock("k", lease=200)
                with contextlib.suppress(KeyboardInterrupt), at_line(number, interrupt) as place:
                    lock.release()
                if number < 10:  # The method had not begun its work.
                    lock.release()
                self.assert_freed("k", place)
                client.lock("k").release()
            if not place:
                break

    def test_an_interrupted_lock_set_or_election_leaks_no_lock(self):
        calls = (lambda client: client.lock_all(["j", "k"], lease=200), lambda client: client.election("k", lease=200).campaign("v"),
                 lambda client: client.election("k", lease=200).run("v", bool))
        for call in calls:
            for number in lines():
                with self.warm_client() as client:
                    lock = None
                    with contextlib.suppress(KeyboardInterrupt), at_line(number, interrupt) as place:
                        lock = call(client)
                    if lock:
                        lock.release()
                    if not place:
                        break
                    client.lock_all(["j", "k"], wait=TIMEOUT).release()
                    self.assert_freed("k", place)
            self.assertGreater(number, 50)

    @mock.patch.multiple("loquet._limits", RESTART_DELAY_MIN=0.001, RESTART_DELAY_MAX=0.001)
    def test_observers_and_campaigns_outlast_the_interruption_of_another_call(self):
        async def follow():
            async for state in election.observe():
                values.append(state.leader and state.leader.text)

        async def take_turn(value):
            campaign = asyncio.ensure_future(election.campaign(value))
            await asyncio.sleep(0)
            held.release()
            leadership = await campaign
            while value not in values:
                assert not follower.done(), follower.exception()
                await asyncio.sleep(0.001)
            await leadership.resign()

        def strike():
            caller = sys._getframe(2)
            while caller and caller.f_code.co_name != "_iterate":
                caller = caller.f_back
            if caller and not asyncio.current_task(loop):  # Only the core's callbacks are interrupted, not the tasks.
                raise KeyboardInterrupt

        loop, client, values = asyncio.new_event_loop(), loquet.AsyncClient(self.endpoint), []
        election, follower = client.election("k", lease=1), loop.create_task(follow())
        for number in range(0, 1200, 1 if os.environ.get("LQ_LONG") else 97):
            held = self.other.lock("k", wait=TIMEOUT)
            turn = loop.create_task(asyncio.wait_for(take_turn(str(number)), TIMEOUT))
            with contextlib.suppress(KeyboardInterrupt, loquet.Unknown), at_line(number, strike) as place:
                loop.run_until_complete(turn)
            with self.subTest(place), contextlib.suppress(loquet.Unknown):  # The resignation may be interrupted.
                loop.run_until_complete(turn)
            self.assertIn(str(number), values, place)
            loop.run_until_complete(loop.run_until_complete(client.lock("k", wait=TIMEOUT)).release())
        loop.run_until_complete(client.aclose())
        self.assertRaises(loquet.Closed, loop.run_until_complete, follower)
        loop.close()

    def test_a_timeout_from_a_handler_is_not_mistaken_for_a_socket_error(self):
        def time_out():
            raise TimeoutError("the job took too long")

        for number in lines():
            with self.warm_client() as client:
                raised = False
                try:
                    with at_line(number, time_out) as place:
                        client.lock(f"k{number}", wait=TIMEOUT).release()
                except TimeoutError:
                    raised = True
            if not place:
                break
            self.assertTrue(raised, place)

    def test_an_exception_in_another_thread_neither_repeats_nor_loses_bytes(self):
        """Task queues enforce time limits with PyThreadState_SetAsyncExc, which strikes after a system call returns."""
        def transfer(number):
            ours, theirs = socket.socketpair()
            with ours, theirs:
                ours.setblocking(False)
                theirs.sendall(b"grant")
                calls, unsent, received = native.gil_holding_calls.bind(ours.fileno(), 64), bytearray(b"acquire"), bytearray()
                with contextlib.suppress(KeyboardInterrupt), at_line(number, interrupt) as place:
                    calls.send(unsent)
                    calls.receive(received.extend)
                if unsent:
                    calls.send(unsent)
                with contextlib.suppress(BlockingIOError):
                    calls.receive(received.extend)
                self.assertEqual((theirs.recv(64), received), (b"acquire", b"grant"), place)
            return place

        self.assertGreater(next(number for number in range(100) if not transfer(number)), 4)

    def test_an_interrupted_event_loop_leaks_no_lock(self):
        for number in lines():
            loop, client = asyncio.new_event_loop(), loquet.AsyncClient(self.endpoint)
            loop.run_until_complete(client.who("k"))
            task = loop.create_task(client.lock(key := f"k{number}", lease=200))
            with contextlib.suppress(KeyboardInterrupt), at_line(number, interrupt) as place:
                loop.run_until_complete(task)
            task.cancel()
            [result] = loop.run_until_complete(asyncio.gather(task, return_exceptions=True))
            if isinstance(result, loquet.AsyncLock):
                loop.run_until_complete(result.release())
            with self.subTest(place):
                loop.run_until_complete(loop.run_until_complete(client.lock(key, wait=TIMEOUT)).release())
            loop.run_until_complete(client.aclose())
            loop.close()
            if not place:
                break

    def test_a_handler_may_use_the_client_at_any_point(self):
        def handler():
            held.renew(100)
            with client.lock("inner", wait=TIMEOUT):
                held.release()
            seen.append((self.other.who("held") if threading.current_thread() is threading.main_thread() else None, held.held))

        def cycle(number):
            with at_line(number, handler) as place:
                client.lock("k").release()
            return place

        with ThreadPoolExecutor(1) as pool:
            for run in (cycle, lambda number: pool.submit(cycle, number).result(TIMEOUT)):
                for number in lines():
                    with self.warm_client() as client:
                        held, seen = client.lock("held", renew=False), []
                        if not (place := run(number)):
                            held.release()
                            break
                        self.assertEqual(seen, [(None, False)], place)
                        self.assert_freed("held", place)

    def test_a_handler_may_release_a_lock_set_or_cancel_an_election_at_any_point(self):
        def handler():
            held.renew(100)
            held.release()
            seen.extend(map(self.other.who, "ab"))

        for number in lines():
            with self.warm_client() as client:
                held, seen = client.lock_all(["a", "b"], renew=False), []
                with at_line(number, handler) as place:
                    client.who("k")
                if not place:
                    break
                self.assertEqual(seen, [None, None], place)
        for number in lines():
            with self.warm_client() as client:
                election = client.election("k", lease=200)
                with at_line(number, election.cancel) as place:
                    election.run("v", lambda leadership: self.assertTrue(not place or leadership.lost.wait(TIMEOUT)))
                self.assert_freed("k", place)
            if not place:
                break

    def test_a_handler_may_close_the_client_at_any_point(self):
        for number in lines():
            client = self.warm_client()
            with contextlib.suppress(loquet.Closed), at_line(number, client.close) as place:
                client.lock(f"k{number}")
            client.close()
            if not place:
                break

    def test_a_slow_handler_in_the_main_thread_holds_up_no_other_lock(self):
        def handler():
            pool.submit(held.renew).result(TIMEOUT)

        client = self.open()
        with ThreadPoolExecutor(1) as pool, client.lock("held") as held:
            for number in lines():
                with at_line(number, handler) as place:
                    client.lock("k").release()
                if not place:
                    break

    def test_a_fork_without_hooks_at_any_point_in_another_thread(self):
        self.finish(self.start("""
            import asyncio, logging, os, signal, threading
            os.register_at_fork = lambda **hooks: None  # uWSGI forks without running the hooks.
            import loquet
            client, going = loquet.Client(), True
            parent = client.lock("parent")
            def churn():
                while going:
                    client.lock("busy", wait=30).release()
                    parent.lost.is_set()
            def use_in_child():
                signal.alarm(30)
                assert not parent.held and parent.lost.is_set()
                try:
                    parent.release()
                except loquet.Lost as error:
                    assert "forked" in str(error) and not error.certain
                    client.lock("busy", wait=30).release()
                    client.close()
                    os._exit(0)
            threads = [threading.Thread(target=churn) for _ in range(3)]
            [each.start() for each in threads]
            for _ in range(10):
                if os.fork() == 0:
                    use_in_child()
                    os._exit(1)
                assert os.wait()[1] == 0
            going = False
            [each.join() for each in threads]
            parent.renew()
        """))
