"""The deliberate bugs of the client in drivers/planted. Each lists the test case that must catch it and the expected
failure text.
"""

from typing import NamedTuple


class Mistake(NamedTuple):
    name: str
    case: str
    problem: str


MISTAKES = [Mistake(*row) for row in (
    ("one_server", "rules.one_deadline_tries_another_server,handshake=reset,wait=0", "gave unavailable"),
    ("new_deadline", "rules.one_deadline_for_all_attempts", "acquire ended after 6"),
    ("whole_wait", "rules.recompute_wait,wait=6", "asked to wait 6"),
    ("rounds_down", "rules.recompute_wait,wait=3.2", "asked to wait 0"),
    ("no_cancel", "rules.cancel_at_deadline_unanswered,answer=none", "the request C"),
    ("sure_timeout", "rules.cancel_at_deadline_unanswered,answer=half", "gave held"),
    ("no_close", "rules.cancel_at_deadline_unanswered,answer=none", "the connection is closed"),
    ("resends", "rules.never_resend_acquire,end=reset,wait=5,sent_bytes=0", "gave ok"),
    ("trusts_any_error", "rules.never_resend_after_old_server_error", "gave ok"),
    ("takes_late_grant", "rules.late_grant_after_process_pause", "the request R"),
    ("forgets_late_grant", "rules.late_grant_is_released,early_bytes=0,delay=0", "the request R"),
    ("doubts_late_refusal", "rules.timeout_and_busy_are_definite,op=T,when=margin", "gave unknown"),
    ("busy_is_held", "rules.timeout_and_busy_are_definite,op=B,when=wait0", "gave held"),
    ("impatient", "rules.one_attempt_slow_response", "gave unknown"),
    ("too_patient", "rules.one_attempt_no_response", "acquire ended after 8"),
    ("ignores_ready", "rules.ready_server_is_preferred,wait=0", "not ready"),
    ("same_owner", "rules.ready_server_gets_the_retry,kind=A,how=F5", "an owner must be new"),
    ("second_attempt", "rules.ready_server_no_retry_without_wait,how=F4", "gave ok"),
    ("no_pause", "rules.ready_server_is_awaited_with_backoff,ready=0,kind=A", "without a pause"),
    ("long_at_once", "rules.short_lease_is_extended,wait=0", "at once"),
    ("asks_once", "rules.idempotent_query_is_retried,how=reset", "gave unknown"),
    ("nothing_is_final", "rules.idempotent_no_retry_after_final_failure,kind=A,reason=2", "gave ok"),
    ("counts_from_answer", "leases.from_the_send,kind=A,lease=8", "too long"),
    ("perfect_clock", "leases.from_the_send,kind=K,lease=200", "too long"),
    ("ignores_key", "bad_responses.to_an_acquire,response=other_key", "gave ok"),
    ("unknown_is_unsent", "real_server.at_each_byte,fault=cut,direction=down,wait=0", "which the server contradicts"),
)]
