/* Checks watches. After each log entry, the checker records the state of the observed keys in the
 * reference model. Every event must report the recorded state for its revision, and have a cause.
 * Every change must cause an event, or the end of the watch, within a time limit. */
#include "lq_frame.h"
#include "lq_journal.h"
#include "sim_checks_impl.h"

#include <inttypes.h>

/* A node is unhealthy once it has lagged for 4 election timeouts, and not ready after 6 more. */
#define STALE_ELECTIONS 12

/* The cap on the timeouts, which a stall of a few seconds reaches. */
#define STALLED_ELECTION_US (10 * SIM_S)

/* Further time for an event to arrive, and for the first event of a watch. */
#define TRANSIT_US (2 * SIM_S)
#define FIRST_US   (6 * SIM_S)

static uint64_t hash_of(const uint8_t *bytes, size_t len, uint64_t seed)
{
    return len == 0 ? seed : lq_journal_entry_check(seed, 0, 0, bytes, len);
}

/* ---- The history of the observed keys. */

void sim_watches_fact(struct sim_checks *checks, const struct sim_fact *fact)
{
    bool is_forced = fact->kind == SIM_FACT_FORCED || fact->is_imposed;
    if (fact->key < SIM_OBSERVED_KEYS &&
        (is_forced || fact->kind == SIM_FACT_GRANTED || fact->kind == SIM_FACT_RELEASED ||
         fact->kind == SIM_FACT_EXPIRED || fact->kind == SIM_FACT_WITHDRAWN)) {
        checks->observed[fact->key].has_changed = true;
        checks->observed[fact->key].was_forced |= is_forced;
    }
}

static struct sim_key_state state_in(const struct sim_model *model, uint32_t key)
{
    const struct sim_model_lock *lock = &model->locks[key];
    struct sim_key_state state = {0};
    for (size_t i = 0; i < lock->n_holders; i++) {
        const struct sim_model_holder *holder = &lock->holders[i];
        if (holder->end_ms > model->time_ms && state.n_holders++ == 0 && holder->name != 0) {
            const struct sim_model_name *name = &model->names[holder->name];
            state.oldest = hash_of(name->value, name->value_len, hash_of(name->text, name->len, 0));
        }
    }
    return state;
}

/* Returns the state after the entry `revision`. */
static struct sim_key_state state_at(const struct sim_key_history *history, uint64_t revision)
{
    size_t n = history->n;
    while (n > 0 && history->states[n - 1].revision > revision) {
        n--;
    }
    return n == 0 ? (struct sim_key_state){0} : history->states[n - 1];
}

void sim_watches_entry(struct sim_checks *checks, uint64_t index)
{
    for (uint32_t key = 0; key < SIM_OBSERVED_KEYS; key++) {
        struct sim_key_history *history = &checks->observed[key];
        struct sim_key_state before = state_at(history, index);
        struct sim_key_state state = state_in(&checks->model, key);
        if (!history->has_changed && state.n_holders == before.n_holders) {
            continue;
        }
        state.revision = index;
        state.changed = history->has_changed ? index : before.changed;
        state.forced = history->was_forced ? index : before.forced;
        history->has_changed = history->was_forced = false;
        if (history->n == history->cap) {
            history->cap = 2 * history->cap + 64;
            history->states = lq_realloc(history->states, history->cap, sizeof *history->states);
        }
        history->states[history->n++] = state;
    }
}

void sim_watches_done(struct sim_checks *checks)
{
    for (uint32_t key = 0; key < SIM_OBSERVED_KEYS; key++) {
        lq_free(checks->observed[key].states);
    }
}

/* Returns the latest entry up to `revision` that changed the key in a way that `watch` reports. */
static uint64_t last_change(const struct sim_checks *checks, const struct sim_watch *watch,
                            uint64_t revision)
{
    struct sim_key_state state = state_at(&checks->observed[watch->key], revision);
    return watch->mode == LQ_WATCH_FORCED ? state.forced : state.changed;
}

/* ---- Events. */

