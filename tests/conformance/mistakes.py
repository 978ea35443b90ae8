"""The mistakes of drivers/planted, each with a case that must catch it, and words of the complaint that it must make."""

from typing import NamedTuple


class Mistake(NamedTuple):
    name: str
    case: str
    complaint: str


MISTAKES = [Mistake(*row) for row in (
    ("one_server", "duties.d1_elsewhere,greeting=reset,wait=0", "gave unavailable"),
    ("new_deadline", "duties.d1_one_deadline", "acquire ended after 6"),
    ("whole_wait", "duties.d2_what_is_left,wait=6", "asked to wait 6"),
    ("rounds_down", "duties.d2_what_is_left,wait=3.2", "asked to wait 0"),
    ("no_cancel", "duties.d3_unanswered,answer=none", "the request C"),
    ("sure_timeout", "duties.d3_unanswered,answer=half", "gave held"),
    ("no_close", "duties.d3_unanswered,answer=none", "the connection is closed"),
    ("resends", "duties.d4_never_again,end=reset,wait=5,told=0", "gave ok"),
    ("trusts_any_error", "duties.d4_old_server_stops", "gave ok"),
    ("takes_late_grant", "duties.d5_paused_client", "the request R"),
    ("forgets_late_grant", "duties.d5_late_grant,early_bytes=0,delay=0", "the request R"),
    ("doubts_late_refusal", "duties.d6_definite,op=T,when=margin", "gave unknown"),
    ("busy_is_held", "duties.d6_definite,op=B,when=wait0", "gave held"),
    ("impatient", "duties.d7_slow_answer", "gave unknown"),
    ("too_patient", "duties.d7_no_answer", "acquire ended after 8"),
    ("ignores_ready", "duties.d8_not_ready,wait=0", "not ready"),
    ("same_owner", "duties.d8_anew,kind=A,how=F5", "an owner must be new"),
    ("second_attempt", "duties.d8_one_attempt,how=F4", "gave ok"),
    ("no_pause", "duties.d8_pauses,ready=0,kind=A", "without a pause"),
    ("long_at_once", "duties.d9_two_steps,wait=0", "at once"),
    ("asks_once", "duties.d10_ask_again,how=reset", "gave unknown"),
    ("nothing_is_final", "duties.d10_final,kind=A,reason=2", "gave ok"),
    ("counts_from_answer", "leases.from_the_send,kind=A,lease=8", "too long"),
    ("perfect_clock", "leases.from_the_send,kind=K,lease=200", "too long"),
    ("ignores_key", "lies.to_an_acquire,lie=other_key", "gave ok"),
    ("unknown_is_unsent", "real.at_each_byte,harm=cut,direction=down,wait=0", "which is not so"),
)]
