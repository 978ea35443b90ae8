/* The "stall" check: a healthy, connected quorum must commit when there is work. Health follows from
 * the injected faults alone, so a stall cannot excuse itself. The voters are taken as the nodes have
 * them; the `demote` scenario checks that no change leaves too few healthy ones. */
#include "lq_frame.h"
#include "lq_sync_times.h"
#include "sim_checks_impl.h"

#include <inttypes.h>

/* With the default timeouts, a stall is 3 s. That allows for a silent leader, a failed election and
 * the successful one. */
#define STALL_US       (2 * SIM_S)
#define STALL_TIMEOUTS 4

/* While any lock is held, the leader commits the cluster time at this interval. */
#define IDLE_ENTRY_US SIM_S

#define SCAN_US (50 * SIM_MS)

static uint64_t stall_us(const struct sim_checks *checks)
{
    return STALL_US + STALL_TIMEOUTS * SIM_MS * sim_replica_options(checks->sim)->election_ms;
}

/* ---- Healthy quorums. A set of nodes is a bit mask of their ids. */

static uint64_t voters_of(const struct sim_observed_node *node)
{
    const struct lq_members *members = lq_replica_members(node->replica);
    uint64_t voters = 0;
    for (size_t i = 0; i < members->n; i++) {
        voters |= (uint64_t)(members->items[i].role == LQ_ROLE_VOTER) << members->items[i].node;
    }
    return voters;
}

/* A node's health counts anew when its voters change, because the old ones may have had no quorum. */
static bool is_impaired(const struct sim_observed_node *node)
{
    return (node->voters != 0 && voters_of(node) != node->voters) ||
           sim_node_is_impaired(node->checks->sim, node->node);
}

static uint64_t healthy_since(const struct sim_checks *checks, uint64_t us)
{
    uint64_t set = 0;
    for (uint32_t id = 1; id < SIM_MODEL_NODES; id++) {
        const struct sim_observed_node *node = &checks->nodes[id];
        if (node->replica != NULL && !is_impaired(node) &&
            lq_later(node->started_us, lq_later(node->fault_us, node->impaired_us)) <= us) {
            set |= UINT64_C(1) << id;
        }
    }
    return set;
}

/* Returns whether `node` reaches all of `set`, and its configuration makes them a quorum. */
static bool sees_quorum(const struct sim_checks *checks, uint32_t node, uint64_t set)
{
    const struct lq_members *members = lq_replica_members(checks->nodes[node].replica);
    size_t n_voters = 0;
    for (uint32_t id = 1; id < SIM_MODEL_NODES; id++) {
        if ((set >> id & 1) == 0) {
            continue;
        }
        if (id != node && !sim_nodes_are_connected(checks->sim, node, id)) {
            return false;
        }
        n_voters += lq_members_is_voter(members, id);
    }
    return 2 * n_voters > lq_members_n_voters(members);
}

/* Returns connected nodes that have been healthy since then and include a quorum, or 0. */
static uint64_t find_quorum(const struct sim_checks *checks, uint64_t since_us)
{
    uint64_t healthy = healthy_since(checks, since_us);
    for (uint64_t set = healthy; set != 0; set = (set - 1) & healthy) {
        bool is_quorum = true;
        for (uint32_t id = 1; id < SIM_MODEL_NODES && is_quorum; id++) {
            is_quorum = (set >> id & 1) == 0 || sees_quorum(checks, id, set);
        }
        if (is_quorum) {
            return set;
        }
    }
    return 0;
}

bool sim_checks_has_healthy_quorum(const struct sim_checks *checks, uint64_t since_us)
{
    return find_quorum(checks, since_us) != 0;
}

bool sim_stalls_is_explained(const struct sim_checks *checks, uint64_t us)
{
    uint64_t since_us = us - lq_earlier(us, stall_us(checks));
    return checks->fault_us >= since_us || !sim_checks_has_healthy_quorum(checks, since_us);
}

/* ---- The check. */

