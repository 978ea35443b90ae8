/* Formats lock holders as text and JSON for the command-line client. The formatting shared with the
 * library is in lq_holder_description.h. No I/O. */
#ifndef LQ_HOLDER_FORMAT_H
#define LQ_HOLDER_FORMAT_H

#include "lq_core.h"
#include "lq_json.h"

/* Buffer size for the description of a holder. */
#define LQ_HOLDER_FORMAT_MAX 400

/* Formats the --verbose detail line: the number of holders, the holder's address and name, and the
 * remaining lease time. */
void lq_holder_format_detail(char *ret_text, size_t cap, const struct lq_holder *holder);

/* Returns a JSON object with "name", "address", "held_ms", "held_for" and "left_ms". Unknown fields
 * are omitted. */
json_t *lq_holder_format_object(const struct lq_holder *holder);

/* Adds the lock's "holders", "limit" and "waiters" counts to `object`. */
void lq_holder_format_count(json_t *object, const struct lq_holder *holder);

#endif
