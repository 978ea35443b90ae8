/* Tests the simulator's checker with handwritten histories. Valid histories must pass, and each
 * kind of violation must be reported by the right check. */
#include "test_sim_rig.h"

LQ_FIXTURE(.setup = setup, .teardown = teardown);

/* ---- Log and model. */

LQ_TEST(valid_history_passes)
{
    uint64_t first = hold(1), second = send(LQ_OP_ACQUIRE, 2, 0), release;
    sim_checks_response(checks, first, LQ_OP_ACQUIRE, 1);
    sim_checks_believe(checks, first, sim.now_us + 9 * SIM_S);
    sim_checks_store_write(checks, first, 1);
    apply(command_of(LQ_COMMAND_ACQUIRE, 2, 0));
    release = send(LQ_OP_RELEASE, 0, 1);
    sim_checks_believe(checks, first, sim.now_us);
    sim.now_us += SIM_MS;
    apply(command_of(LQ_COMMAND_RELEASE, 0, 1));
    sim_checks_response(checks, release, LQ_OP_RELEASE, 1);
    sim_checks_response(checks, second, LQ_OP_ACQUIRE, 2);
    sim_checks_believe(checks, second, sim.now_us + 9 * SIM_S);
    sim_checks_store_write(checks, second, 2);
    sim_checks_store_write(checks, first, 1); /* the store rejects this late write */
    sim.now_us += 10100 * SIM_MS;
    apply(expire_of(2));
    sim_checks_end(checks);
    passes();
}

LQ_TEST(detects_diverging_commands)
{
    struct lq_command other;
    struct lq_stamp stamp;
    (void)hold(1);
    stamp = stamp_now();
    (void)send(LQ_OP_ACQUIRE, 2, 0);
    other = command_of(LQ_COMMAND_ACQUIRE, 2, 0);
    apply_on(1, ++last_index, &other, &stamp, NULL);
    passes();
    other.lease_ms++;
    apply_on(2, last_index, &other, &stamp, NULL);
    fails("log: node 2");
}

LQ_TEST(detects_entry_changed_after_restart)
{
    struct lq_command other = {.type = LQ_COMMAND_ORIGIN_OPEN, .origin = {3, 1}};
    struct lq_stamp stamp;
    (void)hold(1);
    stamp = stamp_now();
    sim_checks_node_stopped(checks, 1, true);
    sim_checks_node_started(checks, 1, &replicas[1]);
    apply_on(1, 1, &other, &stamp, NULL);
    fails("log: node 1");
}

LQ_TEST(detects_repeated_index)
{
    struct lq_command command = {.type = LQ_COMMAND_ORIGIN_OPEN, .origin = {2, 1}};
    struct lq_stamp stamp = stamp_now();
    open_origin();
    apply_on(1, 1, &command, &stamp, NULL);
    fails("log: node 1 applies entry 1 after entry 1");
}

LQ_TEST(detects_diverging_state)
{
    struct lq_command command = {.type = LQ_COMMAND_ORIGIN_OPEN, .origin = {3, 1}};
    struct lq_stamp stamp = stamp_now();
    struct lq_outcomes outcomes;
    lq_outcomes_init(&outcomes);
    lq_table_apply(replicas[2].table, &command, &stamp, &outcomes); /* bypasses the log */
    lq_outcomes_done(&outcomes);
    open_origin();
    fails("digest: node 2");
}

static void reuse_token(struct lq_outcome *outcome)
{
    outcome->token--;
}

LQ_TEST(detects_outcome_unlike_model)
{
    struct lq_stamp stamp = stamp_now();
    struct lq_command command;
    (void)send(LQ_OP_ACQUIRE, 1, 0);
    open_origin();
    command = command_of(LQ_COMMAND_ACQUIRE, 1, 0);
    apply_on(1, ++last_index, &command, &stamp, reuse_token);
    fails("model: entry 2: ACQUIRE produced GRANTED for 2.1 #1 token 0");
}

