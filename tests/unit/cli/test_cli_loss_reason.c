/* Tests the explanations that `loquet why` prints. */
#include "lq_loss_reason.h"
#include "lq_test.h"

#include <string.h>

#define NOW   10000000
#define ANN   "::1 ann"
#define BOB   "::2 bob"
#define LOST  "ann (::1) lost 'k' (token 7) 60 s ago because "
#define ENDED "ann (::1) stopped holding 'k' (token 7) 60 s ago because "
#define EITHER                                                                                     \
    ". Either a minimum hold (--keep-at-least) ended as planned, or the holder died, paused or "   \
    "failed to renew"

static struct lq_locks_json_lock lock;
static struct lq_locks_json_history histories[2];
static struct lq_loss_reason_facts facts;
static struct lq_loss_reason loss;

static void set_up(void)
{
    lock = (struct lq_locks_json_lock){.as_of.time_ms = NOW};
    for (size_t i = 0; i < 2; i++) {
        histories[i] = (struct lq_locks_json_history){.as_of = {.node = i + 1, .is_ready = true},
                                                      .is_enabled = true,
                                                      .reach_ms = 600000,
                                                      .loss_reach_ms = 600000,
                                                      .gap_ago_ms = LQ_LOCKS_JSON_NONE};
    }
    facts = (struct lq_loss_reason_facts){
        .key = "k", .token = 7, .lock = &lock, .histories = histories, .n_histories = 2};
}

LQ_FIXTURE(.setup = set_up);

/* Adds an event to the history of node 2, as its newest event. */
static struct lq_locks_json_event *add(enum lq_locks_json_kind kind, uint64_t token,
                                       uint64_t ago_ms)
{
    struct lq_locks_json_event *events = histories[1].events;
    memmove(events + 1, events, histories[1].n++ * sizeof *events);
    *events = (struct lq_locks_json_event){.kind = kind,
                                           .name = token == 7 ? ANN : BOB,
                                           .address = "",
                                           .by = "",
                                           .reason = "",
                                           .index = NOW - ago_ms,
                                           .time_ms = NOW - ago_ms,
                                           .ago_ms = ago_ms,
                                           .real_ago_ms = ago_ms,
                                           .steady_ms = LQ_LOCKS_JSON_NONE,
                                           .token = token,
                                           .lease_ms = 30000,
                                           .held_ms = 45000,
                                           .renewed_before_ms = LQ_LOCKS_JSON_NONE,
                                           .overdue_ms = LQ_LOCKS_JSON_NONE};
    return events;
}

static struct lq_locks_json_holder *hold(uint64_t token, uint64_t left_ms)
{
    lock.holding[lock.n_holding] = (struct lq_locks_json_holder){.name = ANN,
                                                                 .address = "",
                                                                 .token = token,
                                                                 .lease_ms = 30000,
                                                                 .left_ms = left_ms,
                                                                 .renewed_ago_ms = 31000,
                                                                 .steady_ms = LQ_LOCKS_JSON_NONE};
    return &lock.holding[lock.n_holding++];
}

static const char *explain(enum lq_loss_reason_end end)
{
    lq_loss_reason_explain(&facts, &loss);
    ck_assert_str_eq(lq_loss_reason_code(loss.end), lq_loss_reason_code(end));
    return loss.sentence;
}

static void assert_contains(enum lq_loss_reason_end end, const char *fragment)
{
    ck_assert_msg(strstr(explain(end), fragment) != NULL, "'%s' is not in: %s", fragment,
                  loss.sentence);
}

LQ_TEST(grant_still_in_the_table)
{
    struct lq_locks_json_holder *holder = hold(7, 21000);
    ck_assert_str_eq(explain(LQ_LOSS_REASON_HELD),
                     "ann (::1) still holds 'k' (token 7), with 21 s of its lease left");
    holder->left_ms = 0;
    assert_contains(LQ_LOSS_REASON_LEASE_OVER,
                    "its lease of 30 s expired: it was last renewed 31 s ago; the lock");
    assert_contains(LQ_LOSS_REASON_LEASE_OVER, "ann (::1) no longer holds 'k'");
    assert_contains(LQ_LOSS_REASON_LEASE_OVER, EITHER);
    add(LQ_LOCKS_JSON_LATE_RENEWAL, 7, 500);
    assert_contains(LQ_LOSS_REASON_LEASE_OVER, "ann (::1) has lost 'k'");
    assert_contains(LQ_LOSS_REASON_LEASE_OVER, "; a renewal was refused 0.5 s ago");
    add(LQ_LOCKS_JSON_EXPIRED, 7, 0); /* another node has already applied the expiry */
    explain(LQ_LOSS_REASON_EXPIRED);
}

