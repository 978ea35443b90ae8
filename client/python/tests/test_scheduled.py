"""Tests what is specific to Python in scheduled calls. The conformance suite tests their rules."""

import asyncio
import inspect
import os
import pickle
import re
import shlex
import signal
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime, timedelta, timezone
from decimal import Decimal
from unittest import mock
from uuid import UUID

import loquet
from doc_examples import ROOT
from loquet._periods import Periods
from loquet.testing import FakeServer
from support import TIMEOUT, Case, until

DAY = timedelta(days=1)


def frozen(day, hour):
    return mock.patch("time.time", return_value=datetime(2027, 1, day, hour, tzinfo=timezone.utc).timestamp())


class WithFake(unittest.TestCase):
    def setUp(self):
        self.server = FakeServer()
        self.addCleanup(self.server.close)
        self.client, self.other = self.server.client(name="one"), self.server.client(name="two")

    def assert_unfinished(self, text):
        with self.assertRaisesRegex(loquet.Unfinished, text) as caught:
            self.other.scheduled("k", once_per=DAY, at="any")(self.fail)()
        self.assertEqual((caught.exception.key, self.server.holders("k")), ("k", []))


class DueTimes(unittest.TestCase):
    def test_the_shared_table(self):
        lines = (ROOT / "tests/clients/due_times.txt").read_text("utf-8").splitlines()
        rows = [shlex.split(line) for line in lines if line.startswith('"')]
        self.assertGreater(len(rows), 500)
        for at, period, *rest in rows:
            with self.subTest(at=at, rest=rest):
                if rest[0] == "refused":
                    self.assertRaisesRegex(loquet.Invalid, re.escape(" ".join(rest[1:])), Periods, at, int(period))
                    continue
                call, due, following = (1000 * int(datetime.strptime(each, "%Y-%m-%dT%H:%M:%S%z").timestamp()) for each in rest[:3])
                lead, offset = 1000 * int(rest[3]), int(rest[4])
                window = range(due - lead, max(following - lead, due + 1))
                self.assertEqual(Periods(at, int(period)).around(call), (due, window, following, offset))

    def test_a_skipped_time_between_two_minutes_is_due_when_the_clocks_jump(self):
        jump = 1000 * int(datetime(2026, 3, 29, 1, tzinfo=timezone.utc).timestamp())
        self.assertEqual(Periods("00:00-06:00 Europe/London", 3630).around(jump - 300_000)[0], jump)

    def test_a_refusal_says_what_to_change(self):
        for at, period, text in (("09:00,17:30 UTC", 86400, "is 510 min"), ("1st 02:00 UTC", 30 * 86400, "is 28 d.*names its day"),
                                 ("02:00 Europe/Atlantis", 86400, "tzdata,.*tzdata-legacy"), ("02:00", 86400, "time zone"),
                                 ("02:00\u00a0UTC", 86400, "24-hour"), ("\x1b\ud800 02:00 UTC", 86400, r"'\\x1b\\ud800'"),
                                 ("any", 1.5, "whole seconds")):
            self.assertRaisesRegex(loquet.Invalid, text, Periods, at, period)


