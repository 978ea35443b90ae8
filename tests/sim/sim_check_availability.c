/* Checks availability. While a quorum is up, a client of a healthy node must get timely responses
 * and keep its connection, whatever happens to the other nodes. Each exception below follows from
 * the protocol or the server's design. */
#include "lq_frame.h"
#include "sim_checks_impl.h"

#include <inttypes.h>

/* For this long after a fault on a node, the node may respond late or close connections. */
#define FAULT_GRACE_US (UINT64_C(30) * SIM_S)

/* Response time limits. A node gives up on an acquire 5 s after the requested wait time ends. It
 * gives up on a release or renewal after 10 s without a leader. TRANSIT_US allows for the round
 * trip. */
#define ACQUIRE_US (UINT64_C(5) * SIM_S)
#define OTHER_US   (UINT64_C(10) * SIM_S)
#define PING_US    (UINT64_C(1) * SIM_S)
#define TRANSIT_US (UINT64_C(3) * SIM_S)

/* The most that slow disks add to those limits. At first, a stalled disk counts as slow. */
#define STALL_US (UINT64_C(10) * SIM_S)

/* Interval between scans for overdue requests. */
#define WATCH_US (UINT64_C(500) * SIM_MS)

/* A node may close sessions after 5 s without a commit. Its clock may run fast, so in real time
 * that can happen slightly sooner. */
#define OUTAGE_US (UINT64_C(4900) * SIM_MS)

/* After a new leader's first commit, a distant node needs this many messages in a row for a result:
 * RESEND, SUBMIT, the entry, its acknowledgment and OUTCOMES. */
#define RESUME_MESSAGES 5

/* The most that a change of leader may take without a fault, in election timeouts. */
#define LEADER_CHANGE_TIMEOUTS 5

static uint64_t resume_us(const struct sim_checks *checks)
{
    return RESUME_MESSAGES * sim_distant_latency_us(checks->sim);
}

bool sim_availability_is_required(const struct sim_checks *checks, uint32_t node, uint64_t us)
{
    const struct sim_observed_node *observed = &checks->nodes[node];
    if (observed->replica == NULL || observed->serving_us == 0 || observed->serving_us >= us) {
        return false;
    }
    return !observed->had_fault || observed->fault_us + FAULT_GRACE_US < us;
}

/* A pause is a period without commits. Consecutive pauses form a series if commits flow for less
 * than MIN_PAUSE_US between them, plus the time that a distant node needs for a result. An outage
 * is a series in which at least one pause lasts LONG_PAUSE_US.
 *
 * Pauses are grouped like this because a brief recovery may not help clients. A new leader may
 * commit a few entries, and stall again before the waiting requests reach it. For the same reason,
 * an outage is not over until commits have flowed for MIN_PAUSE_US. */
#define LONG_PAUSE_US (UINT64_C(1500) * SIM_MS)
#define MIN_PAUSE_US  (UINT64_C(300) * SIM_MS)

struct outage {
    uint64_t recovery_us;    /* commits must flow for this long to end a series */
    uint64_t from_us, to_us; /* start and end of the current series of pauses; both 0 if none */
    bool has_long_pause;
    uint64_t longest_us; /* longest outage or single pause so far */
};

static void add_pause(struct outage *outage, uint64_t from_us, uint64_t to_us)
{
    uint64_t us = to_us - from_us;
    if (us < MIN_PAUSE_US) {
        return;
    }
    if (outage->to_us == 0 || from_us - outage->to_us >= outage->recovery_us) {
        outage->from_us = from_us;
        outage->has_long_pause = false;
    }
    outage->to_us = to_us;
    outage->has_long_pause = outage->has_long_pause || us >= LONG_PAUSE_US;
    us = outage->has_long_pause ? to_us - outage->from_us : us;
    outage->longest_us = us > outage->longest_us ? us : outage->longest_us;
}

/* Returns the length of the longest period with almost no commits since time `us`. A lack of commits
 * cannot mean that the cluster was idle, because the caller has an outstanding request. */
