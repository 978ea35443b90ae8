/* Tests the simulator's checks that a healthy node responds, keeps its connections and is ready, and
 * that a healthy quorum commits. */
#include "test_sim_rig.h"

LQ_FIXTURE(.setup = setup, .teardown = teardown);

LQ_TEST(detects_close_by_healthy_node)
{
    uint64_t since_us = sim.now_us;
    uint64_t id = send(LQ_OP_ACQUIRE, 1, 0);
    sim.now_us += SIM_S;
    sim_checks_closed(checks, 2, since_us, true, &id, 1);
    fails("service: healthy node 2 reset");
}

LQ_TEST(allows_close_by_faulty_node)
{
    uint64_t since_us = sim.now_us;
    uint64_t id = send(LQ_OP_ACQUIRE, 1, 0);
    sim_checks_node_fault(checks, 2, "paused");
    sim.now_us += SIM_S;
    sim_checks_closed(checks, 2, since_us, true, &id, 1);
    passes();
}

LQ_LOOP_TEST(allows_close_during_outage_only_after_a_fault, 0, 2)
{
    uint64_t since_us = sim.now_us;
    uint64_t id = send(LQ_OP_RELEASE, 0, 1);
    if (_i == 1) {
        sim_checks_node_fault(checks, 1, "paused");
    }
    sim.now_us += 6 * SIM_S;
    sim_checks_closed(checks, 2, since_us, true, &id, 1);
    if (_i == 1) {
        passes();
    } else {
        fails("service: healthy node 2 reset");
    }
}

/* Simulates two outages, in which nothing commits, of lengths `first_us` and `second_us`. Between
 * them, commands commit for `works_us`. Finally, the node resets a connection that has an
 * outstanding release. */
static void two_outages(uint64_t first_us, uint64_t works_us, uint64_t second_us)
{
    uint64_t since_us = sim.now_us;
    uint64_t id = send(LQ_OP_RELEASE, 0, 1);
    sim_checks_node_fault(checks, 1, "paused");
    sim.now_us += first_us;
    for (uint64_t us = 0; us <= works_us; us += 100 * SIM_MS) {
        open_origin(); /* any command will do */
        sim.now_us += 100 * SIM_MS;
    }
    sim.now_us += second_us;
    sim_checks_closed(checks, 2, since_us, true, &id, 1);
}

LQ_TEST(allows_close_during_briefly_interrupted_outage)
{
    two_outages(4 * SIM_S, 200 * SIM_MS, 2 * SIM_S);
    passes();
}

/* A leader steps down, which causes a short pause. Its successor fails immediately, which causes a
 * long outage. */
LQ_TEST(allows_close_when_short_pause_precedes_outage)
{
    two_outages(400 * SIM_MS, 0, 4500 * SIM_MS);
    passes();
}

/* After an outage, the node must resubmit the request and wait for several more commits. On a slow
 * disk, that can take the rest of the request's time. */
LQ_TEST(allows_close_just_after_outage)
{
    two_outages(4800 * SIM_MS, 100 * SIM_MS, 0);
    passes();
}

LQ_TEST(detects_close_soon_after_outage)
{
    two_outages(4800 * SIM_MS, 300 * SIM_MS, 0);
    fails("service: healthy node 2 reset");
}

LQ_TEST(detects_close_after_only_short_pauses)
{
    uint64_t since_us = sim.now_us;
    uint64_t id = send(LQ_OP_RELEASE, 0, 1);
    sim_checks_node_fault(checks, 1, "paused");
    for (int i = 0; i < 5; i++) {
        sim.now_us += 1400 * SIM_MS;
        open_origin();
    }
    sim_checks_closed(checks, 2, since_us, true, &id, 1);
    fails("service: healthy node 2 reset");
}

LQ_TEST(detects_close_after_outage_ended)
{
    two_outages(4 * SIM_S, SIM_S, 2 * SIM_S);
    fails("service: healthy node 2 reset");
}

/* With a distant node, a recovery helps only if it lasts for several of that node's messages. */
LQ_TEST(allows_close_if_recovery_is_too_short_for_distant_node)
{
    sim.distant_latency_us = 125 * SIM_MS;
    two_outages(3 * SIM_S, 900 * SIM_MS, 1500 * SIM_MS);
    passes();
}

LQ_TEST(detects_close_after_same_recovery_without_distant_node)
{
    two_outages(3 * SIM_S, 900 * SIM_MS, 1500 * SIM_MS);
    fails("service: healthy node 2 reset");
}

LQ_TEST(detects_close_after_outage_ended_for_distant_node)
{
    sim.distant_latency_us = 125 * SIM_MS;
    two_outages(3 * SIM_S, SIM_S, 1500 * SIM_MS);
    fails("service: healthy node 2 reset");
}

