/* The JSON of requests, responses and events. Like lq_mem.h, it aborts when memory runs out. */
#ifndef LQ_HTTP_JSON_H
#define LQ_HTTP_JSON_H

#include "lq_buffer.h"
#include "lq_frame.h"
#include "lq_json.h"

/* Returns false unless `json` is an integer in the range. As in JSON Schema, 30000.0 and 3e4 are
 * integers. */
bool lq_http_json_integer(const json_t *json, uint32_t min, uint32_t max, uint32_t *ret_number);

/* Returns a string, which is empty if the bytes are not UTF-8. The caller owns it. */
json_t *lq_http_json_text(const void *bytes, size_t len);

/* Takes ownership of `value`. */
void lq_http_json_append(json_t *array, json_t *value);

/* Returns the key of a frame. The caller owns the result. */
json_t *lq_http_json_key(const struct lq_frame *frame);

/* Sets `holders` and `holder` from a WATCH or WHO response. */
void lq_http_json_set_holder(json_t *object, const struct lq_frame *frame);

/* Returns the state of a key from a WATCH response. The caller owns it. */
json_t *lq_http_json_state(const struct lq_frame *event);

/* Appends `json` as one line of ASCII without its line feed, and frees it. Keys and values thus
 * cannot break an event stream or control a terminal. */
void lq_http_json_dump(json_t *json, struct lq_buffer *out);

#endif
