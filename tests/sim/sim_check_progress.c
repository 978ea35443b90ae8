/* The "progress" check. While a quorum works, nobody is kept waiting by
 * - a grant that a live client with a claim never received, or
 * - a frozen waiter with a claim. Those leave the queue together, so they cost one lease at most.
 *
 * Nor does a waiter stay in its queue if it could be granted.
 *
 * A quorum counts as working from the latest disturbance or long pause between commits. */
#include "lq_frame.h"
#include "sim_checks_impl.h"

#include <inttypes.h>

/* A client needs 2.5 s to doubt a node that was cut off, and then has to find a ready node and
 * commit its next attempt or its abandon. */
#define RECOVER_US (5 * SIM_S)

/* A node removes a waiter after it has been silent for half of its lease, but at least this long. */
#define SILENT_MIN_MS 3000
#define REMOVE_US     (2 * SIM_S)

#define LONG_PAUSE_US (1500 * SIM_MS)
#define SCAN_US       (250 * SIM_MS)

uint64_t sim_progress_silent_us(const struct sim_request *request)
{
    return lq_later(request->lease_ms / 2, SILENT_MIN_MS) * SIM_MS;
}

void sim_checks_frozen(struct sim_checks *checks, uint64_t id, uint64_t until_us)
{
    sim_requests_at(checks, id)->frozen_until_us = lq_earlier(until_us, sim_calm_us(checks->sim));
}

static void check_grant(struct sim_checks *checks, const struct sim_grant *grant)
{
    const struct sim_request *request = sim_requests_at(checks, grant->acquire);
    uint64_t us = sim_now(checks->sim) - lq_later(grant->granted_us, checks->working_us);
    if (request->is_recoverable && !grant->is_delivered && us > RECOVER_US) {
        sim_fail(checks->sim,
                 "progress: owner %" PRIu64 " never received token %" PRIu64
                 ", which still blocks key %u after %" PRIu64 " ms with a working quorum",
                 request->owner, grant->token, grant->key, us / SIM_MS);
    }
}

static void check_waiter(struct sim_checks *checks, const struct sim_request *request)
{
    uint64_t now_us = sim_now(checks->sim);
    uint64_t due_us = request->sent_us + sim_progress_silent_us(request) * 102 / 100;
    if (now_us < request->frozen_until_us &&
        sim_requests_acquire(checks, request)->fact == SIM_FACT_QUEUED &&
        now_us > lq_later(due_us, checks->working_us) + REMOVE_US &&
        sim_availability_is_required(checks, request->node, request->connected_us)) {
        sim_fail(checks->sim,
                 "progress: owner %" PRIu64 " still waits for key %u after %" PRIu64
                 " ms of silence, with a lease of %u ms",
                 request->owner, request->key, (now_us - request->sent_us) / SIM_MS,
                 request->lease_ms);
    }
}

static void check_queue(struct sim_checks *checks, uint32_t key)
{
    uint64_t now_us = sim_now(checks->sim), *since_us = &checks->admissible_us[key];
    if (!sim_model_admits(&checks->model, &checks->model.locks[key])) {
        *since_us = 0;
    } else if (*since_us == 0) {
        *since_us = now_us;
    } else if (now_us > lq_later(*since_us, checks->working_us) + REMOVE_US) {
        sim_fail(checks->sim, "progress: key %u has had a waiter to grant for %" PRIu64 " ms", key,
                 (now_us - *since_us) / SIM_MS);
    }
}

void sim_progress_entry(struct sim_checks *checks)
{
    uint64_t now_us = sim_now(checks->sim);
    checks->working_us = now_us > checks->last_us + LONG_PAUSE_US
                             ? now_us
                             : lq_later(checks->working_us, checks->disturbed_us);
    if (now_us < checks->progress_scanned_us + SCAN_US) {
        return;
    }
    checks->progress_scanned_us = now_us;
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        const struct sim_model_lock *lock = &checks->model.locks[key];
        for (size_t i = 0; i < lock->n_holders; i++) {
            check_grant(checks, sim_requests_grant(checks, lock->holders[i].token));
        }
        check_queue(checks, key);
    }
    for (size_t i = 0; i < checks->n_open; i++) {
        check_waiter(checks, sim_requests_at(checks, checks->open[i]));
    }
}