/* After 1 s without commits come two pauses of 250 ms, each with `n_down` followers down. */
static void not_ready_after_short_pauses(uint32_t n_down)
{
    uint64_t since_us = sim.now_us;
    keep_committing(SIM_S / SIM_MS, 100);
    sim.now_us += SIM_S;
    for (int i = 0; i < 2; i++) {
        open_origin();
        for (uint32_t id = 2; id < 2 + n_down; id++) {
            sim_checks_node_stopped(checks, id, true);
        }
        sim.now_us += 250 * SIM_MS;
        for (uint32_t id = 2; id < 2 + n_down; id++) {
            sim_checks_node_started(checks, id, &replicas[id]);
        }
    }
    sim_checks_not_ready(checks, 1, since_us);
}

LQ_TEST(allows_not_ready_while_quorum_keeps_failing)
{
    not_ready_after_short_pauses(2);
    passes();
}

LQ_TEST(detects_not_ready_while_minority_keeps_failing)
{
    not_ready_after_short_pauses(1);
    fails("service: healthy node 1 reports not ready");
}

LQ_TEST(detects_missing_response)
{
    (void)send(LQ_OP_RELEASE, 0, 1);
    sim.impaired = 1 << 1 | 1 << 3; /* so that the lack of commits is no stall */
    sim.now_us += 12 * SIM_S;
    replicas[1].status.cluster_ms += 22000;
    sim_checks_node_iterated(checks, 1);
    passes();
    sim.now_us += 2 * SIM_S;
    replicas[1].status.cluster_ms += 2000;
    sim_checks_node_iterated(checks, 1);
    fails("service: healthy node 2 neither responded");
}

/* The cases are a half-close, an invalid frame, and an invalid frame after a release. */
LQ_LOOP_TEST(only_a_release_delays_the_close_after_an_invalid_frame, 0, 3)
{
    struct sim_request release = {
        .op = LQ_OP_RELEASE, .node = 2, .connected_us = sim.now_us, .token = 1};
    sim_checks_closing(checks, send(LQ_OP_ACQUIRE, 1, 0), _i > 0);
    sim.now_us += 3 * SIM_S;
    if (_i != 1) {
        sim_checks_closing(checks, sim_checks_sent(checks, &release), _i > 0);
    }
    sim.impaired = 1 << 1 | 1 << 3;
    sim.now_us += 11 * SIM_S;
    replicas[1].status.cluster_ms += 24000;
    sim_checks_node_iterated(checks, 1);
    if (_i == 2) {
        passes();
    } else {
        fails("service: healthy node 2 neither responded to request 'A'");
    }
}

/* Nodes 1 and 3 are impaired or cut off in various combinations. */
static const struct {
    uint32_t impaired, isolated;
    uint64_t waited_ms;
    bool is_stall;
} pauses[] = {
    {0, 0, 2900, false}, {0, 0, 3000, true},       {1 << 1, 0, 3000, true},
    {0, 3, 3000, true},  {1 << 1, 3, 9000, false}, {1 << 1 | 1 << 3, 0, 9000, false},
};

LQ_TABLE_TEST(detects_a_stall_only_in_a_healthy_quorum, pauses)
{
    sim_checks_response(checks, hold(7), LQ_OP_ACQUIRE, 1);
    (void)send(LQ_OP_RELEASE, 0, 1);
    sim.impaired = pauses[_i].impaired;
    sim.isolated = pauses[_i].isolated;
    sim.now_us += pauses[_i].waited_ms * SIM_MS;
    sim_stalls_check(checks);
    if (pauses[_i].is_stall) {
        fails("stall: nothing was committed");
    } else {
        passes();
    }
}

/* Node 1 is cut off. It sends its last heartbeat, and steps down after 2 s or later. */
static const struct {
    uint64_t heartbeat_ms, stall_ms;
} last_heartbeats[] = {{250, 3250}, {2000, 5000}, {7000, 8000}};

LQ_TABLE_TEST(a_stall_counts_from_the_last_heartbeat_of_a_cut_off_leader, last_heartbeats)
{
    sim_checks_response(checks, hold(7), LQ_OP_ACQUIRE, 1);
    uint64_t start_us = sim.now_us;
    (void)send(LQ_OP_RELEASE, 0, 1);
    sim.isolated = 1;
    sim.now_us = start_us + last_heartbeats[_i].heartbeat_ms * SIM_MS;
    sim_checks_heartbeat_sent(checks, 1);
    sim.now_us = lq_later(sim.now_us, start_us + 2 * SIM_S);
    replicas[1].status.role = LQ_REPLICA_FOLLOWER;
    sim_checks_node_iterated(checks, 1);
    sim.now_us = start_us + (last_heartbeats[_i].stall_ms - 100) * SIM_MS;
    sim_stalls_check(checks);
    passes();
    sim.now_us += 100 * SIM_MS;
    sim_stalls_check(checks);
    fails("stall: nothing was committed");
}