class Blocking(WithFake):
    def test_a_catch_up_leaves_the_next_night_its_run(self):
        job = self.client.scheduled("k", once_per=DAY, at="02:00 UTC")(lambda: loquet.current_run().launched)
        for day, hour in (4, 9), (5, 2):
            with frozen(day, hour):
                self.assertEqual(job(), datetime(2027, 1, day, 2, tzinfo=timezone.utc))

    def test_a_catch_up_on_another_day_does_not_repeat_a_monthly_run(self):
        with frozen(1, 2):
            self.assertEqual(self.client.scheduled("k", once_per=DAY, at="1st 02:00 UTC")(int)(), 0)
        with frozen(9, 14), self.assertLogs("loquet", "WARNING"):
            self.assertIsNone(self.other.scheduled("k", once_per=DAY, at="1st 02:00 UTC")(self.fail)())

    def test_a_decorator_without_at_is_refused(self):
        for client in self.client, self.server.async_client():
            self.assertRaisesRegex(loquet.Invalid, "at is required.*'any'", client.scheduled, "k", once_per=DAY)

    def test_the_fake_server_refuses_the_same_run_in_another_zone(self):
        def call(zone, day, hour, **options):
            with frozen(day, hour):
                return self.client.scheduled("k", at=f"02:00 {zone}", **{"once_per": DAY, **options})(lambda: "ran")()

        self.assertEqual(call("Europe/Berlin", 4, 1), "ran")
        self.assertRaisesRegex(loquet.Invalid, "2027-01-04 01:00:00 UTC on 127.0.0.1 one.*zone.*tzdata", call, "UTC", 4, 2)
        self.assertEqual(call("UTC", 5, 2), "ran")  # All replicas have changed their zone.
        self.assertEqual(call("America/New_York", 5, 7, overdue_after="never"), "ran")

    def test_the_fake_server_lets_an_hourly_job_repeat_an_hour_in_autumn(self):
        job = self.client.scheduled("k", once_per=3600, at="00:30 Europe/London")(int)
        for hour in 0, 1:
            with mock.patch("time.time", return_value=datetime(2026, 10, 25, hour, 30, tzinfo=timezone.utc).timestamp()):
                self.assertEqual(job(), 0)

    def test_a_call_with_data_is_never_skipped(self):
        job = self.client.scheduled("k", once_per=DAY, at="any")(lambda *args, **kwargs: "ran")
        self.assertEqual(job("north"), "ran")
        for argument in "south", b"south", 7, Decimal(7), UUID(int=7), datetime(2027, 1, 4), ["south"], {"tenant": "south"}:
            self.assertRaisesRegex(loquet.Invalid, "other arguments", job, argument)
            self.assertRaisesRegex(loquet.Invalid, "other arguments", job, self, tenant=argument)
        self.assertIsNone(self.other.scheduled("k", once_per=DAY, at="any")(self.fail)(self, None, {}))

    def test_current_run_is_that_of_an_enclosing_command(self):
        with mock.patch.dict(os.environ, LOQUET_RUN_LAUNCHED="1799028000", LOQUET_RUN_ATTEMPT="2"):
            self.assertEqual(loquet.current_run(), loquet.Run(datetime(2027, 1, 4, 2, tzinfo=timezone.utc), 2))
            self.assertEqual(self.client.scheduled("k", once_per=DAY, at="any")(loquet.current_run)().attempt, 1)
        for text in "", "Monday", "9" * 30:
            with mock.patch.dict(os.environ, LOQUET_RUN_LAUNCHED=text):
                self.assertRaisesRegex(loquet.Invalid, "LOQUET_RUN_LAUNCHED", loquet.current_run)

    def test_keeps_the_function_and_passes_its_result(self):
        @self.client.scheduled("k", once_per=DAY, at="any")
        def report(day: int, *, key: str = "x"):
            """Its text."""
            return day, key, loquet.current_lock().key, loquet.current_run()

        self.assertEqual((report.__name__, report.__doc__), ("report", "Its text."))
        self.assertEqual(list(inspect.signature(report).parameters), ["day", "key"])
        *values, run = report(3, key="y")
        self.assertEqual((values, run.attempt, run.launched.tzinfo), ([3, "y", "k"], 1, timezone.utc))
        self.assertRaisesRegex(loquet.Invalid, "scheduled", loquet.current_run)

    def test_runs_again_on_the_next_day_or_once_forgotten(self):
        job = self.client.scheduled("k", once_per=DAY, at="any")(lambda: "ran")
        self.assertEqual([job(), job(), self.server.forget("k"), self.server.forget("k"), job()], ["ran", None, True, False, "ran"])
        with mock.patch("time.time", return_value=time.time() + 86400):
            self.assertEqual(job(), "ran")
        self.assertRaisesRegex(loquet.Unfinished, "a later one", job)

    def test_refuses_wrong_arguments_and_functions(self):
        def generator():
            yield

        async def coroutine():
            pass

        for arguments in ({"once_per": "1d"}, {"once_per": True}, {"once_per": float("nan")}, {"wait": -1}, {"lease": 0}, {"max_hold": 0},
                          {"key": "a\0b"}, {"key": generator}, {"take_over": "false"}, {"take_over": 1}, {"at": 2}, {"at": None},
                          {"overdue_after": "2h"}, {"overdue_after": 0}, {"overdue_after": False}, {"overdue_after": 367 * DAY}):
            with self.assertRaisesRegex(loquet.Invalid, next(iter(arguments))):
                self.client.scheduled(**{"key": "k", "once_per": DAY, "at": "any", **arguments})
        blocking, awaiting = (each.scheduled("k", once_per=DAY, at="any") for each in (self.client, self.server.async_client()))
        self.assertRaisesRegex(TypeError, "generator", blocking, generator)
        self.assertRaisesRegex(TypeError, "use AsyncClient.scheduled", blocking, coroutine)
        self.assertRaisesRegex(TypeError, "use Client.scheduled", awaiting, print)
        self.assertRaisesRegex(TypeError, "use AsyncClient.scheduled", blocking(lambda: coroutine()))
        self.assert_unfinished("status 1\\.")

    def test_passes_any_exception_on(self):
        for error, status in ((StopIteration(), 1), (loquet.Lost("another lock"), 1), (SystemExit(0), 143)):
            self.server.forget("k")
            with self.assertRaises(type(error)) as caught:
                self.client.scheduled("k", once_per=DAY, at="any")(mock.Mock(side_effect=error))()
            self.assertIs(caught.exception, error)
            self.assert_unfinished(f"on 127.0.0.1 one has failed with status {status}\\.")

    def test_a_loss_has_the_exception_as_its_cause(self):
        @self.client.scheduled("k", once_per=DAY, at="any")
        def job():
            self.server.expire("k")
            raise KeyError()

        with self.assertRaises(loquet.Lost) as caught:
            job()
        self.assertIsInstance(caught.exception.__cause__, KeyError)
        self.assert_unfinished("was lost")

    def test_takes_over_on_the_fake_server(self):
        @self.client.scheduled("k", once_per=DAY, at="any")
        def failing():
            runs.append(loquet.current_run())
            runs.append(pool.submit(self.other.scheduled("k", once_per=DAY, at="any", take_over=True)(loquet.current_run)))
            until(lambda: self.server.waiters("k"))
            raise KeyError()

        runs = []
        with ThreadPoolExecutor() as pool:
            self.assertRaises(KeyError, failing)
        self.assertEqual(runs[1].result(), loquet.Run(runs[0].launched, 2))