LQ_LOOP_TEST(detects_command_on_expired_holder, 0, 3)
{
    static const uint8_t types[] = {LQ_COMMAND_ACQUIRE, LQ_COMMAND_RELEASE, LQ_COMMAND_WHO};
    (void)hold(1);
    sim.now_us += 10001 * SIM_MS;
    (void)send(_i == 0 ? LQ_OP_ACQUIRE : LQ_OP_RELEASE, 2, 1);
    apply(command_of(types[_i], 2, 1));
    fails("expired holders");
}

LQ_TEST(detects_two_instance_ids)
{
    sim_checks_instance(checks, 1, 7);
    sim_checks_instance(checks, 2, 0);
    sim_checks_instance(checks, 2, 7);
    passes();
    sim_checks_instance(checks, 3, 8);
    fails("instance: node 3");
}

/* Applies several commands as a single entry on node 1. */
static void apply_together(const struct lq_command *commands, size_t n)
{
    struct lq_stamp stamp = stamp_now();
    struct lq_replica *replica = &replicas[1];
    struct lq_outcomes outcomes;
    lq_outcomes_init(&outcomes);
    last_index++;
    for (size_t i = 0; i < n; i++) {
        outcomes.count = 0;
        lq_table_apply(replica->table, &commands[i], &stamp, &outcomes);
        replica->on_applied(replica->context, last_index, &stamp, &commands[i], outcomes.items,
                            outcomes.count);
    }
    replica->on_applied(replica->context, last_index, NULL, NULL, NULL, 0);
    lq_outcomes_done(&outcomes);
}

/* Applies one log entry with two commands: a lease expires, and then the key's waiter is canceled.
 * If `has_acquire` is set, another client's acquire comes between the two, as if that acquire had
 * triggered the expiry. */
static void hand_over(bool has_acquire)
{
    struct lq_command commands[3];
    size_t n = 0;
    uint64_t waiter;
    (void)hold(1);
    (void)send(LQ_OP_ACQUIRE, 2, 0);
    apply(command_of(LQ_COMMAND_ACQUIRE, 2, 0));
    waiter = last_seq;
    sim.now_us += 10100 * SIM_MS;
    commands[n++] = expire_of(1);
    if (has_acquire) {
        (void)send(LQ_OP_ACQUIRE, 3, 0);
        commands[n++] = command_of(LQ_COMMAND_ACQUIRE, 3, 0);
    }
    commands[n] = command_of(LQ_COMMAND_CANCEL, 0, 0);
    commands[n++].target = waiter;
    apply_together(commands, n);
}

LQ_TEST(detects_grant_to_canceled_waiter)
{
    hand_over(false);
    fails("dead waiters");
}

LQ_TEST(allows_grant_before_later_cancel)
{
    hand_over(true);
    passes();
}

LQ_TEST(detects_duplicate_acquire)
{
    (void)hold(1);
    apply(command_of(LQ_COMMAND_ACQUIRE, 1, 0));
    fails("exactly once");
}

LQ_TEST(detects_commit_without_quorum)
{
    replicas[2].status.durable_index = replicas[3].status.durable_index = 1;
    sim_checks_node_iterated(checks, 2);
    sim_checks_node_iterated(checks, 3);
    open_origin();
    passes();
    (void)send(LQ_OP_ACQUIRE, 1, 0);
    apply(command_of(LQ_COMMAND_ACQUIRE, 1, 0));
    fails("commit: node 1 applies entry 2");
}

/* ---- Checks of lease expiry. */

LQ_TEST(detects_early_expiry)
{
    struct lq_stamp stamp = stamp_now();
    struct lq_command command;
    (void)hold(1);
    sim.now_us += 9800 * SIM_MS;
    stamp.time_ms += 10010; /* simulates a leader with a fast clock */
    command = expire_of(1);
    apply_on(1, ++last_index, &command, &stamp, NULL);
    fails("leases: the lease of token 1");
}