void sim_checks_watch_sent(struct sim_checks *checks, struct sim_watch *watch)
{
    LQ_CHECK(watch->key < SIM_OBSERVED_KEYS);
    watch->sent_at = checks->last_index;
    watch->revision = watch->awaited = watch->awaited_us = 0;
}

/* Returns what is wrong with `event`, or NULL. */
static const char *event_error(const struct sim_checks *checks, const struct sim_watch *watch,
                               const struct lq_frame *event)
{
    struct sim_key_state state = state_at(&checks->observed[watch->key], event->revision);
    if (event->instance == 0 || event->revision > checks->last_index) {
        return "is not part of the cluster's history";
    }
    if (event->revision < watch->sent_at) {
        return "is older than the request";
    }
    if (event->revision <= watch->revision) {
        return "does not increase the revision";
    }
    if (event->holders != state.n_holders ||
        hash_of(event->value, event->value_len, hash_of(event->name, event->name_len, 0)) !=
            state.oldest) {
        return "differs from the model's state at that revision";
    }
    if (watch->revision != 0 && last_change(checks, watch, event->revision) <= watch->revision &&
        checks->nodes[watch->node].installed_index <= watch->revision) {
        return "follows no change";
    }
    return NULL;
}

void sim_checks_watch_event(struct sim_checks *checks, struct sim_watch *watch,
                            const struct lq_frame *event)
{
    const char *error =
        sim_log_is_corrupted(checks, watch->node) ? NULL : event_error(checks, watch, event);
    uint64_t installed = checks->nodes[watch->node].installed_index;
    if (error != NULL) {
        sim_fail(checks->sim,
                 "watches: node %u reports %u holders of key %u at revision %" PRIu64 ", which %s",
                 watch->node, event->holders, watch->key, event->revision, error);
    }
    sim_checks_instance(checks, watch->node, event->instance);
    checks->n_watched_installs +=
        watch->revision != 0 && watch->revision < installed && installed <= event->revision;
    watch->revision = event->revision;
}

uint64_t sim_checks_watched_installs(const struct sim_checks *checks)
{
    return checks->n_watched_installs;
}

/* ---- Convergence. */

uint64_t sim_checks_watch_target(const struct sim_checks *checks, const struct sim_watch *watch)
{
    if (watch->revision == 0) {
        return 1;
    }
    return lq_later(last_change(checks, watch, checks->last_index),
                    checks->nodes[watch->node].installed_index);
}

/* Returns the longest election timeout that the nodes may have used in the last `us`. A stalled disk
 * counts as slow, because nodes cannot tell the difference at first. */
static uint64_t longest_election_us(const struct sim_checks *checks, uint64_t us)
{
    uint64_t election_us = sim_replica_options(checks->sim)->election_ms * SIM_MS;
    if (sim_now(checks->sim) < checks->stalled_until_us + us) {
        election_us = lq_later(election_us, STALLED_ELECTION_US);
    }
    if (sim_now(checks->sim) < checks->slow_until_us + us) {
        election_us = lq_later(election_us, checks->slow_commit_us);
    }
    return election_us;
}

void sim_checks_watch_alive(struct sim_checks *checks, struct sim_watch *watch, uint64_t us)
{
    uint64_t limit_us = watch->revision == 0 ? FIRST_US : 0;
    if (watch->revision >= watch->awaited) {
        watch->awaited = sim_checks_watch_target(checks, watch);
        watch->awaited_us = watch->election_us = 0;
        return;
    }
    watch->awaited_us += us;
    watch->election_us =
        lq_later(watch->election_us, longest_election_us(checks, watch->awaited_us));
    if (watch->awaited_us > limit_us + STALE_ELECTIONS * watch->election_us + TRANSIT_US &&
        !sim_log_is_corrupted(checks, watch->node)) {
        sim_fail(checks->sim,
                 "watches: node %u has left a watch of key %u at revision %" PRIu64 " for %" PRIu64
                 " ms after entry %" PRIu64,
                 watch->node, watch->key, watch->revision, watch->awaited_us / SIM_MS,
                 watch->awaited);
    }
}
