/* Reads slots, holders and states of keys from response frames. */
#ifndef LQ_KEY_STATE_H
#define LQ_KEY_STATE_H

#include "lq_core.h"
#include "lq_frame.h"

/* Copies a part of a frame, and appends a NUL. */
void lq_key_state_read_text(char *ret_text, const uint8_t *text, size_t len);

/* Reads the slots of a SLOT or POOL response. Returns their number, or 0 unless they ascend. */
size_t lq_key_state_read_slots(uint16_t ret_slots[LQ_POOL_COUNT_MAX], const struct lq_frame *grant);

/* Returns whether the items of a DETAILS response are complete, few enough, and ascending. */
bool lq_key_state_has_valid_items(const struct lq_frame *frame);

/* Reads a WHO response, or a DETAILS response with valid items. `ret_items` may be NULL. */
void lq_key_state_read_holder(struct lq_holder *ret_holder, struct loquet_items *ret_items,
                              const struct lq_frame *frame);

/* Reads an event of a watch. */
void lq_key_state_read(struct lq_key_state *ret_state, const struct lq_frame *event);

/* Returns whether two states have the same number of holders, name and value. */
bool lq_key_state_is_same(const struct lq_key_state *a, const struct lq_key_state *b);

#endif