LQ_TEST(expired)
{
    struct lq_locks_json_event *expiry;
    add(LQ_LOCKS_JSON_RENEWED, 7, 91000)->by = BOB;
    expiry = add(LQ_LOCKS_JSON_EXPIRED, 7, 60000);
    expiry->renewed_before_ms = 31000;
    expiry->overdue_ms = 1000;
    add(LQ_LOCKS_JSON_LATE_RENEWAL, 7, 58000);
    add(LQ_LOCKS_JSON_GRANTED, 8, 55000);
    add(LQ_LOCKS_JSON_LATE_RENEWAL, 7, 50000);
    add(LQ_LOCKS_JSON_GRANTED, 9, 40000);
    ck_assert_str_eq(explain(LQ_LOSS_REASON_EXPIRED),
                     "ann (::1) lost 'k' (token 7) 61 s ago because "
                     "its lease of 30 s expired: it was last renewed 30 s before, by bob (::2); a "
                     "renewal arrived 3 s too late; bob (::2) acquired it next, 6 s later");
}

LQ_TEST(an_expiry_is_a_loss_only_if_the_holder_returns)
{
    add(LQ_LOCKS_JSON_LATE_RELEASE, 6, 61000);
    add(LQ_LOCKS_JSON_EXPIRED, 7, 60000);
    ck_assert_str_eq(explain(LQ_LOSS_REASON_EXPIRED),
                     ENDED "its lease of 30 s expired: it was never renewed" EITHER);
    add(LQ_LOCKS_JSON_LATE_RELEASE, 7, 57000);
    facts.token = 0;
    ck_assert_str_eq(
        explain(LQ_LOSS_REASON_EXPIRED),
        LOST "its lease of 30 s expired: it was never renewed; a release arrived 3 s too late");
}

LQ_TEST(a_minimum_hold_is_suggested_only_if_the_leases_fit_one)
{
    add(LQ_LOCKS_JSON_GRANTED, 7, 105000);
    struct lq_locks_json_event *expiry = add(LQ_LOCKS_JSON_EXPIRED, 7, 60000);
    expiry->renewed_before_ms = 30000;
    assert_contains(LQ_LOSS_REASON_EXPIRED, "30 s before. The holder probably died");
    expiry->held_ms = 30500; /* the work ended at once */
    assert_contains(LQ_LOSS_REASON_EXPIRED, EITHER);
    expiry->renewed_before_ms = expiry->lease_ms = 20000; /* it ended after 10 s */
    assert_contains(LQ_LOSS_REASON_EXPIRED, EITHER);
}

LQ_TEST(a_scheduled_run_has_a_minimum_hold_only_after_its_result)
{
    add(LQ_LOCKS_JSON_EXPIRED, 7, 60000);
    lock.run = (struct lq_locks_json_run){.state = "lost", .name = ANN, .exit = LQ_LOCKS_JSON_NONE};
    assert_contains(LQ_LOSS_REASON_EXPIRED, "The holder probably died");
    lock.run.state = "started"; /* ShedLock */
    assert_contains(LQ_LOSS_REASON_EXPIRED, EITHER);
    lock.run = (struct lq_locks_json_run){.state = "succeeded", .name = BOB}; /* a take-over */
    assert_contains(LQ_LOSS_REASON_EXPIRED, "The holder probably died");
    lock.run.name = ANN;
    assert_contains(LQ_LOSS_REASON_EXPIRED, EITHER);
}

