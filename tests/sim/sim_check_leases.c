/* Checks lease durations in real time. The exact start of a lease is unknown. To avoid false
 * alarms, the checks use a lower and an upper bound for the start:
 * - Lower bound: the latest send time of any request that precedes the grant in the log.
 * - Upper bound: the time at which the first node applies the grant's log entry. */
#include "lq_entry.h"
#include "lq_heap.h"
#include "lq_journal.h"
#include "lq_limits.h"
#include "lq_sync_times.h"
#include "sim_checks_impl.h"
#include "sim_random_options.h"

#include <inttypes.h>

/* The longest a lease can last in real time on a slow clock: slightly over 1% extra. */
#define LONG_US(lease_ms) ((uint64_t)(lease_ms)*10152 / 10)

/* The shortest a lease can last in real time on a fast clock that is read in whole milliseconds. */
#define SHORT_US(lease_ms) ((uint64_t)(lease_ms)*990 - 2000)

/* How late a lease may expire if no fault was injected. This leaves time to detect the expiry, to
 * commit one entry on a slow disk, and for one spontaneous leader change. */
#define LATE_US (UINT64_C(1500) * SIM_MS)

/* The cluster must recover within this time after the last disturbance. */
#define SETTLE_US (UINT64_C(5) * SIM_S)

/* Once the leader could know that a lease has ended, it must log the EXPIRE command within this
 * much cluster time. */
#define OVERDUE_MS 1500

void sim_leases_request_logged(struct sim_checks *checks, uint64_t sent_us)
{
    if (sent_us > checks->lower_us) {
        checks->lower_us = sent_us;
    }
}

static void begin_lease(struct sim_checks *checks, const struct sim_fact *fact)
{
    struct sim_grant *grant = sim_requests_grant(checks, fact->token);
    grant->lease_ms = fact->lease_ms;
    grant->lower_us = checks->lower_us;
    grant->upper_us = sim_now(checks->sim);
    grant->due_ms = 0;
}

/* Returns whether the cluster has been undisturbed from SETTLE_US before the time `us` until now. A
 * disturbance is a fault, a node start, a node stop or an election. */
static bool was_quiet_since(const struct sim_checks *checks, uint64_t us)
{
    return !checks->is_disturbed || checks->disturbed_us + SETTLE_US < us;
}

static void end_lease(struct sim_checks *checks, const struct sim_fact *fact)
{
    const struct sim_grant *grant = sim_requests_grant(checks, fact->token);
    uint64_t now_us = sim_now(checks->sim);
    if (now_us < grant->lower_us + SHORT_US(grant->lease_ms)) {
        sim_fail(checks->sim,
                 "leases: the lease of token %" PRIu64 ", %u ms, expired only %" PRIu64
                 " ms after it began",
                 fact->token, grant->lease_ms, (now_us - grant->lower_us) / SIM_MS);
    } else if (now_us > grant->upper_us + LONG_US(grant->lease_ms) + LATE_US &&
               was_quiet_since(checks, grant->upper_us)) {
        sim_fail(checks->sim,
                 "dead holders: the lease of token %" PRIu64
                 ", %u ms, did not expire until %" PRIu64 " ms after it began",
                 fact->token, grant->lease_ms, (now_us - grant->upper_us) / SIM_MS);
    }
}

void sim_leases_fact(struct sim_checks *checks, const struct sim_fact *fact)
{
    if (fact->kind == SIM_FACT_GRANTED || fact->kind == SIM_FACT_RENEWED) {
        begin_lease(checks, fact);
    } else if (fact->kind == SIM_FACT_EXPIRED) {
        end_lease(checks, fact);
    }
}

