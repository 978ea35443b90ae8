"""Tests values, elections and observers through the public API."""

import asyncio
import gc
import pickle
import queue
import signal
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor

import loquet
from loquet.testing import FakeServer
from support import TIMEOUT, Case, until


class Fake(unittest.TestCase):
    def setUp(self):
        self.executor = ThreadPoolExecutor(4)
        self.addCleanup(self.executor.shutdown)
        self.server = FakeServer()
        self.addCleanup(self.server.close)
        self.client = self.server.client(name="app")
        self.election = self.client.election("k")


class Values(Fake):
    def test_every_acquire_takes_a_value(self):
        @self.client.locked("k", value="é")
        def decorated():
            return self.server.holders("k")[0].value

        self.assertEqual(decorated(), "é".encode())
        for acquire in (self.client.lock, self.client.try_lock, lambda key, value: self.client.lock_all([key], value=value)):
            for value in (b"\n" * 1024, bytearray(b"\xff"), b""):
                with acquire("k", value=value):
                    self.assertEqual(self.election.leader().leader.value, value)

    def test_invalid_values_are_refused_locally(self):
        self.server.set_available(False)
        for value in (b"x" * 1025, "é" * 513, "\ud800", 0, 5, ["x"]):
            for call in (self.client.lock, self.client.locked):
                self.assertRaisesRegex(loquet.Invalid, "^value", call, "k", value=value)
            self.assertRaisesRegex(loquet.Invalid, "^value", self.election.campaign, value)

    def test_hostile_text_is_escaped(self):
        self.server.hold("k", name="\x1b[2J\u202e", value="\x1b[2J\n\u202e".encode() + b"\xff")
        state = self.election.leader()
        self.assertEqual((state.leader.text, pickle.loads(pickle.dumps(state))), ("\x1b[2J\n\u202e\ufffd", state))
        for text in (str(state), str(state.leader), repr(self.server.holders("k"))):
            self.assertTrue(text.isprintable(), ascii(text))


class Observers(Fake):
    def test_a_slow_reader_gets_the_latest_state_and_a_skipped_reset(self):
        with self.election.observe() as observer:
            self.assertEqual((next(observer).leader, self.server.watches("k")), (None, 1))
            self.server._state.instance += 2
            self.server.hold("k", value="skipped").release()
            self.server.hold("k", value="latest")
            self.client.who("k")
            state = next(observer)
            self.assertEqual((state.leader.text, state.reset), ("latest", True))
            self.server.expire("k")
            self.assertFalse(next(observer).reset)
        self.assertEqual(list(observer), [])
        until(lambda: self.server.watches("k") == 0)

    def test_leaving_a_loop_ends_the_watch_without_the_garbage_collector(self):
        gc.disable()
        self.addCleanup(gc.enable)
        for _ in self.election.observe():
            break
        until(lambda: self.server.watches("k") == 0)

    def test_another_thread_can_end_the_iteration(self):
        for end in (lambda observer: observer.close(), lambda observer: self.election.cancel()):
            next(observer := self.election.observe())
            rest = self.executor.submit(list, observer)
            until(lambda: observer._watch[1].readers)
            end(observer)
            self.assertEqual(rest.result(TIMEOUT), [])
            until(lambda: self.server.watches("k") == 0)

    def test_closing_the_client_ends_all_calls(self):
        self.server.hold("k")
        calls = [self.executor.submit(list, self.election.observe()), self.executor.submit(self.election.run, "v", self.fail)]
        until(lambda: self.server.watches("k") and self.server.waiters("k"))
        self.client.close()
        self.assertEqual([(type(each.exception(TIMEOUT)), each.exception().key) for each in calls], [(loquet.Closed, "k")] * 2)


class Campaigns(Fake):
    def test_cancel_ends_present_and_later_calls(self):
        self.server.hold("k")
        campaign = self.executor.submit(self.election.campaign, "v")
        until(lambda: self.server.waiters("k"))
        self.election.cancel()
        self.assertIsInstance(campaign.exception(TIMEOUT), loquet.Canceled)
        until(lambda: not self.server.waiters("k"))
        self.server.expire("k")
        self.assertRaises(loquet.Canceled, self.election.campaign)
        self.election.run("v", self.fail)
        self.assertEqual((list(self.election.observe()), self.server.holders("k")), ([], []))

    def test_cancel_leaves_a_returned_leadership_alone(self):
        with self.election.campaign("v") as leadership:
            self.election.cancel()
            leadership.renew()
        self.assertEqual(self.server.holders("k"), [])

    def test_run_campaigns_again_after_each_loss(self):
        def lead(leadership):
            tokens.append(leadership.token)
            if len(tokens) < 4:
                self.server.force_release("k")
            if len(tokens) == 2:
                leadership.check()
            if len(tokens) == 3:
                raise OSError("fenced")

        tokens = []
        with self.assertLogs("loquet", "WARNING") as logs:
            self.election.run("v", lead)
        self.assertEqual((len(set(tokens)), self.server.holders("k")), (4, []))
        self.assertEqual([type(each.exc_info[1]) for each in logs.records if each.exc_info], [OSError])

    def test_run_resigns_if_the_callback_fails(self):
        for error in (OSError(), KeyboardInterrupt(), loquet.Lost("another lock")):
            def lead(leadership):
                raise error

            self.assertRaises(type(error), self.election.run, "v", lead)
            self.assertEqual(self.server.holders("k"), [])

    def test_a_canceled_run_keeps_the_key_until_its_callback_returns(self):
        def lead(leadership):
            steps.put("leading")
            steps.put(leadership.lost.wait(TIMEOUT))
            finish.wait(TIMEOUT)
            leadership.check()

        steps, finish = queue.Queue(), threading.Event()
        run = self.executor.submit(self.election.run, "v", lead)
        steps.get(timeout=TIMEOUT)
        self.election.cancel()
        self.assertEqual((steps.get(timeout=TIMEOUT), self.election.leader().holders), (True, 1))
        finish.set()
        self.assertEqual((run.result(TIMEOUT), self.server.holders("k")), (None, []))


