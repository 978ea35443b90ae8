/* Reads holders and states of keys from response frames. */
#ifndef LQ_KEY_STATE_H
#define LQ_KEY_STATE_H

#include "lq_core.h"
#include "lq_frame.h"

/* Reads the response to WHO. */
void lq_key_state_read_holder(struct lq_holder *ret_holder, const struct lq_frame *frame);

/* Reads an event of a watch. */
void lq_key_state_read(struct lq_key_state *ret_state, const struct lq_frame *event);

/* Returns whether two states have the same number of holders, name and value. */
bool lq_key_state_is_same(const struct lq_key_state *a, const struct lq_key_state *b);

#endif
