/* Submits an operator's request to release another client's lock. */
#include "lq_force_release.h"

#include "lq_check.h"
#include "lq_holder_name.h"
#include "lq_mem.h"
#include "lq_session_hub_impl.h"

#include <string.h>

struct lq_force_release *lq_force_release_begin(struct lq_hub *hub,
                                                const struct lq_force_release_params *params)
{
    struct lq_frame frame = {.op = LQ_OP_RELEASE,
                             .token = params->token,
                             .key = params->key,
                             .key_len = (uint16_t)params->key_len};
    struct lq_caller *caller =
        lq_caller_new((const uint8_t *)params->address, strlen(params->address),
                      (const uint8_t *)params->by, strlen(params->by));
    struct lq_request *request = lq_request_new(hub, &frame, caller);
    struct lq_force_release *force = lq_calloc(1, sizeof *force);
    LQ_CHECK(params->token != 0);
    lq_caller_drop(caller);
    force->n_users = 2;
    force->reason_len = (uint8_t)lq_name_sanitize((const uint8_t *)params->reason,
                                                  strlen(params->reason), force->reason);
    request->force = force;
    lq_requests_add_orphan(hub, request);
    return force;
}

void lq_force_release_complete(struct lq_force_release *force, enum lq_answer_kind kind)
{
    force->outcome = kind == LQ_ANSWER_RELEASED   ? LQ_FORCE_RELEASE_RELEASED
                     : kind == LQ_ANSWER_NOT_HELD ? LQ_FORCE_RELEASE_NOT_HELD
                     : kind == LQ_ANSWER_REFUSED  ? LQ_FORCE_RELEASE_REFUSED
                                                  : LQ_FORCE_RELEASE_UNKNOWN;
}

void lq_force_release_drop(struct lq_force_release *force)
{
    if (force != NULL && --force->n_users == 0) {
        lq_free(force);
    }
}