void sim_leases_command(struct sim_checks *checks, const struct lq_command *command,
                        const struct lq_stamp *stamp)
{
    uint32_t key = sim_depends_on_holders(command) ? sim_key_of(command->key, command->key_len)
                                                   : SIM_KEY_UNKNOWN;
    for (size_t i = 0; key != SIM_KEY_UNKNOWN && i < checks->model.locks[key].n_holders; i++) {
        const struct sim_model_holder *holder = &checks->model.locks[key].holders[i];
        if (holder->end_ms <= stamp->time_ms) {
            sim_fail(checks->sim,
                     "expired holders: %s on key %u at cluster time %" PRIu64
                     " sees the holder with token %" PRIu64 ", whose lease ended at %" PRIu64,
                     command->type == LQ_COMMAND_ACQUIRE ? "an acquire"
                     : command->type == LQ_COMMAND_WHO   ? "a WHO query"
                                                         : "another command",
                     key, stamp->time_ms, holder->token, holder->end_ms);
            return;
        }
    }
}

/* Returns the highest cluster time (the replicated clock that measures leases) of any node. */
static uint64_t latest_cluster_ms(const struct sim_checks *checks)
{
    uint64_t latest_ms = 0;
    for (uint32_t id = 0; id < SIM_MODEL_NODES; id++) {
        const struct lq_replica *replica = checks->nodes[id].replica;
        uint64_t cluster_ms = replica == NULL ? 0 : lq_replica_status(replica).cluster_ms;
        latest_ms = cluster_ms > latest_ms ? cluster_ms : latest_ms;
    }
    return latest_ms;
}

/* The leader has one entry with EXPIRE commands in flight, so the next must wait for a commit. */
void sim_checks_slow_commits(struct sim_checks *checks, uint64_t commit_us)
{
    if (commit_us > 0) {
        if (commit_us > checks->slowest_commit_us ||
            sim_now(checks->sim) >= checks->slow_until_us + LQ_SYNC_FORGET_MS * SIM_MS) {
            checks->slowest_commit_us = commit_us;
        }
        checks->slow_commit_us = commit_us;
        checks->slow_until_us = sim_now(checks->sim);
    }
    checks->slow_cluster_ms =
        lq_later(checks->slow_cluster_ms, latest_cluster_ms(checks) + commit_us / SIM_MS);
}

void sim_checks_disk_stalled(struct sim_checks *checks, uint64_t stall_us)
{
    checks->stalled_until_us = lq_later(checks->stalled_until_us, sim_now(checks->sim) + stall_us);
    checks->slow_cluster_ms =
        lq_later(checks->slow_cluster_ms, latest_cluster_ms(checks) + stall_us / SIM_MS);
}

/* Returns whether the leader should have expired this holder's lease before creating an entry with
 * timestamp `stamp_ms`. The leader learns of a grant only by applying it, which may happen long
 * after the grant's timestamp. Time during which the leader was paused does not count: it must
 * first log the commands that were queued before the expiry, which may take several entries. */
static bool is_overdue(struct sim_checks *checks, const struct sim_model_holder *holder,
                       uint64_t stamp_ms)
{
    struct sim_grant *grant;
    if (holder->end_ms > stamp_ms) {
        return false;
    }
    grant = sim_requests_grant(checks, holder->token);
    if (grant->due_ms == 0 || grant->due_ms < checks->term_cluster_ms ||
        grant->due_ms < checks->batch_cluster_ms) {
        uint64_t cluster_ms = latest_cluster_ms(checks);
        grant->due_ms = stamp_ms > cluster_ms ? stamp_ms : cluster_ms;
        grant->due_paused_ms = checks->leader_paused_ms;
    }
    uint64_t paused_ms = checks->leader_paused_ms - grant->due_paused_ms;
    return stamp_ms > lq_later(grant->due_ms + paused_ms, checks->slow_cluster_ms) + OVERDUE_MS;
}

/* A new leader expires no lease until its first entry commits, which a slow disk may delay. */
static void find_first_of_term(struct sim_checks *checks, const struct sim_entry *entry)
{
    if (!checks->has_term_entry && entry->stamp_ms > checks->term_cluster_ms) {
        checks->has_term_entry = true;
        checks->term_cluster_ms = entry->stamp_ms;
    }
}

/* Returns the holder at `index`, counting the ended holders after the others. */
static const struct sim_model_holder *stored_at(const struct sim_model_lock *lock, size_t index)
{
    return index < lock->n_holders ? &lock->holders[index] : &lock->ended[index - lock->n_holders];
}

