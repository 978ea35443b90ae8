"""Tests that a stall of the machine earns a retry for an assertion about elapsed time, and for nothing else.

Each case here misbehaves on its first attempt only, and the machine is always said to have stalled.
"""

import asyncio
from types import SimpleNamespace

import pytest

from tests.clients.conformance.case_fixture import Case, Skipped, Weight, between, each_to_its_end, together, until
from tests.clients.conformance.driver_process import Call, Inconclusive, Late, Program, drivers, need
from tests.clients.conformance.run import Machine, Run
from tests.support import frames, junit

VERDICTS = {}  # play -> the expected verdict


def expect(verdict):
    return lambda play: VERDICTS.update({play: verdict})


def late():
    between("it came", 9, 0, 1)


def result(verb, word, is_due=False):
    """Returns a call that has ended with `word`, either at once or when its time was up."""
    call = Call("1", verb, {}, print)
    call.due -= 100 * is_due
    call.end(word, {"text": "made up"})
    return call


@expect("retried")
async def slow_event(s):
    late()


@expect("retried")
async def overdue_event(s):
    await until("nothing", lambda: False, 0)


@expect("retried")
async def missed_situation(s):
    raise Inconclusive("by chance")


@expect("retried")
async def call_that_timed_out(s):
    await result("acquire", "unknown", is_due=True).gives("ok")


@expect("retried")
async def late_after_a_verified_lock(s):
    await s.hold(await s.start())
    late()


@expect("retried")
async def wait_that_timed_out(s):
    await result("acquire", "held", is_due=True).gives("ok")


@expect("retried")
async def late_beside_a_task_that_verifies_its_lock(s):
    async def be_late():
        await until("the acquire", lambda: s.seen("A"))
        late()

    await each_to_its_end([be_late(), s.hold(await s.start())])


@expect("failed")
async def call_that_gave_up_early(s):
    await result("acquire", "unknown").gives("ok")


@expect("failed")
async def false_claim_by_check(s):
    await result("check", "ok", is_due=True).gives("lost")


@expect("failed")
async def false_claim_by_try(s):
    await result("try", "ok", is_due=True).gives("none")


@expect("failed")
async def false_claim_by_renew(s):
    await result("renew", "ok", is_due=True).gives("unknown")


@expect("failed")
async def false_timeout(s):
    await result("acquire", "held", is_due=True).gives("unknown")


@expect("failed")
async def false_lack_of_effect(s):
    await result("acquire", "unavailable", is_due=True).gives("unknown")


@expect("failed")
async def plain_assertion(s):
    need(False, "wrong")


@expect("failed")
async def error_in_the_case(s):
    raise KeyError("oops")


@expect("failed")
async def extra_acquire(s):
    await s.hold(await s.start())
    await s.only(0, "A", 0)


@expect("failed")
async def unverified_lock_behind_a_timeout(s):
    s.serve("A")
    await (await s.start()).acquire()
    await s.next("R", 0)


@expect("failed")
async def failure_before_a_late_cleanup(s):
    s.cleanup.callback(late)
    need(False, "wrong")


@expect("failed")
async def failure_beside_a_late_task(s):
    async def fail(kind):
        raise kind("wrong")

    await together([fail(Late), fail(AssertionError)])


async def send_garbage(s):
    await s.listen()
    _, writer = await asyncio.open_connection(*s.servers[0].address)
    s.cleanup.callback(writer.close)
    writer.write(frames.error(1))
    await until("the server objects", lambda: s.problems)


@expect("failed")
async def malformed_request_behind_a_timeout(s):
    await send_garbage(s)
    late()


@expect("failed")
async def malformed_request_behind_a_skip(s):
    await send_garbage(s)
    raise Skipped("unsupported")


async def verdict(program, play, stall):
    async def first_attempt_only(s):
        if attempts:
            await attempts.pop()(s)

    async def stall_since(moment):
        return stall

    attempts, report = [play], junit.Report("verdict")
    machine = Machine(SimpleNamespace(longest_since=lambda moment: 0))
    machine.stall_since = stall_since
    await Run(program, machine, report).check(Case(play.__name__, "", first_attempt_only, {}, Weight.LIGHT))
    return ", ".join(report.counts)


TRIALS = [(play, 10, expected) for play, expected in VERDICTS.items()]
TRIALS += [(play, 0, "failed") for play in VERDICTS if play.__name__ == "slow_event"]


@pytest.fixture(scope="module")
def verdicts():
    async def play_all():
        async with Program(drivers(["python-asyncio"])[0]) as program:
            return await together(verdict(program, play, stall) for play, stall, _ in TRIALS)

    return dict(zip(TRIALS, asyncio.run(play_all())))


@pytest.mark.parametrize("play, stall, expected", TRIALS)
def test_verdict(verdicts, play, stall, expected):
    assert verdicts[play, stall, expected] == expected, verdicts[play, stall, expected]