LQ_TEST(a_later_expiry_does_not_hide_a_confirmed_loss)
{
    facts.token = 0;
    add(LQ_LOCKS_JSON_FORCED, 1, 50000);
    add(LQ_LOCKS_JSON_EXPIRED, 2, 40000);
    add(LQ_LOCKS_JSON_EXPIRED, 3, 30000);
    add(LQ_LOCKS_JSON_RELEASED, 4, 25000);
    add(LQ_LOCKS_JSON_LATE_RENEWAL, 4, 24000); /* its release overtook it */
    add(LQ_LOCKS_JSON_EXPIRED, 7, 20000);
    assert_contains(LQ_LOSS_REASON_EXPIRED,
                    EITHER ". The latest confirmed loss was 50 s ago, when the grant of bob (::2) "
                           "with token 1 was released by force");
    add(LQ_LOCKS_JSON_LATE_RENEWAL, 3, 9000);
    add(LQ_LOCKS_JSON_LATE_RELEASE, 2, 8000);
    assert_contains(LQ_LOSS_REASON_EXPIRED,
                    "30 s ago, when the grant of bob (::2) with token 3 expired");
    ck_assert_uint_eq(loss.token, 7);
    facts.token = 7;
    ck_assert_ptr_null(strstr(explain(LQ_LOSS_REASON_EXPIRED), "confirmed"));
}

/* An in-memory server accepts a release until it has swept the expired grant. */
LQ_TEST(a_late_release_without_an_expiry)
{
    struct lq_locks_json_event *late = add(LQ_LOCKS_JSON_LATE_RELEASE, 7, 60000);
    late->name = "";
    late->by = ANN;
    assert_contains(LQ_LOSS_REASON_UNKNOWN, "; a release arrived too late, 60 s ago");
    add(LQ_LOCKS_JSON_RELEASED, 7, 60000)->overdue_ms = 2000;
    facts.token = 0;
    ck_assert_str_eq(strstr(explain(LQ_LOSS_REASON_RELEASED), ", 2 s"),
                     ", 2 s after its lease had expired, which counts as a lost lock");
    hold(8, 21000);
    assert_contains(LQ_LOSS_REASON_HELD, "left. The latest confirmed loss was 60 s ago, when the "
                                         "grant of ann (::1) with token 7 was released too late");
}

LQ_TEST(an_expiry_without_times_omits_renewal_details)
{
    struct lq_locks_json_event *expiry = add(LQ_LOCKS_JSON_EXPIRED, 7, 60000);
    assert_contains(LQ_LOSS_REASON_EXPIRED, "never renewed");
    expiry->name = "";
    expiry->held_ms = expiry->lease_ms = LQ_LOCKS_JSON_NONE;
    ck_assert_str_eq(
        explain(LQ_LOSS_REASON_EXPIRED),
        "a client stopped holding 'k' (token 7) 60 s ago because its lease expired" EITHER);
}

static void restart(size_t node, uint64_t ago_ms)
{
    histories[node - 1].as_of.time_ms = NOW;
    histories[node - 1].gap_ago_ms = ago_ms;
    histories[node - 1].is_gap_start = true;
}

LQ_TEST(restart_during_the_expired_lease)
{
    struct lq_locks_json_event *expiry;
    restart(2, 31000);
    hold(7, 0);
    assert_contains(LQ_LOSS_REASON_LEASE_OVER, "renewed 31 s ago; node 2 restarted during");
    expiry = add(LQ_LOCKS_JSON_EXPIRED, 7, 60000);
    restart(2, 60000); /* the expiry was the last entry of its log */
    assert_contains(LQ_LOSS_REASON_EXPIRED, "never renewed");
    restart(2, 105000); /* the grant was */
    ck_assert_str_eq(explain(LQ_LOSS_REASON_EXPIRED),
                     ENDED "its lease of 30 s expired; node 2 restarted during that lease, and "
                           "could not renew it while it was down" EITHER);
    expiry->renewed_before_ms = 30000;
    ck_assert_ptr_null(strstr(explain(LQ_LOSS_REASON_EXPIRED), "restarted"));
    restart(2, 80000);
    assert_contains(LQ_LOSS_REASON_EXPIRED, "renewed 30 s before; node 2 restarted during");
    histories[1].is_gap_start = false;
    ck_assert_ptr_null(strstr(explain(LQ_LOSS_REASON_EXPIRED), "restarted"));
}

