"""The "keep a minimum hold" rule."""

import asyncio

from .leases import lost
from .real_server import Observer, serve
from .releases import restore

from tests.clients.conformance.case_fixture import SLACK, Skipped, between, case, sleep_until, until
from tests.clients.conformance.driver_process import Late, need
from tests.support.frames import RANGE


def require_option(s):
    if not s.program.driver.entry.get("min_hold"):
        raise Skipped("the client has no minimum hold")


def ends_with_hold(renewal, hold_ends):
    over = renewal.at + renewal.lease - hold_ends
    need(over >= 0, f"{renewal} cuts the hold short by {-over:.2f} s")
    need(over <= 1 + SLACK, f"{renewal} outlasts the hold by {over:.2f} s", Late)


@case("A release sets each lease to the rest of the hold, which counts from the last grant", when=("open", "closed"))
async def leaves_to_expire(s, when):
    require_option(s)
    s.serve("KR")
    client = await s.start()
    lock = client.acquire_all(["a", "b"], wait=10, lease=60, keep_at_least=20)
    s.grant(await s.next("A"))
    request = await s.next("A")
    await sleep_until(request.at + 1.2)
    s.grant(request)
    await lock.gives("ok")
    await until("the first key is renewed", lambda: any(each.at >= request.at + 1.2 for each in s.seen("K")), 3)
    if when == "closed":
        await client.close().gives("ok")
    await client.release(lock).gives("ok", "lost" if when == "closed" else "ok")
    last = [each for each in s.seen("K") if each.op != "X"]
    need(sorted(each.key for each in last) == [b"a", b"b"], f"the leases were set by {last}")
    for each in last:
        ends_with_hold(each, request.at + 1.2 + 20)
    await s.only(0, "R", 0.2)


@case("Every lease covers the hold, after which the lock is renewed and released as usual")
async def longer_work(s):
    require_option(s)
    s.serve("KR")
    client = await s.start()
    lock = await s.hold(client, lease=3, keep=1, keep_at_least=3.5)
    await client.renew(lock, lease=2).gives("ok")
    await sleep_until(lock.ended + 3.6)
    await client.release(lock).gives("ok")
    for each in [lock.request, *s.seen("K")]:
        need(each.at + each.lease >= lock.request.at + 3.5, f"{each} cuts the hold short")
    need(s.seen("K")[-1].lease == 2, "the renewals did not return to the application's lease")
    await s.only(1, "R", 0)


@case("Releasing a lock that has reached its maximum hold time leaves the rest of its minimum hold")
async def after_a_loss(s):
    require_option(s)
    s.serve("KR")
    client = await s.start()
    lock = await s.hold(client, lease=60, keep=1, keep_at_least=20, max_hold=0.3)
    await lost(client, lock)
    await client.release(lock).gives("lost")
    await s.only(0, "R")
    await until("the lease is shortened", lambda: s.seen("K"))
    ends_with_hold(s.seen("K")[-1], lock.request.at + 20)


@case("After an outage, a release sets the lease to what is then left of the hold", sender=("call", "background"))
async def after_an_outage(s, sender):
    require_option(s)
    client = await s.start()
    lock = await s.hold(client, lease=60, keep_at_least=30)
    s.servers[0].crash()
    await asyncio.sleep(0.2)
    call = client.release(lock)
    await (asyncio.sleep(2) if sender == "call" else call.gives("unavailable", "unknown"))
    restore(s)
    s.serve("K")
    await until("the lease is shortened", lambda: s.seen("K"))
    ends_with_hold(s.seen("K")[0], lock.request.at + 30)
    await call
    await s.only(0, "R", 0)


@case("The keys of a failed set are released at once")
async def never_received(s):
    require_option(s)
    client = await s.start()
    call = client.acquire_all(["job", "z"], keep_at_least=60)
    token = s.grant(await s.next("A"))
    s.answer(await s.next("A"), "T")
    await s.expect_release(token)
    await call.gives("held")


@case("The last renewal reports a loss like a release. If it is refused, the release follows when the hold ends")
async def last_renewal_fails(s):
    require_option(s)
    client = await s.start()
    call = client.release(await s.hold(client, keep_at_least=20))
    s.answer(await s.next("K"), "N")
    await call.gives("lost")
    lock = await s.hold(client, keep_at_least=2)
    call = client.release(lock)
    s.fail(await s.next("K"), RANGE)
    await call.gives("invalid")
    between("the release came", (await s.next("R")).at - lock.request.at, 2, 2)


@case("A release waits for a renewal in flight. If that stays unanswered, the client warns, and releases when the hold ends")
async def renewal_in_flight(s):
    require_option(s)
    await s.listen()
    client = await s.isolated_client(log=1)
    for is_answered in (True, False):
        lock = await s.hold(client, key=str(is_answered), lease=60, keep=1, keep_at_least=4)
        renewal = await s.next("K")  # It follows the first event of the lock's watch.
        call = client.release(lock)
        await asyncio.sleep(0.2)
        need(s.seen("K")[-1] is renewal, "the release did not wait for the renewal", Late)
        if is_answered:
            s.succeed(renewal)
        last = await s.next("K")
        ends_with_hold(last, lock.request.at + 4)
        if not is_answered:
            s.succeed(renewal)
        s.succeed(last)
        await call.gives("ok")
    release = await s.next("R")
    s.succeed(release)
    between("the release came", release.at - lock.request.at, 4, 4)
    texts = [each.fields["text"] for each in client.warnings()]
    need(len(texts) == 1 and "unanswered renewal" in texts[0] and "False" in texts[0], f"the warnings are {texts}")


@case("A real server keeps a pool's slot for the hold and no longer, and refuses a hold above max_lease")
async def real_server(s):
    require_option(s)
    address = await serve(s, "--max-lease", "300s")
    client, observer = await s.client([address]), await Observer().connect(s, address)
    for seconds in (0.5, 301, 86401):
        text = (await client.acquire(keep_at_least=seconds).gives("invalid")).text
        need("keepatleast" in text.lower().replace("_", ""), f"the option is not named: {text}")
    await client.release(await client.acquire("longest", keep_at_least=300).gives("ok")).gives("ok")
    lock = await client.acquire(pool=1, keep=1, keep_at_least=2).gives("ok")
    await client.release(lock).gives("ok")
    await client.close().gives("ok")
    await sleep_until(lock.began + 1.5)
    need((await observer.query()).holders == 1, "the key is free", Late)
    await observer.wait_until("the key is free", lambda seen: not seen.holders)
    need(not client.losses(lock), "a loss was reported")
