#include "lq_lock_state.h"

#include "lq_mem.h"

#include <string.h>

void lq_lock_state_init(struct lq_lock_state *hold, const char *key, size_t key_len, uint64_t token)
{
    memset(hold, 0, sizeof *hold);
    hold->token = token;
    hold->known.stray_ms = hold->unanswered_ms = UINT32_MAX;
    hold->cap_ms = LQ_NEVER;
    hold->key_len = key_len;
    hold->key = lq_malloc(key_len + 1);
    memcpy(hold->key, key, key_len);
    hold->key[key_len] = '\0';
}

void lq_lock_state_done(struct lq_lock_state *hold)
{
    lq_free(hold->key);
    hold->key = NULL;
}

struct lq_order lq_lock_state_order(const struct lq_lock_state *hold, enum lq_goal goal,
                                    uint64_t deadline_ms)
{
    return (struct lq_order){.goal = goal,
                             .key = hold->key,
                             .key_len = hold->key_len,
                             .token = hold->token,
                             .lease_ms = hold->lease_ms,
                             .deadline_ms = deadline_ms,
                             .redial_until_ms = deadline_ms};
}

/* Notes that the server may still execute a renewal for `lease_ms`, at any time. */
static void note_stray(struct lq_lock_state *hold, uint32_t lease_ms)
{
    hold->known.stray_ms = lq_renewal_plan_shorter(hold->known.stray_ms, lease_ms);
    hold->unanswered_ms = lq_renewal_plan_shorter(hold->unanswered_ms, lease_ms);
}

/* Automatic renewal has ended. */
static void note_automatic_strays(struct lq_lock_state *hold)
{
    if (hold->lease.left_stray) {
        note_stray(hold, hold->lease.lease_ms);
    }
}

void lq_lock_state_granted(struct lq_lock_state *hold, uint32_t lease_ms,
                           const struct lq_operation_outcome *outcome)
{
    hold->token = outcome->token;
    hold->owner = outcome->owner;
    hold->lease_ms = lease_ms;
    hold->known.sent_ms = outcome->sent_ms;
    hold->known.ends_ms = outcome->ends_ms;
    if (outcome->n_stray > 0) {
        note_stray(hold, lease_ms);
    }
}

/* ---- Automatic renewal. */

static void keep(struct lq_lock_state *hold, struct lq_core *core)
{
    struct lq_order lock = lq_lock_state_order(hold, LQ_GOAL_RENEW, 0);

    hold->kept = true;
    lq_core_keep(core, &hold->lease, &lock, &hold->known);
    lq_core_cap(core, &hold->lease, lq_renewal_plan_kill_ms(hold->renewing_ms, hold->cap_ms));
}

bool lq_lock_state_keep(struct lq_lock_state *hold, struct lq_core *core, uint64_t now_ms)
{
    if (hold->kept || !lq_lock_state_is_certain(hold, now_ms)) {
        return false;
    }
    keep(hold, core);
    return true;
}

void lq_lock_state_unkeep(struct lq_lock_state *hold, struct lq_core *core)
{
    if (hold->kept) {
        hold->kept = false;
        hold->known.ends_ms = hold->lease.plan.ends_ms;
        lq_core_unkeep(core, &hold->lease);
        note_automatic_strays(hold);
    }
}

void lq_lock_state_lose(struct lq_lock_state *hold, enum loquet_loss loss)
{
    hold->kept = false;
    hold->lost = true;
    hold->gone |= loss == LOQUET_LOSS_CERTAIN;
    note_automatic_strays(hold);
}

/* ---- Requests. */

void lq_lock_state_begin_renewal(struct lq_lock_state *hold, struct lq_core *core,
                                 uint32_t lease_ms, uint64_t now_ms)
{
    if (lease_ms == 0) {
        return; /* the lease stays as long as it is */
    }
    if (hold->n_renewing > 0) { /* we don't know which is executed last */
        hold->known.stray_ms = lq_renewal_plan_shorter(
            hold->known.stray_ms, lq_renewal_plan_shorter(lease_ms, hold->renewing_ms));
    }
    hold->renewing_ms =
        hold->n_renewing > 0 ? lq_renewal_plan_shorter(lease_ms, hold->renewing_ms) : lease_ms;
    hold->n_renewing++;
    hold->cap_ms = lq_earlier(hold->cap_ms, now_ms + lq_renewal_plan_span_ms(lease_ms));
    lq_core_cap(core, &hold->lease, lq_renewal_plan_kill_ms(hold->renewing_ms, hold->cap_ms));
}