LQ_TEST(detects_late_expiry)
{
    (void)hold(1);
    sim.now_us += 13 * SIM_S;
    apply(expire_of(1));
    fails("dead holders: the lease of token 1");
}

LQ_TEST(detects_missing_expiry)
{
    sim.now_us = 100 * SIM_S;
    (void)hold(1);
    sim_checks_response(checks, 1, LQ_OP_ACQUIRE, 1);
    sim.now_us += 20 * SIM_S;
    sim_checks_end(checks);
    fails("dead holders: key 3 is still held at the end");
}

/* A lease expires late because an earlier entry takes 2 s to commit. The checker allows this only
 * if that entry was a full batch of EXPIRE commands. */
LQ_LOOP_TEST(allows_late_expiry_only_after_full_batch, 0, 2)
{
    struct lq_command other;
    struct lq_stamp stamp;
    (void)hold(1);
    sim.now_us += 11 * SIM_S;
    stamp = stamp_now();
    other = command_of(LQ_COMMAND_RENEW, 0, 99);
    other.lease_ms = 1000;
    apply(other);
    sim.now_us += 2 * SIM_S;
    replicas[1].status.cluster_ms = sim.now_us / SIM_MS;
    other = _i == 0 ? expire_of(99) : other;
    apply_on(1, ++last_index, &other, &stamp, NULL);
    apply(expire_of(98));
    _i == 0 ? passes() : fails("is still held at cluster time");
}

/* A lease has ended, and the leader logs another entry 4 s later without expiring it. */
static const struct {
    uint32_t node;
    uint64_t paused_ms;
    bool is_before_expiry, is_allowed;
} pauses[] = {
    {.node = 1, .paused_ms = 3000, .is_allowed = true},
    {.node = 1, .paused_ms = 2000},
    {.node = 1, .paused_ms = 3000, .is_before_expiry = true},
    {.node = 2, .paused_ms = 3000}, /* a follower */
};

LQ_TABLE_TEST(allows_late_expiry_only_for_leader_pause, pauses)
{
    struct lq_command other = {.type = LQ_COMMAND_ORIGIN_OPEN, .origin = {3, 1}};
    (void)hold(1);
    sim.now_us += 11 * SIM_S;
    if (pauses[_i].is_before_expiry) {
        sim_checks_node_resumed(checks, pauses[_i].node, pauses[_i].paused_ms * SIM_MS);
    }
    apply(other);
    sim.now_us += 4 * SIM_S;
    if (!pauses[_i].is_before_expiry) {
        sim_checks_node_resumed(checks, pauses[_i].node, pauses[_i].paused_ms * SIM_MS);
    }
    apply(other);
    pauses[_i].is_allowed ? passes() : fails("is still held at cluster time");
}

LQ_TEST(detects_stalled_cluster_time)
{
    sim.now_us += SIM_S;
    replicas[1].status.cluster_ms += 900;
    sim_checks_node_iterated(checks, 1);
    fails("cluster time: advanced by 900 ms at leader 1, but real time by 11000 ms");
}

LQ_TEST(detects_applied_index_above_commit_index)
{
    replicas[2].status.applied_index = replicas[2].status.commit_index + 1;
    sim_checks_node_iterated(checks, 2);
    fails("nodes: 2 applied");
}

LQ_TEST(detects_two_leaders_in_a_term)
{
    replicas[3].status.role = LQ_REPLICA_LEADER;
    sim_checks_node_iterated(checks, 3);
    fails("nodes: 1 and 3 both lead");
}

/* ---- Checks of requests and their responses. */

LQ_TEST(detects_response_before_commit)
{
    uint64_t id = send(LQ_OP_ACQUIRE, 1, 0);
    sim_checks_response(checks, id, LQ_OP_ACQUIRE, 1);
    fails("no grant was committed");
}

LQ_TEST(detects_wrong_token)
{
    sim_checks_response(checks, hold(1), LQ_OP_ACQUIRE, 2);
    fails("token differs from the committed one");
}