static uint64_t longest_pause_since(const struct sim_checks *checks, uint64_t us)
{
    struct outage outage = {.recovery_us = MIN_PAUSE_US + resume_us(checks)};
    uint64_t from_us = us, now_us = sim_now(checks->sim);
    size_t i = checks->n_entries;
    while (i > 0 &&
           (checks->entries[i - 1].first_us == 0 || checks->entries[i - 1].first_us > us)) {
        i--;
    }
    for (; i < checks->n_entries; i++) {
        uint64_t at_us = checks->entries[i].first_us;
        if (at_us != 0) {
            add_pause(&outage, from_us, at_us);
            from_us = at_us;
        }
    }
    add_pause(&outage, from_us, now_us);
    if (outage.has_long_pause && now_us - outage.to_us < MIN_PAUSE_US &&
        now_us - outage.from_us > outage.longest_us) {
        return now_us - outage.from_us;
    }
    return outage.longest_us;
}

/* Returns an upper bound on how long the cluster has been rightly unavailable since time `us`. Without
 * a fault, only a change of leader may pause it. */
static uint64_t outage_since(const struct sim_checks *checks, uint64_t us)
{
    uint64_t change_us =
        LEADER_CHANGE_TIMEOUTS * SIM_MS * sim_replica_options(checks->sim)->election_ms;
    uint64_t pause_us = longest_pause_since(checks, us);
    return sim_stalls_is_explained(checks, us) ? pause_us : lq_earlier(pause_us, change_us);
}

/* Returns how long the cluster must be unable to commit before the node may close a session that
 * has this request outstanding. */
static uint64_t tolerated_outage_us(const struct sim_checks *checks,
                                    const struct sim_request *request)
{
    uint64_t lease_us = request->lease_ms * SIM_MS, most_us = OUTAGE_US - resume_us(checks);
    if (request->op == LQ_OP_RELEASE || request->op == LQ_OP_ABANDON) {
        return most_us;
    }
    /* If a grant was delayed, the node renews the lease before it sends the grant to the client.
     * That renewal takes a round trip. The node closes the session if the renewal completes too
     * late, or once half of the renewed lease has passed. So limit the tolerated outage to 45% of
     * the lease, just under half. */
    return lease_us * 9 / 20 < most_us ? lease_us * 9 / 20 : most_us;
}

void sim_checks_closed(struct sim_checks *checks, uint32_t node, uint64_t since_us, bool is_reset,
                       const uint64_t *open, size_t n_open)
{
    uint64_t now_us = sim_now(checks->sim), tolerated_us = UINT64_MAX, oldest_us = now_us;
    if (!sim_availability_is_required(checks, node, since_us)) {
        return;
    }
    for (size_t i = 0; i < n_open; i++) {
        const struct sim_request *request = sim_requests_at(checks, open[i]);
        uint64_t us = tolerated_outage_us(checks, request);
        tolerated_us = us < tolerated_us ? us : tolerated_us;
        oldest_us = request->sent_us < oldest_us ? request->sent_us : oldest_us;
        /* The node may also close the session in these cases:
         * - The client reads too slowly.
         * - The requested lease may exceed the max_lease of a new leader. The node renews a delayed
         *   grant before delivering it, and the new leader could reject that renewal.
         * - The client's claim has ended the delayed grant, so that renewal fails. */
        if (request->is_slow_reader || request->may_exceed_max_lease ||
            sim_requests_was_withdrawn(checks, request)) {
            return;
        }
    }
    if (n_open > 0 && outage_since(checks, oldest_us) >= tolerated_us) {
        return;
    }
    sim_fail(checks->sim,
             "service: healthy node %u %s a connection with %zu open requests (the oldest "
             "%" PRIu64 " ms old) after %" PRIu64 " ms",
             node, is_reset ? "reset" : "closed", n_open, (now_us - oldest_us) / SIM_MS,
             (now_us - since_us) / SIM_MS);
}

/* A node reports "not ready" after it has been unable to commit for 1.5 s on its own clock. A
 * short-lived leader may still have committed something during that time. The checker therefore
 * adds up the periods without commits within the last NOT_READY_US. It accepts the report if their
 * total reaches ELECTION_US, and a fault explains them. */
