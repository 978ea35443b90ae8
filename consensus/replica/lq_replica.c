#include "lq_replica.h"

#include "lq_check.h"
#include "lq_replica_impl.h"

#include <stdarg.h>
#include <stdio.h>

/* `replica->loop_ms` is the clock for peer timeouts. One event loop iteration advances it by at
 * most this much. Otherwise, after this process was paused, all peers would appear to have been
 * silent. */
#define LOOP_STEP_MS 200

/* A message buffer larger than this is freed instead of reused. */
#define KEEP_BYTES (UINT32_C(1) << 20)

uint64_t lq_replica_random(struct lq_replica *replica, uint64_t low, uint64_t high)
{
    uint64_t mixed = replica->random += UINT64_C(0x9E3779B97F4A7C15); /* splitmix64 */
    mixed = (mixed ^ (mixed >> 30)) * UINT64_C(0xBF58476D1CE4E5B9);
    mixed = (mixed ^ (mixed >> 27)) * UINT64_C(0x94D049BB133111EB);
    return low + (mixed ^ (mixed >> 31)) % (high - low + 1);
}

void lq_replica_stop(struct lq_replica *replica, const char *format, ...)
{
    va_list arguments;
    if (replica->stop != NULL) {
        return;
    }
    va_start(arguments, format);
    (void)vsnprintf(replica->stop_text, sizeof replica->stop_text, format, arguments);
    va_end(arguments);
    replica->stop = replica->stop_text;
}

uint64_t lq_replica_cluster_ms(const struct lq_replica *replica)
{
    return lq_cluster_clock_now(&replica->clock, replica->now_ms);
}

/* ---- Roles. */

static void log_role(struct lq_replica *replica)
{
    switch (replica->role) {
    case LQ_ENGINE_LEADER:
        lq_effects_log_event(&replica->effects, LQ_NOTE_LEADER, replica->term, 0);
        break;
    case LQ_ENGINE_CANDIDATE:
        lq_effects_log_event(&replica->effects, LQ_NOTE_CANDIDATE, replica->term, 0);
        break;
    case LQ_ENGINE_FOLLOWER:
        lq_effects_log_event(&replica->effects, LQ_NOTE_FOLLOWER, replica->term, replica->leader);
        break;
    }
}

void lq_replica_watch_role(struct lq_replica *replica)
{
    enum lq_engine_role role = lq_engine_role(replica->engine);
    uint64_t term = lq_engine_term(replica->engine);
    uint32_t leader = lq_engine_leader(replica->engine);
    const char *fault = lq_engine_fault(replica->engine);
    if (fault != NULL) {
        lq_replica_stop(replica, "%s", fault);
        return;
    }
    if (role == replica->role && term == replica->term && leader == replica->leader) {
        return;
    }
    if (leader != replica->leader || term != replica->term) {
        lq_cluster_clock_forget_leader(&replica->clock);
    }
    bool is_still_leader = role == LQ_ENGINE_LEADER && term == replica->term;
    if (replica->lead.is_leading && !is_still_leader) {
        lq_lead_end(replica);
    }
    replica->role = role;
    replica->term = term;
    replica->leader = leader;
    if (leader != 0) {
        replica->has_had_leader = true;
        lq_leadership_observed(replica, leader);
    }
    log_role(replica);
    if (role == LQ_ENGINE_LEADER && !replica->lead.is_leading) {
        lq_lead_begin(replica);
    }
}

/* ---- Event loop iterations. */

void lq_replica_wake(struct lq_replica *replica, uint64_t now_ms)
{
    uint64_t elapsed_ms = now_ms - replica->now_ms;
    LQ_CHECK(now_ms >= replica->now_ms);
    /* Update the time even if the replica has stopped, because the client sessions (lq_hub_iterate)
     * still run. */
    replica->now_ms = now_ms;
    if (replica->stop != NULL) {
        return;
    }
    replica->loop_ms += elapsed_ms < LOOP_STEP_MS ? elapsed_ms : LOOP_STEP_MS;
    lq_engine_set_time(replica->engine, now_ms);
}

