/* Those who hold a lock, for callers and in words. Pure. */
#ifndef LQ_HOLDER_H
#define LQ_HOLDER_H

#include "lq_core.h"

/* Splits the name of a holder into the address, which the servers know, and what it said of itself.
 * Each is "" if unknown. */
void lq_holder_split(const struct lq_holder *holder, char *ret_address, size_t cap,
                     const char **ret_name);

/* Writes by whom a lock is held, for how long and with how many others, to follow "is held by":
 * "web-3/4711 deploy for 12 min, 2 others wait". The name is the holder's own, or its address if it
 * gave none; both are text of others, and not escaped here. */
void lq_holder_describe(char *ret_text, size_t cap, const struct lq_holder *holder);

/* Writes "'KEY' is held by ...", safe to be printed. */
void lq_holder_explain(const struct lq_holder *holder, const void *key, size_t key_len,
                       char *ret_text, size_t cap);

/* Fills a caller's struct, of whatever size it is. */
void lq_holder_export(const struct lq_holder *holder, struct loquet_holder *ret_holder);

/* The same at the end of an acquire, `order`: if it was told who holds the lock, `why` says it,
 * too. */
void lq_holder_report(const struct lq_holder *holder, const struct lq_order *params,
                      struct loquet_holder *ret_holder, struct loquet_why *why);

#endif
