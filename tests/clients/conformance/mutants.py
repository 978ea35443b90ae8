"""The deliberate bugs of the client in drivers/planted. Each lists the test case that must catch it and the expected
failure text.
"""

from typing import NamedTuple


class Mistake(NamedTuple):
    name: str
    case: str
    problem: str


MISTAKES = [Mistake(*row) for row in (
    # Rules 1 to 10, in order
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
    # 11. Renew with extend-only
    ("plain_renewal", "renewals.extension_suffices,why=long,answer=K", "the renewals were L"),
    # 12. Allow for delayed renewals
    ("forgets_stray_renewal", "leases.unanswered_renewal", "renew gave ok"),
    # 13. One cluster instance
    ("mixes_instances", "two_clusters.two_instances", "gave ok, not unavailable"),
    # 14. Unavailable is not held
    ("unavailable_is_held", "outages.refused_at_the_deadline,reason=F6", "gave held"),
    # 15. Race connections
    ("no_race", "racing.one_frozen,wait=2", "gave unavailable"),
    # 16. Probe after idleness
    ("trusts_idle_link", "idleness.dead_connection,fate=reset,wait=0", "gave unknown"),
    # 17. A stall is not silence
    ("stall_is_silence", "stalls.between_ping_and_pong,pong=after", "gave unknown"),
    ("hides_stall", "stalls.loss_names_the_stall", "the message is"),
    # 18. Bound the connections
    ("crowds_one_link", "rules.cancel_at_deadline_few_waits_per_connection", "more than eight waits"),
    # 19. Name the client's own lock
    ("hides_own_lock", "requests.held_by_this_client,wait=0", "does not say that this client holds"),
    # 20. Resume watches
    ("watches_once", "observers.resumes,how=reset", "the request O"),
    ("goes_back", "observers.stale", "was to be dropped"),
    ("hides_rollback", "observers.rolled_back,first=lower", "not reset=1"),
    ("hides_reset", "observers.reset,server=cluster,revision=3", "not reset=1"),
    # 21. Notice a loss early
    ("ignores_events", "early_notice.first_event,limit=1", "the request K"),
    ("event_is_loss", "early_notice.only_a_hint", "the request K"),
    # 22. Acquire several keys in order
    ("callers_order", "key_sets.order,keys=unicode", "the order was"),
    ("no_rollback", "key_sets.rollback,failure=B", "the release of"),
    # 23. Campaign until canceled
    ("campaigns_once", "campaigns.continues,setback=B", "the request A"),
    ("unknown_is_a_win", "campaigns.unknown_is_not_a_win", "campaign reported a lock"),
    ("short_campaign", "claims.campaign_waits_longest,server=level4", "asked to wait 25"),
    # 24. Claim each acquisition
    ("no_claim", "claims.fresh", "instead of Q"),
    ("one_claim", "claims.fresh", "an attempt of a claim was sent twice"),
    ("uuid_claim", "claims.fresh", "6 bits are the same"),
    ("shows_claim", "claims.no_wait,how=reset", "shows the claim"),
    ("same_attempt", "claims.many_attempts,instance=0", "an attempt of a claim was sent twice"),
    ("same_owner", "claims.superseded,how=F5", "owner of an attempt was used again"),
    ("abandons_grant", "claims.superseded,how=reset", "Z was sent 1 times"),
    # 25. Supersede an unknown attempt
    ("never_supersedes", "claims.superseded,how=reset", "the request A"),
    ("new_claim", "claims.superseded,how=F15", "has another claim"),
    ("new_deadline", "claims.one_deadline", "the next attempt asked to wait"),
    ("forgets_unknown", "claims.stays_unknown,how=reset,then=T", "gave held"),
    ("superseded_is_definite", "claims.stays_unknown,how=F14,then=B", "gave busy"),
    ("silent_is_unknown", "claims.stays_definite,how=F15,then=B", "gave unknown"),
    ("late_silent_is_outage", "claims_pings.stopped_past_the_deadline,earlier=none", "gave unavailable"),
    ("supersedes_without_wait", "claims.no_wait,how=reset", "a next attempt without a wait"),
    ("any_instance", "claims.other_cluster,other=instance", "gave ok"),
    # 26. Abandon what stays unknown
    ("never_abandons", "claims.no_wait,how=F14", "the request Z"),
    ("abandons_first", "claims.stays_unknown,how=F14,then=B", "does not abandon"),
    ("abandons_once", "claims_abandon.resent,how=F4", "the request Z"),
    ("abandons_for_one_lease", "claims_abandon.outlasts_lease,how=crash", "the request Z"),
    ("close_drops_abandon", "claims_abandon.close_awaits", "did not await"),
    # 27. Ping while you wait
    ("slow_pings", "claims_pings.each_second", "a ping came after"),
    ("never_doubts", "claims_pings.leaves,how=frozen", "the next attempt came after"),
    ("stays_when_not_ready", "claims_pings.leaves,how=not_ready", "the request A"),
    ("leaves_for_nowhere", "claims_pings.stays,how=not_ready,other=down", "closed the connection of its wait"),
    ("ignores_round_trip", "claims_pings.slow_link,which=later", "A was sent 2 times"),
    ("no_early_ping", "claims_pings.early_ping,kind=A", "the request moved after"),
    # 28. Finish a release
    ("releases_for_5_s", "releases.server_down,kind=lock", "the release after the outage"),
    ("releases_for_5_s", "releases.late_grant", "the release after the outage"),
    ("releases_for_one_lease", "releases.server_down,kind=short", "the release after the outage"),
    ("releases_in_turn", "releases.server_down,kind=set", "the release after the outage"),
    ("floods_releases", "releases.no_leader,how=F4", "without a pause"),
    ("nothing_is_final", "releases.ended,answer=F1", "R was sent"),
    ("releases_anywhere", "releases.other_instance", "went to another instance"),
    ("close_drops_release", "releases.close_awaits", "the request R"),
    ("close_releases_all", "releases.close_finishes", "close released a held lock"),
    ("close_awaits_outage", "releases.close_is_bounded", "close ended after"),
    ("closed_is_final", "releases.after_close,kind=lock", "release gave closed"),
    # 29. Hold many locks
    ("watches_every_lock", "many_locks.watches_are_capped", "the client watches 576 locks"),
    ("watches_first_locks", "many_locks.watches_are_capped", "take the free watches"),
    ("makes_no_room", "many_locks.room_for_observers,locks=12", "observe gave busy"),
    ("one_server", "many_locks.server_ends,how=crash", "check gave lost"),
    # 30. Limit the hold time
    ("holds_forever", "max_hold.ends,kind=lock", "the loss is reported"),
    ("releases_at_max_hold", "max_hold.ends,kind=lock", "released the lock itself"),
    ("renews_after_max_hold", "max_hold.ends,kind=leader", "renewed after its maximum"),
    ("holds_from_the_send", "max_hold.from_the_grant", "the loss was reported after"),
    ("keeps_hold_timer", "max_hold.not_reached", "a loss was reported after the release"),
    # 31. Say why there is no server
    ("never_warns", "never_connected.says_why,call=wait", "the warning"),
    ("hides_causes", "never_connected.says_why,call=wait", "is missing"),
    ("warns_twice", "never_connected.says_why,call=observe", "warned 2 times"),
    ("always_warns", "never_connected.only_without_server", "has a ready server warned"),
    # 32. Validate a pool
    ("sorts_items", "pools.encoding,verb=acquire", "the pool reversed has"),
    ("little_endian_size", "pools.encoding,verb=acquire", "the pool items has"),
    ("allows_duplicates", "pools.refused,argument=duplicate", "gave ok"),
    ("ignores_limit", "pools.refused,argument=read_lock", "gave ok"),
    ("takes_no_slot", "pools.wrong_grant,response=no_slot", "gave ok"),
    ("takes_any_slot", "pools.wrong_grant,response=at_the_limit", "gave ok"),
    ("forgets_pool", "pools.superseded,how=reset", "has another pool"),
    ("first_slot", "pools.superseded,how=reset", "the token, slot and item are"),
    ("first_slot", "real_pools.lost_grant", "the token, slot and item are"),
    ("forgets_late_grant", "pools.late_grant", "the request R"),
    ("retries_mismatch", "pools.mismatch,verb=acquire,wait=0", "not mismatch"),
    ("pool_is_semaphore", "pools.unsupported,server=level3", "not invalid"),
    ("never_J", "pool_lists.limits", "instead of J"),
    ("counts_characters", "pool_lists.limits", "the list too_long has"),
    ("list_needs_wait", "pool_lists.limits", "the request A"),
    ("eager_list", "pool_lists.later_attempts,how=reset", "before it is asked for"),
    ("list_once", "pool_lists.later_attempts,how=reset", "the list is missing"),
    ("list_forgets_unknown", "pool_lists.then_held,earlier=unknown", "gave held"),
    ("endless_list", "pool_lists.asked_again,wait=0", "a next attempt without a wait"),
    ("takes_any_slot", "pool_lists.wrong_response,response=too_few", "gave ok"),
    ("hides_difference", "pool_lists.mismatch", "lacks the server's text"),
    ("any_count", "pool_lists.wrong_count", "out of range"),
    ("ignores_count", "pool_lists.count_moves", "does not abandon"),
    # 33. Never guess a check
    ("checks_own_locks", "token_checks.own_lock,state=held", "the check gave held and slot (1"),
    ("one_check_owner", "token_checks.encoding", "an owner was used for two checks"),
    ("asks_once", "token_checks.resent,how=reset", "the request H"),
    ("failure_is_not_held", "token_checks.outage,why=quarantine", "gave ok"),
    ("check_counts_from_answer", "token_checks.from_the_send,left=1", "too long"),
    # Leases, responses and real servers
    ("counts_from_answer", "leases.from_the_send,kind=A,lease=8", "too long"),
    ("perfect_clock", "leases.from_the_send,kind=K,lease=200", "too long"),
    ("ignores_key", "bad_responses.to_an_acquire,response=other_key", "gave ok"),
    ("unknown_is_unsent", "real_server.at_each_byte,fault=cut,direction=down,wait=0", "which the server contradicts"),
    ("never_abandons", "real_server.at_each_byte,fault=cut,direction=down,wait=0", "is free after unknown"),
    ("new_claim", "real_claims.cut,verb=acquire", "lost its position"),
)]