LQ_TEST(detects_duplicate_response)
{
    uint64_t id = hold(1);
    sim_checks_response(checks, id, LQ_OP_ACQUIRE, 1);
    passes();
    sim_checks_response(checks, id, LQ_OP_ACQUIRE, 1);
    fails("duplicate response");
}

LQ_TEST(detects_timeout_after_grant)
{
    sim_checks_response(checks, hold(1), LQ_OP_TIMEOUT, 0);
    fails("the acquire was granted");
}

LQ_TEST(detects_grant_after_timeout)
{
    uint64_t id = send(LQ_OP_ACQUIRE, 1, 0);
    open_origin();
    sim.now_us += 5100 * SIM_MS;
    sim_checks_response(checks, id, LQ_OP_TIMEOUT, 0);
    passes();
    apply(command_of(LQ_COMMAND_ACQUIRE, 1, 0));
    fails("received response 'T'");
}

LQ_TEST(detects_early_timeout)
{
    uint64_t id = send(LQ_OP_ACQUIRE, 1, 0);
    sim.now_us += 4900 * SIM_MS;
    sim_checks_response(checks, id, LQ_OP_TIMEOUT, 0);
    fails("the wait has not timed out yet");
}

LQ_TEST(detects_stale_grant)
{
    uint64_t id = hold(1);
    sim.now_us += 700 * SIM_MS;
    replicas[1].status.cluster_ms = stamp_now().time_ms;
    sim_checks_response(checks, id, LQ_OP_ACQUIRE, 1);
    fails("stale");
}

LQ_LOOP_TEST(allows_an_older_grant_until_the_slowest_disks_are_forgotten, 0, 2)
{
    sim_checks_slow_commits(checks, 4 * SIM_S);
    sim.now_us += (_i == 0 ? 2 : 60) * SIM_S;
    sim_checks_slow_commits(checks, 100 * SIM_MS);
    uint64_t id = hold(1);
    sim.now_us += 700 * SIM_MS;
    replicas[1].status.cluster_ms = stamp_now().time_ms;
    sim_checks_response(checks, id, LQ_OP_ACQUIRE, 1);
    if (_i == 0) {
        passes();
    } else {
        fails("stale");
    }
}

LQ_TEST(allows_grant_fresh_in_cluster_time)
{
    uint64_t id = hold(1);
    /* The cluster has had no leader since the grant, so cluster time has stopped. */
    replicas[1].status.cluster_ms = stamp_now().time_ms;
    sim.now_us += 700 * SIM_MS;
    sim_checks_response(checks, id, LQ_OP_ACQUIRE, 1);
    passes();
}

LQ_TEST(detects_uncommitted_release)
{
    sim_checks_response(checks, hold(1), LQ_OP_ACQUIRE, 1);
    sim_checks_response(checks, send(LQ_OP_RELEASE, 0, 1), LQ_OP_RELEASE, 1);
    fails("no release was committed");
}

LQ_TEST(detects_release_committed_before_request)
{
    sim_checks_response(checks, hold(1), LQ_OP_ACQUIRE, 1);
    (void)send(LQ_OP_RELEASE, 0, 1);
    apply(command_of(LQ_COMMAND_RELEASE, 0, 1));
    sim.now_us++;
    sim_checks_response(checks, send(LQ_OP_RELEASE, 0, 1), LQ_OP_RELEASE, 1);
    fails("no release was committed");
}

LQ_TEST(detects_unrequested_release)
{
    sim_checks_response(checks, hold(1), LQ_OP_ACQUIRE, 1);
    apply(command_of(LQ_COMMAND_RELEASE, 0, 1));
    fails("without a release request");
}

/* ---- The simulated store that checks fencing tokens. */

static struct sim_belief belief_of(uint64_t acquire, uint64_t token, uint16_t limit,
                                   uint64_t until_us)
{
    return (struct sim_belief){
        .acquire = acquire, .token = token, .limit = limit, .until_us = until_us};
}

static const char *add_belief(struct sim_store *store, uint32_t key, struct sim_belief belief,
                              uint64_t now_us)
{
    return sim_store_believe(store, key, &belief, now_us);
}