static void renewed(struct lq_lock_state *hold, uint32_t lease_ms,
                    struct lq_operation_outcome *outcome)
{
    bool is_bare = hold->lease_ms == 0;

    if (outcome->n_stray > 0) {
        note_stray(hold, lease_ms);
    }
    if (hold->unanswered_ms < lease_ms || (is_bare && outcome->n_stray > 0)) {
        outcome->result = LOQUET_INDETERMINATE;
        outcome->why = LQ_WHY_STRAY;
    }
    hold->lost = hold->gone; /* a loss that was only possible is refuted */
    hold->lease_ms = lease_ms;
    if (outcome->sent_ms > hold->known.sent_ms) { /* a later one may have been answered first */
        hold->known.sent_ms = outcome->sent_ms;
    }
    hold->known.ends_ms =
        hold->known.sent_ms +
        lq_renewal_plan_span_ms(lq_renewal_plan_shorter(lease_ms, hold->known.stray_ms));
}

/* A renewal may have taken effect, or may still do so. */
static void doubted(struct lq_lock_state *hold, uint32_t lease_ms, uint64_t began_ms)
{
    note_stray(hold, lease_ms);
    hold->known.ends_ms =
        lq_earlier(hold->known.ends_ms, began_ms + lq_renewal_plan_span_ms(lease_ms));
}

void lq_lock_state_end_renewal(struct lq_lock_state *hold, struct lq_core *core, uint32_t lease_ms,
                               uint64_t began_ms, struct lq_operation_outcome *outcome)
{
    bool kept = hold->kept;

    if (lease_ms == 0) { /* how long it is was not known, and is not known now */
        hold->gone |= outcome->result == LOQUET_NOT_HELD;
        hold->lost |= hold->gone;
        return;
    }
    if (--hold->n_renewing == 0) {
        hold->cap_ms = LQ_NEVER;
        lq_core_cap(core, &hold->lease, LQ_NEVER);
    }
    if (outcome->result == LOQUET_CLOSED || outcome->result == LOQUET_INVALID) {
        return; /* the renewal changed nothing */
    }
    lq_lock_state_unkeep(hold, core); /* an unanswered automatic renewal becomes a stray */
    if (outcome->result == LOQUET_RENEWED) {
        renewed(hold, lease_ms, outcome);
    } else if (outcome->result == LOQUET_NOT_HELD) {
        hold->lost = hold->gone = true;
    } else if (outcome->n_stray > 0) { /* an unanswered X can only lengthen the lease */
        doubted(hold, lease_ms, began_ms);
    }
    if (kept && !hold->gone) {
        keep(hold, core);
    }
}

void lq_lock_state_begin_release(struct lq_lock_state *hold, struct lq_core *core)
{
    lq_lock_state_unkeep(hold, core);
    hold->n_releasing++;
}

void lq_lock_state_end_release(struct lq_lock_state *hold, enum loquet_result result)
{
    hold->n_releasing--;
    if (result != LOQUET_CLOSED && result != LOQUET_INVALID) {
        hold->released = true; /* or may be released */
    }
}

/* ---- What is known. */

uint64_t lq_lock_state_ends_ms(const struct lq_lock_state *hold)
{
    if (hold->lost || hold->released) {
        return 0;
    }
    return lq_earlier(hold->cap_ms, hold->kept ? hold->lease.plan.ends_ms : hold->known.ends_ms);
}

bool lq_lock_state_is_certain(const struct lq_lock_state *hold, uint64_t now_ms)
{
    return hold->n_releasing == 0 && now_ms < lq_lock_state_ends_ms(hold);
}