void sim_checks_heartbeat_sent(struct sim_checks *checks, uint32_t node)
{
    checks->nodes[node].counts_until_us = sim_now(checks->sim) + stall_us(checks);
}

/* Followers that hear a leader elect no other, so the time for its successor's election begins with
 * its last heartbeat. */
static bool counts_as_leader(const struct sim_checks *checks, uint32_t id)
{
    const struct sim_observed_node *node = &checks->nodes[id];
    return (node->replica != NULL && node->is_leading) ||
           sim_now(checks->sim) < node->counts_until_us;
}

/* Returns `set` without the nodes that are cut off from a leader. They cannot pass requests on. */
static uint64_t reaching_leader(const struct sim_checks *checks, uint64_t set)
{
    for (uint32_t leader = 1; leader < SIM_MODEL_NODES; leader++) {
        if (!counts_as_leader(checks, leader)) {
            continue;
        }
        for (uint32_t id = 1; id < SIM_MODEL_NODES; id++) {
            if ((set >> id & 1) != 0 && id != leader &&
                !sim_nodes_are_connected(checks->sim, id, leader)) {
                set &= ~(UINT64_C(1) << id);
            }
        }
    }
    return set;
}

/* Returns whether a healthy quorum has had work since `us`, which is after the last commit. */
static bool has_had_work(struct sim_checks *checks, uint64_t us)
{
    uint64_t healthy = find_quorum(checks, us), serving = reaching_leader(checks, healthy);
    /* A leader that is cut off from part of the quorum may count on a disk that is not hung yet. */
    if (serving != healthy && us < checks->last_us + LQ_SYNC_HUNG_MIN_MS * SIM_MS) {
        return false;
    }
    for (uint32_t id = 1; id < SIM_MODEL_NODES; id++) {
        /* A node without a leader refuses requests instead of letting them wait. */
        if ((serving >> id & 1) != 0 && sim_checks_must_serve(checks, id) &&
            checks->nodes[id].refused_us + SCAN_US >= sim_now(checks->sim)) {
            return true;
        }
    }
    for (size_t i = 0; i < checks->n_open; i++) {
        const struct sim_request *request = sim_requests_at(checks, checks->open[i]);
        if (request->sent_us <= us && request->op != LQ_OP_PING && !request->is_slow_reader &&
            (serving >> request->node & 1) != 0 &&
            request->connected_us > checks->nodes[request->node].started_us &&
            sim_requests_acquire(checks, request)->fact == 0 &&
            sim_checks_must_serve(checks, request->node)) {
            sim_trace(checks->sim, "    request '%c' for key %u waits at node %u", request->op,
                      request->key, request->node);
            return true;
        }
    }
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        if (checks->model.locks[key].n_holders > 0) {
            return healthy != 0 && checks->last_us + IDLE_ENTRY_US <= us;
        }
    }
    return false;
}

static void observe(struct sim_observed_node *node)
{
    if (is_impaired(node)) {
        node->impaired_us = sim_now(node->checks->sim);
    }
    node->voters = voters_of(node);
}

void sim_stalls_check(struct sim_checks *checks)
{
    uint64_t now_us = sim_now(checks->sim), since_us = now_us - stall_us(checks);
    if (now_us < checks->stalls_scanned_us + SCAN_US) {
        return;
    }
    checks->stalls_scanned_us = now_us;
    for (uint32_t id = 1; id < SIM_MODEL_NODES; id++) {
        if (checks->nodes[id].replica != NULL) {
            observe(&checks->nodes[id]);
        }
    }
    /* A new cluster waits for all of its members, so the check begins with the first grant. */
    if (checks->n_grants > 0 && now_us >= checks->last_us + stall_us(checks) &&
        has_had_work(checks, since_us)) {
        sim_fail(checks->sim,
                 "stall: nothing was committed for %" PRIu64
                 " ms, although a quorum has been healthy and has had work for %" PRIu64 " ms",
                 (now_us - checks->last_us) / SIM_MS, stall_us(checks) / SIM_MS);
    }
}