void lq_replica_iterate(struct lq_replica *replica)
{
    if (replica->stop != NULL) {
        return;
    }
    lq_creation_try(replica);
    lq_timeouts_iterate(replica);
    lq_health_iterate(replica);
    lq_engine_tick(replica->engine);
    lq_replica_watch_role(replica);
    lq_election_iterate(replica);
    lq_reports_iterate(replica);
    lq_peers_iterate(replica);
    lq_apply(replica);
    lq_dead_origins_iterate(replica);
    lq_change_iterate(replica);
    lq_lead_iterate(replica);
    lq_quarantine_iterate(replica);
    lq_proposer_iterate(replica);
    lq_snapshotter_iterate(replica);
    lq_transfer_iterate(replica);
}

void lq_replica_write(struct lq_replica *replica)
{
    if (!lq_creation_blocks_writes(replica)) {
        lq_store_run(&replica->store, replica->now_ms);
    }
    if (lq_store_is_busy(&replica->store) && !replica->sync_times.is_pending) {
        lq_sync_times_start(&replica->sync_times, replica->loop_ms);
    }
}

void lq_replica_flush(struct lq_replica *replica)
{
    if (replica->stop != NULL) {
        return;
    }
    /* Each event loop iteration may apply only a limited number of commands. Reset the count at the
     * end of this iteration, because the next one may apply commands as soon as it handles its
     * first event. */
    lq_apply_reset_budget(replica);
    lq_proposer_flush(replica);
    lq_lead_flush(replica);
    lq_replica_write(replica);
    lq_peers_release_held(replica);
    lq_replica_watch_role(replica);
}

/* Returns the sendable messages for one peer as a single effect. Swaps two buffers to avoid an
 * allocation. */
static bool take_messages(struct lq_replica *replica, struct lq_effect *ret_effect)
{
    for (size_t i = 0; i < replica->n_peers; i++) {
        struct lq_peer *peer = &replica->peers[i];
        struct lq_buffer spare = replica->outgoing;
        if (peer->ready.len == 0) {
            continue;
        }
        if (spare.cap > KEEP_BYTES) {
            lq_buffer_done(&spare);
        }
        replica->outgoing = peer->ready;
        peer->ready = spare;
        peer->ready.len = 0;
        *ret_effect = (struct lq_effect){.kind = LQ_EFFECT_SEND,
                                         .node = peer->node,
                                         .bytes = replica->outgoing.bytes,
                                         .len = replica->outgoing.len};
        return true;
    }
    return false;
}

bool lq_replica_next_effect(struct lq_replica *replica, struct lq_effect *ret_effect)
{
    if (replica->stop != NULL && !replica->is_stop_reported) {
        replica->is_stop_reported = true;
        *ret_effect = (struct lq_effect){.kind = LQ_EFFECT_STOP,
                                         .text = replica->stop,
                                         .is_rolled_back = replica->rollback.is_rolled_back};
        return true;
    }
    if (replica->stop != NULL) {
        return false;
    }
    return lq_effects_take(&replica->effects, ret_effect) || take_messages(replica, ret_effect);
}

uint64_t lq_replica_deadline(const struct lq_replica *replica)
{
    uint64_t deadline = lq_engine_deadline(replica->engine);
    if (replica->stop != NULL) {
        return LQ_NEVER;
    }
    if (lq_apply_is_ready(replica)) {
        return 0;
    }
    deadline = lq_earlier(deadline, lq_snapshotter_deadline(replica));
    deadline = lq_earlier(deadline, lq_creation_deadline(replica));
    deadline = lq_earlier(deadline, lq_quarantine_deadline(replica));
    deadline = lq_earlier(deadline, lq_election_deadline(replica));
    deadline = lq_earlier(deadline, lq_peers_deadline(replica));
    deadline = lq_earlier(deadline, lq_health_deadline(replica));
    deadline = lq_earlier(deadline, lq_dead_origins_deadline(replica));
    deadline = lq_earlier(deadline, lq_lead_deadline(replica));
    deadline = lq_earlier(deadline, lq_proposer_deadline(replica));
    deadline = lq_earlier(deadline, lq_transfer_deadline(replica));
    deadline = lq_earlier(deadline, lq_change_deadline(replica));
    return lq_earlier(deadline, lq_store_deadline(&replica->store));
}
