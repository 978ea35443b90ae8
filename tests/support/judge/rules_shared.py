"""Keys with several holders: nobody is kept waiting, or refused, while there is room."""

import itertools

from tests.support.judge.history import ANY_NODE
from tests.support.judge.room import Presence, Room
from tests.support.judge.rules_holds import unknown_spans, untold_spans
from tests.support.judge.rules_queue import waits_until
from tests.support.judge.slot_room import SlotRoom


def check_shared(case, positions):
    for key in case.keys.values():
        if key.is_elastic:
            had_room = SlotRoom(case, key).had_room
            _check_late_slots(case, key, positions, had_room)
            _check_refused(case, key, positions, had_room)
        elif key.is_shared:
            _check_late(case, key, positions)
            _check_refused(case, key, positions, _room_test(case, key))


def _check_late_slots(case, key, positions, had_room):
    """Where waiters may be passed, grants have no fixed turn. One is late if there was room for it too long before."""
    for acquire in (hold.acquire for hold in key.holds):
        before = acquire.answered - case.late - 1
        if positions[acquire] <= before and not case.in_fault(acquire.sent, acquire.answered):
            case.checked["late"] += 1
            if had_room(acquire, before, before):
                text = "token %d of %r was told long after there was room for it" % (acquire.token, key.name)
                case.report("late", text, acquire.event, acquire.answer)


def _check_late(case, key, positions):
    """Each grant in its turn: by when the one before it was due, those in front of it had given up, and so many holders had
    ended that it fitted. Where answers got lost, nobody knows who held the key."""
    quitters = sorted((each for each in key.acquires if each.wait and each.outcome != "A"), key=lambda each: each.since)
    left = list(itertools.accumulate((case.done_by(each) for each in quitters), max))
    lost_end = max((end for _, end in unknown_spans(case, key)), default=0)
    room, turn, at = Room(), 0, 0
    for hold in key.holds:
        acquire = hold.acquire
        begin = max(turn, acquire.sent)
        while at < len(quitters) and quitters[at].since <= positions[acquire]:
            at += 1
        if at > 0:
            begin = max(begin, left[at - 1])
        turn, in_the_way = room.take_early(begin, hold.limit, acquire.answered)
        due = case.stretch(acquire.sent, turn)
        if in_the_way is not None:
            due = max(due, case.stretch(in_the_way.acquire.answered, turn))
        if acquire.answered > due and lost_end < acquire.sent:
            text = "token %d of %r was told %.3f s after there was room for it" % (
                hold.token, key.name, (acquire.answered - turn) / 1e9)  # fmt: skip
            case.report("late", text, in_the_way and in_the_way.acquire.answer, acquire.event, acquire.answer)
        case.checked["late"] += 1
        turn = max(begin, min(turn, acquire.answered))  # the room has already dropped those that end by `begin`
        room.add(hold.due_end, hold)


def _room_test(case, key):
    spans = [(hold.acquire.sent, hold.latest_end, hold.limit) for hold in key.holds]
    spans += [(begin, end, 1) for begin, end in untold_spans(case, key)]
    holders = Presence(spans)
    waiters = Presence((each.sent, case.done_by(each), 1) for each in key.acquires if each.wait)

    def had_room(acquire, begin, end):
        count, least = holders.within(begin, end)
        others = waiters.within(begin, end)[0] - (acquire.wait > 0)
        return others == 0 and (count == 0 or count + 1 <= min(least, acquire.limit))

    return had_room


def _check_refused(case, key, positions, had_room):
    """T: there was no room, or somebody else waited; for who does not wait at some time between question and answer, for who
    waits always."""
    for acquire in key.acquires:
        if acquire.outcome != "T":
            continue
        came = positions[acquire]
        if acquire.wait == 0:
            is_wrong = had_room(acquire, acquire.sent, min(acquire.answered, came))
        elif case.in_fault(acquire.sent, acquire.answered) or (acquire.cancelled and acquire.conn.node == ANY_NODE):
            continue  # without a leader it may have stood nowhere
        else:
            until = waits_until(case, acquire)
            is_wrong = came <= until and (had_room(acquire, came, came) or had_room(acquire, until, until))
        if is_wrong:
            text = "T for owner %d, though there was room for it at %r" % (acquire.owner, key.name)
            case.report("T", text, acquire.event, acquire.answer)
