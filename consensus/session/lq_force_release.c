#include "lq_force_release.h"

#include "lq_check.h"
#include "lq_hub_impl.h"
#include "lq_mem.h"
#include "lq_name.h"

#include <string.h>

struct lq_force_release *lq_force_release_begin(struct lq_hub *hub,
                                                const struct lq_force_release_order *order)
{
    struct lq_frame frame = {.op = LQ_OP_RELEASE,
                             .token = order->token,
                             .key = order->key,
                             .key_len = (uint16_t)order->key_len};
    struct lq_caller *caller =
        lq_caller_new((const uint8_t *)order->address, strlen(order->address),
                      (const uint8_t *)order->by, strlen(order->by));
    struct lq_request *request = lq_request_new(hub, &frame, caller);
    struct lq_force_release *force = lq_calloc(1, sizeof *force);
    LQ_CHECK(order->token != 0);
    lq_caller_drop(caller);
    force->n_users = 2;
    force->reason_len = (uint8_t)lq_name_remark((const uint8_t *)order->reason,
                                                strlen(order->reason), force->reason);
    request->force = force;
    lq_requests_add_orphan(hub, request);
    return force;
}

void lq_force_answer(struct lq_force_release *force, enum lq_answer_kind kind)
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