#define NOT_READY_US (UINT64_C(1600) * SIM_MS)
#define ELECTION_US  (UINT64_C(1100) * SIM_MS)

/* Returns the total time without commits since `us`. A pause shorter than MIN_PAUSE_US may be mere
 * idleness, so it counts only if the leader changed or the quorum was lost during it. */
static uint64_t paused_since(const struct sim_checks *checks, uint64_t us)
{
    uint64_t to_us = sim_now(checks->sim), to_term = checks->term, sum_us = 0;
    uint64_t to_losses = checks->n_quorum_losses;
    for (size_t i = checks->n_entries; to_us > us; i--) {
        uint64_t at_us = i > 0 ? checks->entries[i - 1].first_us : us;
        uint64_t at_term = i > 0 ? checks->entries[i - 1].first_term : to_term;
        uint64_t at_losses = i > 0 ? checks->entries[i - 1].n_quorum_losses : to_losses;
        if (at_us != 0 && at_us < to_us) {
            bool was_interrupted = at_term != to_term || at_losses != to_losses;
            at_us = at_us > us ? at_us : us;
            sum_us += to_us - at_us >= MIN_PAUSE_US || was_interrupted ? to_us - at_us : 0;
            to_us = at_us;
            to_term = at_term;
            to_losses = at_losses;
        }
    }
    return sum_us;
}

void sim_checks_not_ready(struct sim_checks *checks, uint32_t node, uint64_t since_us)
{
    uint64_t now_us = sim_now(checks->sim);
    if (now_us > NOT_READY_US && sim_availability_is_required(checks, node, since_us) &&
        (paused_since(checks, now_us - NOT_READY_US) < ELECTION_US ||
         !sim_stalls_is_explained(checks, now_us - NOT_READY_US))) {
        sim_fail(checks->sim, "service: healthy node %u reports not ready without an outage", node);
    }
}

/* Returns the maximum response time for a request. */
static uint64_t limit_us(const struct sim_checks *checks, const struct sim_request *request)
{
    uint64_t disk_us = request->sent_us < checks->stalled_until_us ? STALL_US : 0;
    if (request->op == LQ_OP_ACQUIRE) {
        return request->wait_ms * SIM_MS * 102 / 100 + ACQUIRE_US + disk_us + TRANSIT_US;
    }
    return (request->op == LQ_OP_PING ? PING_US : OTHER_US + disk_us) + TRANSIT_US;
}

/* After an invalid frame, a node cancels the connection's waits without a response. It closes the
 * connection once it has answered the releases and renewals, which have a longer time limit. */
static bool awaits_close(struct sim_checks *checks, const struct sim_request *request)
{
    if (request->op != LQ_OP_ACQUIRE || !request->precedes_garbage) {
        return false;
    }
    for (size_t i = 0; i < checks->n_open; i++) {
        const struct sim_request *other = sim_requests_at(checks, checks->open[i]);
        if ((other->op == LQ_OP_RELEASE || other->op == LQ_OP_RENEW) && other->precedes_garbage &&
            other->node == request->node && other->connected_us == request->connected_us) {
            return true;
        }
    }
    return false;
}

void sim_requests_check_overdue(struct sim_checks *checks)
{
    uint64_t now_us = sim_now(checks->sim);
    if (now_us < checks->watched_us + WATCH_US) {
        return;
    }
    checks->watched_us = now_us;
    for (size_t i = 0; i < checks->n_open; i++) {
        const struct sim_request *request = sim_requests_at(checks, checks->open[i]);
        uint64_t late_us = request->sent_us + limit_us(checks, request);
        if (now_us <= late_us || request->is_slow_reader || awaits_close(checks, request) ||
            !sim_availability_is_required(checks, request->node, request->connected_us)) {
            continue;
        }
        sim_fail(checks->sim,
                 "service: healthy node %u neither responded to request '%c' with %s %" PRIu64
                 " on key %u for %" PRIu64 " ms nor closed the connection",
                 request->node, request->op, request->op == LQ_OP_ACQUIRE ? "owner" : "token",
                 request->op == LQ_OP_ACQUIRE ? request->owner : request->token, request->key,
                 (now_us - request->sent_us) / SIM_MS);
        return;
    }
}