class Awaiting(WithFake):
    def call(self, job, meanwhile=None):
        async def main():
            async with self.server.async_client() as client:
                task = asyncio.ensure_future(client.scheduled("k", once_per=DAY, at="any")(job)())
                if meanwhile:
                    await meanwhile(task)
                return await task

        return asyncio.run(main())

    def test_a_job_that_returns_its_work_has_failed(self):
        async def job():
            return asyncio.sleep(0)

        self.assertRaisesRegex(TypeError, "await it", self.call, job)
        self.assert_unfinished("status 1\\.")
        self.assertRaisesRegex(TypeError, "await it", asyncio.run, self.server.async_client().locked("k")(job)())

    def test_a_timeout_inside_the_job_is_no_cancellation(self):
        async def job():
            asyncio.current_task().cancel()  # Libraries time out like this, and not all of them call uncancel().
            with self.assertRaises(asyncio.CancelledError):
                await asyncio.sleep(TIMEOUT)
            return loquet.current_run().attempt, loquet.current_lock().key

        self.assertEqual(self.call(job), (1, "k"))

    def test_an_exit_is_recorded_before_it_ends_the_loop(self):
        async def job():
            raise SystemExit(3)

        self.assertRaises(SystemExit, self.call, job)
        self.assert_unfinished("status 143")

    def test_the_end_of_the_loop_lets_the_job_clean_up(self):
        async def job():
            try:
                seen.append("started")
                await asyncio.sleep(TIMEOUT)
            finally:
                await asyncio.sleep(0.01)
                seen.append("cleaned")

        async def main():
            seen.append(asyncio.ensure_future(self.server.async_client().scheduled("k", once_per=DAY, at="any")(job)()))
            while "started" not in seen:
                await asyncio.sleep(0.001)

        seen = []
        asyncio.run(main())
        self.assertIn("cleaned", seen)
        self.assert_unfinished("status 143")

    def test_a_cancellation_during_the_finish_still_records_the_success(self):
        async def job():
            self.server.set_available(False)
            ended.append(True)

        async def cancel(task):
            while not ended:
                await asyncio.sleep(0.001)
            await asyncio.sleep(0.05)
            task.cancel()
            await asyncio.sleep(0.05)
            self.server.set_available(True)

        ended = []
        self.assertRaises(asyncio.CancelledError, self.call, job, cancel)
        self.assertIsNone(self.other.scheduled("k", once_per=DAY, at="any")(self.fail)())