LQ_TEST(restart_that_the_lock_outlived)
{
    hold(7, 21000)->held_ms = 45000;
    restart(2, 5000);
    ck_assert_ptr_null(strstr(explain(LQ_LOSS_REASON_HELD), "restarted"));
    restart(1, 5000);
    assert_contains(LQ_LOSS_REASON_HELD, "; the nodes restarted during that grant");
    histories[0].as_of.node = 2;
    add(LQ_LOCKS_JSON_RELEASED, 7, 1000)->by = ANN;
    assert_contains(LQ_LOSS_REASON_RELEASED, "; node 2 restarted during that grant");
}

LQ_LOOP_TEST(the_next_holder_is_not_guessed, 0, 2)
{
    add(LQ_LOCKS_JSON_EXPIRED, 7, 60000);
    add(LQ_LOCKS_JSON_GRANTED, 99, 1000);
    *(_i == 0 ? &histories[1].reach_ms : &histories[1].gap_ago_ms) = 5000;
    explain(LQ_LOSS_REASON_EXPIRED);
    ck_assert_ptr_null(loss.next);
}

LQ_TEST(forced)
{
    struct lq_locks_json_event *event = add(LQ_LOCKS_JSON_FORCED, 7, 60000);
    event->by = BOB;
    event->ago_ms = 1; /* the node is partitioned, so its cluster time stands still */
    assert_contains(LQ_LOSS_REASON_FORCED,
                    LOST "bob (::2) released it by force, without giving a reason");
    event->reason = "hangs\x1b";
    add(LQ_LOCKS_JSON_HANDED_ON, 8, 60000);
    assert_contains(LQ_LOSS_REASON_FORCED,
                    "by force, with the reason \"hangs\\x1b\"; bob (::2) acquired it next");
    histories[1].events[1].overdue_ms = 2000;
    assert_contains(LQ_LOSS_REASON_FORCED, ", 2 s after its lease had expired; bob");
}

LQ_TEST(released)
{
    struct lq_locks_json_event *event = add(LQ_LOCKS_JSON_RELEASED, 7, 60000);
    event->by = ANN;
    ck_assert_str_eq(explain(LQ_LOSS_REASON_RELEASED),
                     "ann (::1) released 'k' (token 7) 60 s ago, after holding it for 45 s");
    event->by = BOB;
    assert_contains(LQ_LOSS_REASON_RELEASED,
                    ENDED "another client, bob (::2), released it with that token");
    event->overdue_ms = 40;
    assert_contains(LQ_LOSS_REASON_RELEASED, LOST "another client");
    assert_contains(LQ_LOSS_REASON_RELEASED, ", 40 ms after its lease had expired");
}

LQ_TEST(an_age_is_a_lower_bound_unless_a_node_knows_it)
{
    struct lq_locks_json_event *release = add(LQ_LOCKS_JSON_RELEASED, 7, 60000);
    release->real_ago_ms = LQ_LOCKS_JSON_NONE;
    release->steady_ms = 0;
    assert_contains(LQ_LOSS_REASON_RELEASED,
                    "at least 60 s ago, after holding it for at least 45 s");
    histories[0].events[histories[0].n++] = *release;
    histories[0].events[0].real_ago_ms = 600000;
    assert_contains(LQ_LOSS_REASON_RELEASED, "(token 7) 10 min ago");
}

