#include "lq_background_release.h"

#include "lq_core_impl.h"

static bool may_start(const struct lq_core *core)
{
    return core->n_started_releases < LQ_RELEASES_MAX &&
           !lq_list_is_empty(&core->deferred_releases);
}

uint64_t lq_background_release_due_ms(const struct lq_core *core)
{
    return may_start(core) ? core->now_ms : LQ_NEVER;
}

void lq_background_release_tick(struct lq_core *core)
{
    while (may_start(core)) {
        struct lq_operation *release =
            LQ_CONTAINER(core->deferred_releases.next, struct lq_operation, link);
        lq_list_remove(&release->link);
        release->is_started_release = true;
        core->n_started_releases++;
        lq_operation_start(core, release, release->step, release->step_by_ms);
    }
}

/* Adds a request whose only step is RELEASE or ABANDON to `deferred_releases`, and returns it. Reads
 * `lock` like lq_core_release_grant. */
static struct lq_operation *defer(struct lq_core *core, const struct lq_request_params *lock,
                                  enum lq_op step, uint64_t now_ms)
{
    uint64_t lease_ms = lock->lease_ms > 0 ? lock->lease_ms : LQ_LEASE_MAX_MS;
    uint64_t until_ms =
        now_ms + (core->is_shut ? LQ_CLEANUP_RELEASE_MS : lease_ms + LQ_RELEASE_GRACE_MS);
    const struct lq_request_params params = {.goal = LQ_GOAL_RELEASE,
                                             .key = lock->key,
                                             .key_len = lock->key_len,
                                             .token = lock->token,
                                             .instance = lock->instance,
                                             .deadline_ms = until_ms,
                                             .reconnect_until_ms = until_ms};
    struct lq_operation *release = lq_operation_new(core, &params, LQ_OPERATION_CLEANUP, now_ms);

    release->step = step;
    release->step_by_ms = until_ms;
    lq_operation_set_timer(core, release);
    lq_list_append(&core->deferred_releases, &release->link);
    return release;
}

/* Returns the release, or NULL if too many are pending. */
static struct lq_operation *begin(struct lq_core *core, const struct lq_request_params *lock,
                                  uint64_t now_ms)
{
    struct lq_operation *release;

    if (core->n_cleanups - core->n_abandons >= LQ_PENDING_RELEASES_MAX) {
        return NULL;
    }
    release = defer(core, lock, LQ_OP_RELEASE, now_ms);
    lq_background_release_tick(core);
    return release;
}

struct lq_operation *lq_core_release_grant(struct lq_core *core,
                                           const struct lq_request_params *lock, uint64_t now_ms)
{
    core->linger_ms = lq_later(core->linger_ms, now_ms + LQ_REQUEST_TIMEOUT_MS);
    return begin(core, lock, now_ms);
}

void lq_background_release_continue(struct lq_core *core, struct lq_operation *request,
                                    uint64_t now_ms)
{
    struct lq_operation_outcome *outcome = &request->outcome;
    bool is_unanswered =
        outcome->result == LOQUET_INDETERMINATE || outcome->result == LOQUET_CLOSED;
    const struct lq_request_params lock = {.key = request->key,
                                           .key_len = request->key_len,
                                           .token = outcome->token,
                                           .instance = outcome->instance,
                                           .lease_ms = request->lease_ms};
    bool must_continue = request->is_persistent && is_unanswered &&
                         !lq_why_is_refusal(outcome->why) && outcome->why != LQ_WHY_CLIENT_CLOSING;

    if (must_continue) {
        outcome->is_continued = begin(core, &lock, now_ms) != NULL;
    }
}

/* ---- Abandoning. */

/* Ends an acquire whose attempts stay unknown (the "abandon what stays unknown" rule).
 *
 * An abandon is a background release that names a claim instead of a token: its only step is
 * ABANDON. It has the same deadline and backoff, and counts toward the same limit on requests in
 * flight. */

static void begin_abandon(struct lq_core *core, const struct lq_operation *acquire, uint64_t now_ms)
{
    const struct lq_request_params lock = {.key = acquire->key,
                                           .key_len = acquire->key_len,
                                           .instance = acquire->claim.instance,
                                           .lease_ms = acquire->requested_ms};
    struct lq_operation *abandon = defer(core, &lock, LQ_OP_ABANDON, now_ms);

    abandon->claim = acquire->claim;
    abandon->outcome.owner = ++core->owner;
    core->n_abandons++;
    core->linger_ms = lq_later(core->linger_ms, now_ms + LQ_CLEANUP_RELEASE_MS);
    lq_background_release_tick(core);
}

void lq_abandon_unknown(struct lq_core *core, struct lq_operation *acquire, uint64_t now_ms)
{
    struct lq_operation_outcome *outcome = &acquire->outcome;
    bool is_canceled = outcome->why == LQ_WHY_CANCELED || outcome->why == LQ_WHY_CLIENT_CLOSING;

    if (acquire->claim.n_unknown == 0) {
        return;
    }
    if (!is_canceled && outcome->result != LOQUET_ACQUIRED) {
        outcome->result = LOQUET_INDETERMINATE;
    }
    outcome->is_abandoned = !acquire->claim.is_disowned && core->n_abandons < LQ_ABANDONS_MAX;
    if (outcome->is_abandoned) {
        begin_abandon(core, acquire, now_ms);
    }
    acquire->claim.n_unknown = 0; /* a paused request is concluded twice */
}