LQ_TEST(detects_overlapping_exclusive_beliefs)
{
    struct sim_store store = {0};
    ck_assert_ptr_null(add_belief(&store, 3, belief_of(1, 1, 1, 200), 100));
    ck_assert_ptr_null(add_belief(&store, 4, belief_of(2, 2, 1, 200), 100));
    /* the holder renews */
    ck_assert_ptr_null(add_belief(&store, 3, belief_of(1, 1, 1, 300), 150));
    ck_assert_ptr_nonnull(add_belief(&store, 3, belief_of(3, 3, 1, 400), 299));
    /* the holder releases */
    ck_assert_ptr_null(add_belief(&store, 3, belief_of(1, 1, 1, 299), 299));
    ck_assert_ptr_null(add_belief(&store, 3, belief_of(3, 3, 1, 400), 299));
    /* The same holder renews after its previous belief has run out. */
    ck_assert_ptr_null(add_belief(&store, 3, belief_of(3, 3, 1, 600), 500));
    /* a different acquire reuses the token */
    ck_assert_ptr_nonnull(add_belief(&store, 3, belief_of(4, 3, 1, 900), 800));
    sim_store_done(&store);
}

LQ_TEST(checks_shared_beliefs)
{
    struct sim_store store = {0};
    ck_assert_ptr_null(add_belief(&store, 3, belief_of(1, 5, 3, 200), 100));
    /* A second shared holder has a lower token, but learns of its grant later. */
    ck_assert_ptr_null(add_belief(&store, 3, belief_of(2, 4, 2, 300), 100));
    ck_assert_ptr_nonnull(add_belief(&store, 3, belief_of(3, 6, 3, 300), 100));
    ck_assert_ptr_null(add_belief(&store, 3, belief_of(3, 6, 3, 300), 200));
    /* an exclusive holder overlaps the shared holders */
    ck_assert_ptr_nonnull(add_belief(&store, 3, belief_of(4, 7, 1, 500), 299));
    ck_assert_ptr_null(add_belief(&store, 3, belief_of(4, 7, 1, 500), 300));
    ck_assert_ptr_nonnull(add_belief(&store, 3, belief_of(5, 8, 9, 500), 400));
    /* stale token */
    ck_assert_ptr_nonnull(add_belief(&store, 3, belief_of(6, 3, 9, 700), 600));
    sim_store_done(&store);
}

static const char *store_write(struct sim_store *store, struct sim_belief belief, uint64_t now_us,
                               bool expected)
{
    bool is_accepted;
    const char *fault = sim_store_write(store, 3, &belief, now_us, &is_accepted);
    ck_assert(is_accepted == expected);
    return fault;
}

LQ_TEST(store_rejects_stale_tokens)
{
    struct sim_store store = {0};
    ck_assert_ptr_null(store_write(&store, belief_of(1, 5, 1, 0), 100, true));
    ck_assert_ptr_null(store_write(&store, belief_of(2, 4, 1, 0), 100, false));
    ck_assert_ptr_nonnull(store_write(&store, belief_of(2, 5, 1, 0), 100, true));
    ck_assert_ptr_null(add_belief(&store, 3, belief_of(2, 4, 1, 200), 100));
    ck_assert_ptr_nonnull(store_write(&store, belief_of(2, 4, 1, 0), 150, false));
    /* The store accepts token 8 after token 9, because a write by a shared holder does not fence
     * off lower tokens. */
    ck_assert_ptr_null(store_write(&store, belief_of(3, 9, 5, 0), 300, true));
    ck_assert_ptr_null(store_write(&store, belief_of(4, 8, 5, 0), 300, true));
    sim_store_done(&store);
}

/* ---- Holders and waiters. */

static void fact(enum sim_fact_kind kind, uint64_t owner, uint16_t limit)
{
    sim_holders_fact(checks, &(struct sim_fact){.kind = kind,
                                                .limit = limit,
                                                .key = 3,
                                                .owner = owner,
                                                .token = owner,
                                                .arrival = owner});
}

