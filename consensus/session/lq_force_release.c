/* Submits an operator's request to release another client's lock. */
#include "lq_force_release.h"

#include "lq_check.h"
#include "lq_holder_name.h"
#include "lq_mem.h"
#include "lq_session_hub_impl.h"

#include <string.h>

struct lq_force_release *lq_force_release_new(const struct lq_force_release_params *params)
{
    struct lq_force_release *force = lq_calloc(1, sizeof *force);
    force->n_users = 1;
    force->caller = lq_caller_new((const uint8_t *)params->address, strlen(params->address),
                                  (const uint8_t *)params->by, strlen(params->by));
    force->reason_len = (uint8_t)lq_name_sanitize((const uint8_t *)params->reason,
                                                  strlen(params->reason), force->reason);
    return force;
}

void lq_force_release_add(struct lq_force_release *force, struct lq_hub *hub, const uint8_t *key,
                          size_t key_len, uint64_t token)
{
    struct lq_frame frame = {
        .op = LQ_OP_RELEASE, .token = token, .key = key, .key_len = (uint16_t)key_len};
    struct lq_request *request = lq_request_new(hub, &frame, force->caller);
    LQ_CHECK(token != 0);
    force->n_users++;
    force->counts[LQ_FORCE_RELEASE_PENDING]++;
    request->force = force;
    lq_requests_add_orphan(hub, request);
}

void lq_force_release_complete(struct lq_force_release *force, enum lq_answer_kind kind)
{
    force->outcome = kind == LQ_ANSWER_RELEASED   ? LQ_FORCE_RELEASE_RELEASED
                     : kind == LQ_ANSWER_NOT_HELD ? LQ_FORCE_RELEASE_NOT_HELD
                     : kind == LQ_ANSWER_REFUSED  ? LQ_FORCE_RELEASE_REFUSED
                                                  : LQ_FORCE_RELEASE_UNKNOWN;
    force->counts[LQ_FORCE_RELEASE_PENDING]--;
    force->counts[force->outcome]++;
}

void lq_force_release_drop(struct lq_force_release *force)
{
    if (force != NULL && --force->n_users == 0) {
        lq_caller_drop(force->caller);
        lq_free(force);
    }
}
