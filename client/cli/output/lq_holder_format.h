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

/* Returns a JSON object with "name", "address", "held_ms", "held_for", "left_ms", "slots" and
 * "items". Unknown fields are omitted. `items` may be NULL. */
json_t *lq_holder_format_object(const struct lq_holder *holder, const struct loquet_items *items);

/* Adds the array "slots", and "items" unless `names` is NULL. Adds nothing if `n` is 0. */
void lq_holder_format_slots(json_t *object, const uint16_t *slots, const char *const *names,
                            size_t n);

/* Returns the reservation that `holder` describes, as the admin API would (lq_locks_parser.h). */
json_t *lq_holder_format_reservation(const struct lq_holder *holder,
                                     const struct loquet_items *items);

/* Returns the number of real holders. A reservation that is reported in place of one does not count. */
static inline uint16_t lq_holder_format_holders(const struct lq_holder *holder)
{
    return holder->is_known && holder->reason[0] == '\0' ? holder->holders : 0;
}

/* Adds the lock's "holders", "limit" and "waiters" counts to `object`. */
void lq_holder_format_count(json_t *object, const struct lq_holder *holder);

#endif