LQ_TEST(detects_reader_overtaking_writer)
{
    fact(SIM_FACT_GRANTED, 1, 9);
    fact(SIM_FACT_QUEUED, 2, 1);
    fact(SIM_FACT_QUEUED, 3, 9);
    fact(SIM_FACT_CANCELLED, 2, 1);
    fact(SIM_FACT_GRANTED, 3, 9);
    fact(SIM_FACT_QUEUED, 4, 1);
    passes();
    fact(SIM_FACT_GRANTED, 5, 9);
    fails("fifo: owner 5 overtakes owner 4");
}

LQ_TEST(returning_waiter_keeps_its_position)
{
    fact(SIM_FACT_QUEUED, 1, 9);
    fact(SIM_FACT_QUEUED, 3, 9);
    fact(SIM_FACT_QUEUED, 2, 9);
    fact(SIM_FACT_GRANTED, 1, 9);
    passes();
    fact(SIM_FACT_GRANTED, 3, 9);
    fails("fifo: owner 3 overtakes owner 2");
}

static const struct {
    bool is_recoverable, is_delivered;
    uint64_t step_ms;
    const char *fault;
} lost_grants[] = {
    {true, false, 500, "progress: owner 1 never received token 1"},
    {true, true, 500, ""},
    {false, false, 500, ""},
    {true, false, 2000, ""}, /* the quorum does not work */
};

LQ_TABLE_TEST(detects_lost_grant_that_stays, lost_grants)
{
    uint64_t id = hold(1);
    sim_requests_at(checks, id)->is_recoverable = lost_grants[_i].is_recoverable;
    if (lost_grants[_i].is_delivered) {
        sim_checks_response(checks, id, LQ_OP_ACQUIRE, 1);
    }
    keep_committing(4000, lost_grants[_i].step_ms);
    passes();
    keep_committing(2000, lost_grants[_i].step_ms);
    fails(lost_grants[_i].fault);
    ck_assert_int_eq(sim_has_failed(&sim), lost_grants[_i].fault[0] != 0);
}

LQ_TEST(detects_frozen_waiter_that_stays)
{
    (void)hold(1);
    sim_checks_frozen(checks, send(LQ_OP_ACQUIRE, 2, 0), UINT64_MAX);
    apply(command_of(LQ_COMMAND_ACQUIRE, 2, 0));
    keep_committing(7000, 500);
    passes();
    keep_committing(500, 500);
    fails("progress: owner 2 still waits");
}

/* The leader learns that the waiter's node is dead before (0) or after (1) it proposes the expiry. */
LQ_LOOP_TEST(detects_grant_to_waiter_of_dead_node, 0, 2)
{
    (void)hold(1);
    (void)send(LQ_OP_ACQUIRE, 2, 0);
    apply(command_of(LQ_COMMAND_ACQUIRE, 2, 0));
    sim.now_us += 10100 * SIM_MS;
    replicas[1].status.last_index = last_index + (uint64_t)_i;
    sim_checks_peer_dead(checks, 1, 2);
    replicas[1].status.last_index = last_index + 1;
    sim_checks_node_flushed(checks, 1);
    apply(expire_of(1));
    if (_i == 0) {
        fails("knew that its node was dead");
    } else {
        passes();
    }
}

LQ_TEST(detects_too_many_holders)
{
    fact(SIM_FACT_GRANTED, 1, 2);
    fact(SIM_FACT_GRANTED, 2, 3);
    fact(SIM_FACT_EXPIRED, 1, 2);
    fact(SIM_FACT_GRANTED, 3, 3);
    fact(SIM_FACT_GRANTED, 4, 3);
    passes();
    fact(SIM_FACT_GRANTED, 5, 9);
    fails("holders: key 3 has 4");
}