static void check_overdue(struct sim_checks *checks, const struct sim_entry *entry)
{
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        const struct sim_model_lock *lock = &checks->model.locks[key];
        for (size_t i = 0; i < lock->n_holders + lock->n_ended; i++) {
            const struct sim_model_holder *holder = stored_at(lock, i);
            if (is_overdue(checks, holder, entry->stamp_ms)) {
                sim_fail(checks->sim,
                         "dead holders: key %u, token %" PRIu64
                         " is still held at cluster time %" PRIu64
                         " although its lease ended at %" PRIu64,
                         key, holder->token, entry->stamp_ms, holder->end_ms);
                return;
            }
        }
    }
}

void sim_leases_measure(struct sim_checks *checks, const struct lq_command *command)
{
    struct sim_batch *batch = &checks->batch;
    batch->entry_len += LQ_SEGMENT_HEADER + LQ_COMMAND_BYTES(lq_command_len(command));
    if (command->type == LQ_COMMAND_EXPIRE) {
        batch->n++;
        batch->len += LQ_EXPIRE_BYTES(command->key_len);
    } else if (command->type != LQ_COMMAND_ADMIT) {
        batch->n = batch->len = 0;
    }
}

/* Returns whether the log entry ends with the maximum number of EXPIRE commands (see
 * lq_entry_builder.c). If so, other leases may legitimately expire late. The leader proposes their
 * EXPIRE commands only after it has applied this entry, however long that takes. */
static bool is_batch_full(const struct sim_checks *checks)
{
    const struct lq_replica_options *options = sim_replica_options(checks->sim);
    const struct sim_batch *batch = &checks->batch;
    size_t entry_max = lq_journal_entry_max(options->segment_bytes);
    size_t next_len = LQ_SEGMENT_HEADER + LQ_EXPIRE_BYTES(LQ_KEY_MAX);
    return batch->n > 0 &&
           (batch->n >= LQ_ITERATION_EXPIRES ||
            LQ_SEGMENT_HEADER + batch->len >= lq_earlier(options->entry_bytes, entry_max / 8) ||
            LQ_ENTRY_HEADER_3 + SIM_OVERRIDES_BYTES + batch->entry_len + next_len > entry_max);
}

void sim_leases_entry(struct sim_checks *checks, const struct sim_entry *entry)
{
    uint64_t now_ms = entry->first_us / SIM_MS;
    if (entry->stamp_ms > now_ms + now_ms / 98 + 5) {
        sim_fail(checks->sim,
                 "cluster time: an entry has timestamp %" PRIu64 " ms, ahead of real time %" PRIu64,
                 entry->stamp_ms, now_ms);
    } else if (entry->stamp_ms < checks->last_stamp_ms) {
        sim_fail(checks->sim, "cluster time: went backward from %" PRIu64 " to %" PRIu64 " ms",
                 checks->last_stamp_ms, entry->stamp_ms);
    } else if (checks->term != 0) {
        find_first_of_term(checks, entry);
        check_overdue(checks, entry);
    }
    if (is_batch_full(checks)) {
        checks->batch_cluster_ms = latest_cluster_ms(checks);
    }
    checks->batch = (struct sim_batch){0};
}

static void check_still_held(struct sim_checks *checks, uint32_t key,
                             const struct sim_model_holder *holder)
{
    const struct sim_grant *grant = sim_requests_grant(checks, holder->token);
    uint64_t now_us = sim_now(checks->sim), from_us = sim_calm_us(checks->sim) + SETTLE_US;
    from_us = grant->upper_us > from_us ? grant->upper_us : from_us;
    if (now_us > from_us + LONG_US(grant->lease_ms) + LATE_US) {
        sim_fail(checks->sim,
                 "dead holders: key %u is still held at the end by token %" PRIu64
                 ", lease %u ms, granted or renewed %" PRIu64 " ms ago",
                 key, holder->token, grant->lease_ms, (now_us - grant->upper_us) / SIM_MS);
    }
}

void sim_leases_end(struct sim_checks *checks)
{
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        const struct sim_model_lock *lock = &checks->model.locks[key];
        for (size_t i = 0; i < lock->n_holders + lock->n_ended; i++) {
            check_still_held(checks, key, stored_at(lock, i));
        }
    }
}
