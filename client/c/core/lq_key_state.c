#include "lq_key_state.h"

#include "lq_check.h"

#include <string.h>

void lq_key_state_read_holder(struct lq_holder *ret_holder, const struct lq_frame *frame)
{
    char *suffix;

    *ret_holder = (struct lq_holder){.is_known = true,
                                     .holders = frame->holders,
                                     .limit = frame->limit,
                                     .waiters = frame->waiters,
                                     .held_ms = frame->held_ms,
                                     .left_ms = frame->lease_ms,
                                     .name_len = frame->name_len};
    if (frame->name_len > 0) {
        memcpy(ret_holder->name, frame->name, frame->name_len);
    }
    suffix = strstr(ret_holder->name, "  ");
    if (suffix != NULL) {
        memcpy(ret_holder->remote_address, suffix + 2,
               strnlen(suffix + 2, sizeof ret_holder->remote_address - 1));
        ret_holder->name_len = (uint16_t)(suffix - ret_holder->name);
        *suffix = '\0';
    }
}

void lq_key_state_read(struct lq_key_state *ret_state, const struct lq_frame *event)
{
    LQ_CHECK(event->value_len <= sizeof ret_state->value);
    *ret_state = (struct lq_key_state){
        .instance = event->instance, .revision = event->revision, .value_len = event->value_len};
    lq_key_state_read_holder(&ret_state->holder, event);
    ret_state->holder.held_ms = LQ_HELD_UNKNOWN;
    if (event->value_len > 0) {
        memcpy(ret_state->value, event->value, event->value_len);
    }
}

bool lq_key_state_is_same(const struct lq_key_state *a, const struct lq_key_state *b)
{
    return a->holder.holders == b->holder.holders && strcmp(a->holder.name, b->holder.name) == 0 &&
           strcmp(a->holder.remote_address, b->holder.remote_address) == 0 &&
           a->value_len == b->value_len && memcmp(a->value, b->value, a->value_len) == 0;
}