LQ_TEST(detects_two_holders_of_a_slot)
{
    struct sim_fact grant = {.kind = SIM_FACT_GRANTED,
                             .slots = {1, {1}},
                             .limit = 3,
                             .key = 3,
                             .token = 1,
                             .arrival = 1};
    sim_holders_fact(checks, &grant);
    fact(SIM_FACT_EXPIRED, 1, 3);
    grant.token++;
    sim_holders_fact(checks, &grant);
    passes();
    grant.token++;
    sim_holders_fact(checks, &grant);
    fails("slots: tokens 2 and 3");
}

static void slot_fact(uint64_t token, uint64_t arrival, uint16_t limit, struct sim_slots slots)
{
    sim_holders_fact(checks, &(struct sim_fact){.kind = SIM_FACT_GRANTED,
                                                .slots = slots,
                                                .limit = limit,
                                                .key = 3,
                                                .token = token,
                                                .arrival = arrival});
}

/* What follows a grant of slot 0 in a pool of 2, once the larger pool that admitted two more holders
 * is gone. */
static const struct {
    enum sim_fact_kind end;
    uint64_t arrival;
    uint16_t limit;
    struct sim_slots slots;
    const char *failure;
} replacements[] = {
    {SIM_FACT_WITHDRAWN, 0, 2, {1, {0}}, NULL},
    {SIM_FACT_WITHDRAWN, 5, 2, {1, {0}}, "holders: key 3 has 3"},
    {SIM_FACT_WITHDRAWN, 0, 3, {1, {0}}, "replaces no grant"},
    {SIM_FACT_WITHDRAWN, 0, 2, {1, {1}}, "replaces no grant"},
    {SIM_FACT_WITHDRAWN, 0, 2, {2, {0, 1}}, "replaces no grant"},
    {SIM_FACT_EXPIRED, 0, 2, {1, {0}}, "replaces no grant"},
};

LQ_TABLE_TEST(a_replacement_takes_exactly_what_the_withdrawn_grant_had, replacements)
{
    sim_model_raise(&checks->model, 5, 0);
    slot_fact(1, 1, 2, (struct sim_slots){1, {0}});
    slot_fact(2, 2, 4, (struct sim_slots){1, {1}});
    fact(SIM_FACT_GRANTED, 3, 4);
    fact(SIM_FACT_GRANTED, 4, 4);
    fact(SIM_FACT_RELEASED, 2, 4);
    fact(replacements[_i].end, 1, 2);
    passes();
    slot_fact(5, replacements[_i].arrival, replacements[_i].limit, replacements[_i].slots);
    if (replacements[_i].failure == NULL) {
        passes();
    } else {
        fails(replacements[_i].failure);
    }
}

/* A waiter for `count` of 2 slots is passed onto `slot`. The first slot may be reserved. */
static const struct {
    uint8_t count;
    uint16_t slot;
    bool is_reserved, has_plain_holder, is_fair;
} passes_of_waiter[] = {
    {2, 2, false, false, true}, {2, 1, true, false, true},   {2, 1, false, false, false},
    {1, 1, true, false, false}, {0, 2, false, false, false}, {2, 2, false, true, false},
};

LQ_TABLE_TEST(detects_passing_that_takes_from_a_waiter, passes_of_waiter)
{
    struct sim_model_lock *lock = &checks->model.locks[3];
    sim_model_raise(&checks->model, LQ_LEVEL_MAX, 0);
    lock->reservations = lq_calloc(1, sizeof *lock->reservations);
    lock->n_reservations = passes_of_waiter[_i].is_reserved;
    if (passes_of_waiter[_i].has_plain_holder) {
        fact(SIM_FACT_GRANTED, 1, 9);
    }
    sim_holders_fact(checks, &(struct sim_fact){.kind = SIM_FACT_QUEUED,
                                                .count = passes_of_waiter[_i].count,
                                                .limit = 2,
                                                .key = 3,
                                                .owner = 2,
                                                .arrival = 2});
    sim_holders_fact(checks, &(struct sim_fact){.kind = SIM_FACT_GRANTED,
                                                .slots = {1, {passes_of_waiter[_i].slot}},
                                                .limit = 3,
                                                .key = 3,
                                                .owner = 3,
                                                .arrival = 3});
    fails(passes_of_waiter[_i].is_fair ? "" : "fifo: owner 3 overtakes owner 2");
    ck_assert_int_eq(sim_has_failed(&sim), !passes_of_waiter[_i].is_fair);
}

