#include "lq_abandon.h"

#include "lq_background_release.h"
#include "lq_client_planted_faults.h"
#include "lq_core_impl.h"

static void begin(struct lq_core *core, const struct lq_operation *acquire, uint64_t now_ms)
{
    const struct lq_request_params lock = {.key = acquire->key,
                                           .key_len = acquire->key_len,
                                           .instance = acquire->claim.instance,
                                           .lease_ms = acquire->requested_ms};
    struct lq_operation *abandon = lq_background_release_defer(core, &lock, LQ_OP_ABANDON, now_ms);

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
    if (!is_canceled && outcome->result != LOQUET_ACQUIRED &&
        !LQ_PLANTED(LQ_PLANT_CLIENT_FORGET_UNKNOWN)) {
        outcome->result = LOQUET_INDETERMINATE;
    }
    outcome->is_abandoned = !acquire->claim.is_disowned && core->n_abandons < LQ_ABANDONS_MAX;
    if (outcome->is_abandoned && !LQ_PLANTED(LQ_PLANT_CLIENT_NO_ABANDON)) {
        begin(core, acquire, now_ms);
    }
    acquire->claim.n_unknown = 0; /* a paused request is concluded twice */
}
