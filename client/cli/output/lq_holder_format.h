/* Those who hold a lock, as the command line tells of them beyond lq_holder.h. Pure. */
#ifndef LQ_HOLDER_FORMAT_H
#define LQ_HOLDER_FORMAT_H

#include "lq_core.h"

#include <jansson.h>

/* Room for a text about a holder. */
#define LQ_HOLDER_FORMAT_MAX 400

/* Writes the rest of what is known, to be a line of its own: the address, what is left of the lease,
 * and how many hold the lock. */
void lq_holder_format_detail(char *ret_text, size_t cap, const struct lq_holder *holder);

/* One holder as an object: "name" and "address", "held_ms" and "held_for", "left_ms". What is
 * unknown is left out. */
json_t *lq_holder_format_object(const struct lq_holder *holder);

/* Adds to an object how many hold the lock, how many may, and how many wait for it: "holders",
 * "limit", "waiters". */
void lq_holder_format_count(json_t *object, const struct lq_holder *holder);

#endif
