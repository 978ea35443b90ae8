#include "lq_campaign.h"

#include "lq_core_impl.h"

void lq_campaign_prepare(struct lq_request_params *acquire, uint64_t now_ms)
{
    acquire->wait_ms = LQ_WAIT_MAX_MS;
    acquire->reconnect_until_ms = now_ms + acquire->wait_ms;
    acquire->is_campaign = acquire->is_unlimited = true;
}

bool lq_campaign_is_final(const struct lq_operation_outcome *outcome)
{
    return outcome->result == LOQUET_ACQUIRED || outcome->result == LOQUET_INVALID ||
           (outcome->result == LOQUET_CLOSED && lq_tls_backoff_is_refusal(outcome->why));
}

bool lq_campaign_continues(struct lq_core *core, struct lq_operation *request, uint64_t now_ms)
{
    struct lq_operation_outcome *outcome = &request->outcome;

    if (lq_campaign_is_final(outcome)) {
        return false;
    }
    if (request->is_given_up || core->is_shut) {
        outcome->result = core->is_shut ? LOQUET_CLOSED : LOQUET_TIMEOUT;
        outcome->why = core->is_shut ? LQ_WHY_CLIENT_CLOSING : LQ_WHY_CANCELED;
        return false;
    }
    if (request->has_paused) {
        lq_operation_restart(core, request, request->key, request->key_len, request->wait_ms);
        return true;
    }
    lq_core_notify(core, &(struct lq_notice){.kind = LOQUET_EVENT_ACQUIRE_FAILED,
                                             .outcome = outcome,
                                             .key = request->key,
                                             .key_len = request->key_len});
    if (now_ms - request->began_ms >= LQ_REQUEST_TIMEOUT_MS) {
        request->backoff_ms = 0;
    }
    lq_operation_pause(core, request,
                       now_ms +
                           lq_server_selection_backoff(&core->selection, &request->backoff_ms));
    return true;
}