LQ_TEST(detects_one_item_under_two_slots)
{
    struct sim_belief belief = {.limit = UINT16_MAX, .until_us = 9};
    static const enum sim_pool_kind kinds[] = {SIM_POOL_LETTERS, SIM_POOL_FORKED, SIM_POOL_SWAPPED};
    static const uint16_t slots[] = {0, 2, 1};
    for (size_t i = 0; i < 3; i++) {
        belief.acquire = belief.token = i + 1;
        belief.pool = (struct sim_pool){sim_pool_digest(kinds[i], 3), 3};
        belief.slots = (struct sim_slots){1, {slots[i]}};
        ck_assert_int_eq(sim_store_believe(&checks->store, 3, &belief, 1) != NULL, i == 2);
    }
}

/* The acquire is sent before the confirmation (0), after it (1), or also after the lifting (2). */
LQ_LOOP_TEST(detects_grant_of_what_is_reserved, 0, 3)
{
    struct sim_reservation_change change = {.key = 3};
    struct lq_command reserve = command_of(LQ_COMMAND_RESERVE, 0, 0);
    uint64_t id;
    sim_checks_reservation_sent(checks, &change);
    open_origin();
    ck_assert(sim_model_apply(&checks->model, &reserve, &(struct lq_stamp){.time_ms = LQ_NEVER}) ==
              NULL);
    sim_reservations_command(checks, &reserve);
    sim_checks_reservation_result(checks, &change, LQ_RESERVATION_CHANGED);
    sim.now_us += _i > 0;
    if (_i == 2) {
        change.is_lift = true;
        sim_checks_reservation_sent(checks, &change);
    }
    id = send(LQ_OP_ACQUIRE, 1, 0);
    sim_checks_grant_slot(checks, id, &(struct lq_frame){.op = LQ_OP_ACQUIRE});
    if (_i != 1) {
        passes();
        sim_checks_reservation_result(checks, &change, LQ_RESERVATION_UNCHANGED);
    }
    fails(_i == 1 ? "which is reserved" : "was not committed");
}

/* One release grants only some of the waiting readers, and no ADMIT follows. */
LQ_TEST(detects_waiter_that_could_be_granted)
{
    (void)hold(1);
    for (uint64_t owner = 2; owner <= 2 + LQ_ADMIT_INLINE; owner++) {
        struct lq_command reader = command_of(LQ_COMMAND_ACQUIRE, owner, 0);
        reader.limit = UINT16_MAX;
        (void)send(LQ_OP_ACQUIRE, owner, 0);
        apply(reader);
    }
    apply(command_of(LQ_COMMAND_RELEASE, 0, 1));
    keep_committing(2500, 500);
    passes();
    keep_committing(500, 500);
    fails("progress: key 3 has had a waiter");
}

/* The token was released before the check (0), or still holds its key (1). */
LQ_LOOP_TEST(detects_wrong_check_result, 0, 2)
{
    const struct lq_frame results[] = {{.is_held = 0, .slot = LQ_NO_SLOT},
                                       {.is_held = 1, .lease_ms = 10000, .slot = LQ_NO_SLOT}};
    uint64_t id;
    (void)hold(1);
    if (_i == 0) {
        (void)send(LQ_OP_RELEASE, 0, 1);
        apply(command_of(LQ_COMMAND_RELEASE, 0, 1));
    }
    id = send(LQ_OP_CHECK, 2, 1);
    apply(command_of(LQ_COMMAND_WHO, 0, 0));
    sim_checks_check_response(checks, id, &results[_i]);
    passes();
    sim_checks_check_response(checks, id, &results[1 - _i]);
    fails("checks: node 2");
}