class Asyncio(Fake):
    def play(self, scenario):
        async def main():
            async with self.server.async_client() as client:
                await asyncio.wait_for(scenario(client.election("k")), TIMEOUT)
                await self.until(lambda: not self.server.watches("k") and not self.server.waiters("k"))
                self.assertEqual(asyncio.all_tasks(), {asyncio.current_task()})

        asyncio.run(main())

    @staticmethod
    async def until(holds):
        await asyncio.to_thread(until, holds)

    def test_a_timeout_loses_no_state_and_a_canceled_task_no_watch(self):
        async def follow(election):
            async for _ in election.observe():
                pass

        async def scenario(election):
            async with election.observe() as observer:
                await observer.__anext__()
                with self.assertRaises(asyncio.TimeoutError):
                    await asyncio.wait_for(observer.__anext__(), 0.01)
                async with election.campaign("v"):
                    self.assertEqual((await observer.__anext__()).leader.text, "v")
            await self.until(lambda: not self.server.watches("k"))
            self.task = asyncio.ensure_future(follow(election))  # keeps the traceback
            await self.until(lambda: self.server.watches("k"))
            self.task.cancel()

        gc.disable()
        self.addCleanup(gc.enable)
        self.play(scenario)

    def test_run_survives_a_loss_but_not_a_cancellation_that_coincides_with_one(self):
        async def scenario(election):
            async def lead(leadership):
                steps.append("start")
                self.server.force_release("k")
                if len(steps) > 2:
                    run.cancel()
                try:
                    await asyncio.Event().wait()
                finally:
                    steps.append("end")

            await asyncio.wait([run := asyncio.ensure_future(election.run("v", lead))])
            self.assertTrue(run.cancelled())

        steps = []
        self.play(scenario)
        self.assertEqual(steps, ["start", "end"] * 2)

    def test_run_resigns_when_it_is_canceled_at_any_step(self):
        async def scenario(election):
            async def lead(leadership):
                led.append(True)
                await asyncio.Event().wait()

            for steps in range(20):
                run = asyncio.ensure_future(election.run("v", lead))
                for _ in range(steps):
                    await asyncio.sleep(0)
                run.cancel()
                await asyncio.wait([run])
                await self.until(lambda: not self.server.holders("k"))

        led = []
        self.play(scenario)
        self.assertTrue(0 < len(led) < 20, led)

    def test_run_resigns_if_the_callback_fails(self):
        async def scenario(election):
            async def lead(leadership):
                raise OSError

            with self.assertRaises(OSError):
                await election.run("v", lead)
            self.assertEqual(self.server.holders("k"), [])

        self.play(scenario)


class Processes(Case):
    def test_a_signal_handler_can_cancel(self):
        self.other.lock("held")
        calls = {"held": "election.run('v', print)", "free": "election.run('v', lambda leadership: leadership.lost.wait())",
                 "observed": "[print('state') for _ in election.observe()]"}
        programs = [self.start(f"import loquet, signal\nelection = loquet.Client().election({key!r}, lease=200)\n"
                               f"signal.signal(signal.SIGTERM, lambda *_: election.cancel())\n{call}") for key, call in calls.items()]
        until(lambda: self.other.who("held").waiters and self.other.who("free"))
        self.line(programs[-1])
        for program in programs:
            program.send_signal(signal.SIGTERM)
            self.assertEqual(self.finish(program), "")
        self.assertIsNone(self.other.who("free"))

    def test_a_forked_child_neither_observes_nor_campaigns_for_its_parent(self):
        self.assertEqual(self.finish(self.start("""
            import os, loquet
            election = loquet.Client().election("k")
            next(observer := election.observe())
            def lead(leadership):
                assert next(observer).leader.text == "v"
                if os.fork():
                    assert os.wait()[1] == 0
                    leadership.renew()
            try:
                election.run("v", lead)
                assert next(observer).leader is None
            except loquet.Lost as error:
                print(error)
                try:
                    next(observer)
                except loquet.Closed as error:
                    print(error)
                print(next(election.observe()).leader.text)
        """)).splitlines(), ["lock 'k' is no longer held: it belongs to the parent of this forked process",
                             "cannot observe 'k': it belongs to the parent of this forked process", "v"])
