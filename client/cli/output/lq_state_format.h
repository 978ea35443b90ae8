/* Formats the state of a key, as a watch reports it, as text and JSON. No I/O. */
#ifndef LQ_STATE_FORMAT_H
#define LQ_STATE_FORMAT_H

#include "lq_core.h"
#include "lq_json.h"
#include "lq_safe_text.h"

/* Buffer size for a name, an address and a value in which every byte is escaped. */
#define LQ_STATE_FORMAT_MAX (2 * LQ_TEXT_QUOTED_MAX)

/* Formats a line of `loquet watch`: "free", or "held holders=1 name=N address=A value=V". Empty
 * fields are omitted, and the others are shell words. A reset ends with "reset=true". */
void lq_state_format_line(char ret_text[LQ_STATE_FORMAT_MAX], const struct lq_key_state *state);

/* Formats the value without quotes, escaped like lq_text_escape. */
void lq_state_format_value(char ret_text[LQ_STATE_FORMAT_MAX], const struct lq_key_state *state);

/* Adds "value" to `object`, or "value_base64" if the value is not UTF-8, or nothing if it is empty. */
void lq_state_format_set_value(json_t *object, const struct lq_key_state *state);

/* Adds "holders", "holder" (unless the key is free), "instance", "revision" and "reset". */
void lq_state_format_set(json_t *object, const struct lq_key_state *state);

#endif