class Processes(Case):
    def test_a_job_that_was_decorated_before_a_fork_runs_in_the_child(self):
        program = self.start("""
            import loquet, os
            client = loquet.Client()
            job = client.scheduled("k", once_per=3600, at="any")(os.getpid)
            client.who("k")
            if not (child := os.fork()):
                os._exit(job() != os.getpid())
            print(os.waitpid(child, 0)[1], job())""")
        self.assertEqual(self.finish(program), "0 None\n")

    def test_a_child_that_returns_from_the_job_records_nothing(self):
        program = self.start("""
            import loquet, os
            @loquet.Client().scheduled("k", once_per=3600, at="any")
            def job():
                if child := os.fork():
                    raise KeyError(os.waitpid(child, 0)[1])
            try:
                job()
            except loquet.Lost:
                os._exit(0)
            except KeyError as error:
                print(error)""")
        self.assertEqual(self.finish(program), "0\n")
        self.assertRaisesRegex(loquet.Unfinished, "status 1\\.", self.other.scheduled("k", once_per=3600, at="any")(self.fail))

    def test_an_interrupt_is_recorded_and_a_warning_needs_no_logging_setup(self):
        program = self.start("""
            import loquet, signal, time
            signal.signal(signal.SIGINT, signal.default_int_handler)
            client, began = loquet.Client(), time.gmtime()
            for _ in range(2):
                client.scheduled("twice", once_per=86400, at=time.strftime("%H:%M UTC", began))(int)()
            client.scheduled("k", once_per=3600, at="any")(lambda: print("started") or time.sleep(60))()""")
        self.assertEqual(self.line(program), "started")
        program.send_signal(signal.SIGINT)
        self.assertRegex(program.communicate(timeout=TIMEOUT)[1].decode(), "(?s)^'twice' is skipped.*KeyboardInterrupt")
        self.assertRaisesRegex(loquet.Unfinished, "status 143", self.other.scheduled("k", once_per=3600, at="any")(self.fail))

    def test_a_call_that_is_collected_with_its_loop_raises_nothing(self):
        program = self.start("""
            import asyncio, gc, loquet
            loop = asyncio.new_event_loop()
            loop.set_exception_handler(lambda loop, context: None)
            @loquet.AsyncClient().scheduled("k", once_per=3600, at="any")
            async def job():
                asyncio.get_running_loop().stop()
                await asyncio.sleep(60)
            loop.create_task(job())
            loop.run_forever()
            loop.close()
            del loop, job
            gc.collect()""")
        self.assertEqual(self.finish(program), "")

    def test_a_copy_of_the_client_has_made_no_call(self):
        at = time.strftime("%H:%M UTC", time.gmtime())
        self.assertEqual(self.other.scheduled("k", once_per=DAY, at=at)(int)(), 0)
        with mock.patch("loquet._scheduled.logger") as logger, pickle.loads(pickle.dumps(self.other)) as copy:
            self.assertIsNone(copy.scheduled("k", once_per=DAY, at=at)(self.fail)())
        logger.warning.assert_not_called()