LQ_TEST(unknown)
{
    add(LQ_LOCKS_JSON_EXPIRED, 8, 1000);
    assert_contains(LQ_LOSS_REASON_UNKNOWN, "token 7 does not hold 'k', and it is unknown why");
    histories[1].loss_reach_ms = 3600000;
    assert_contains(LQ_LOSS_REASON_UNKNOWN,
                    "covers the last 10 min (1 h for expiries and forced releases)");
    histories[1].gap_ago_ms = histories[1].gap_real_ago_ms = 5000;
    assert_contains(LQ_LOSS_REASON_UNKNOWN, "; node 2 skipped part of the log 5 s ago");
    histories[1].is_gap_start = true;
    assert_contains(LQ_LOSS_REASON_UNKNOWN, "; node 2 started 5 s ago");
    histories[1].as_of.node = LQ_LOCKS_JSON_NONE;
    assert_contains(LQ_LOSS_REASON_UNKNOWN, "a restart drops all locks");
    histories[1].as_of.is_ready = false;
    facts.n_unreached = 2;
    assert_contains(LQ_LOSS_REASON_UNKNOWN,
                    "covers the last 10 min; 2 nodes that may know more did not respond");
    histories[0].is_enabled = histories[1].is_enabled = false;
    assert_contains(LQ_LOSS_REASON_UNKNOWN, "disabled");
    facts.n_histories = 0;
    assert_contains(LQ_LOSS_REASON_UNKNOWN, "no history could be read");
}

LQ_TEST(without_a_token)
{
    facts.token = 0;
    assert_contains(LQ_LOSS_REASON_UNKNOWN, "'k' is not held");
    add(LQ_LOCKS_JSON_RELEASED, 1, 9000);
    assert_contains(LQ_LOSS_REASON_RELEASED, "; no expiry or forced release is in the history");
    hold(2, 1000);
    assert_contains(LQ_LOSS_REASON_HELD, "; no expiry or forced release is in the history");
    add(LQ_LOCKS_JSON_FORCED, 3, 8000);
    add(LQ_LOCKS_JSON_EXPIRED, 4, 7000);
    add(LQ_LOCKS_JSON_RELEASED, 5, 6000);
    assert_contains(LQ_LOSS_REASON_EXPIRED, "(token 4)");
    add(LQ_LOCKS_JSON_RELEASED, 6, 5000)->by = ANN;
    assert_contains(LQ_LOSS_REASON_RELEASED, "(token 6)");
    hold(7, 0);
    assert_contains(LQ_LOSS_REASON_LEASE_OVER, "(token 7)");
}

LQ_TEST(superseded)
{
    struct lq_locks_json_event *event = add(LQ_LOCKS_JSON_SUPERSEDED, 7, 60000);
    event->by = ANN;
    event->held_ms = 200;
    add(LQ_LOCKS_JSON_GRANTED, 8, 60000)->name = ANN;
    ck_assert_str_eq(
        explain(LQ_LOSS_REASON_SUPERSEDED),
        "ann (::1) never received its grant of 'k' (token 7): 60 s ago, it tried again, "
        "which replaced that grant after 0.2 s; ann (::1) acquired it next");
    ck_assert_str_eq(lq_loss_reason_code(loss.end), "superseded");
}

/* A client's address can differ from node to node, so another name does not make this a loss. */
LQ_TEST(abandoned)
{
    add(LQ_LOCKS_JSON_ABANDONED, 7, 60000)->by = "::3 ann";
    add(LQ_LOCKS_JSON_ABANDONED, 0, 50000); /* a waiter */
    facts.token = 0;
    assert_contains(LQ_LOSS_REASON_ABANDONED,
                    "ann (::1) never received its grant of 'k' (token 7): 60 s ago, ann (::3) "
                    "abandoned the attempt, which ended that grant after 45 s; no expiry");
    ck_assert_str_eq(lq_loss_reason_code(loss.end), "abandoned");
    (void)hold(8, 21000);
    assert_contains(LQ_LOSS_REASON_HELD, "(token 8)");
}

LQ_TEST(long_names_do_not_truncate_the_sentence)
{
    static char text[1025];
    struct lq_locks_json_event *event = add(LQ_LOCKS_JSON_FORCED, 7, 60000);
    memset(text, 1, sizeof text - 1);
    facts.key = event->name = event->by = event->reason = text;
    add(LQ_LOCKS_JSON_GRANTED, 8, 59000)->name = text;
    assert_contains(LQ_LOSS_REASON_FORCED, "acquired it next, 1 s later");
    event = add(LQ_LOCKS_JSON_EXPIRED, 8, 1000);
    event->name = event->address = text;
    add(LQ_LOCKS_JSON_GRANTED, 9, 0)->name = text;
    facts.token = 0;
    assert_contains(LQ_LOSS_REASON_EXPIRED, "with token 7 was released by force");
}
