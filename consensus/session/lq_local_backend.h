/* The backend of simple mode: one lock table in this process, every request applied at once. Expiry
 * is lazy: a key past its deadline is taken over by the next acquire, handed on in time if somebody
 * waits, or swept away (docs/protocol.md, "Expiry"). */
#ifndef LQ_LOCAL_BACKEND_H
#define LQ_LOCAL_BACKEND_H

#include "lq_backend.h"
#include "lq_monitor.h"
#include "lq_table.h"

#include <stdint.h>

struct lq_local_options {
    struct lq_caps caps;
    uint64_t sweep_ms;          /* period of the sweep; at least 1 */
    uint64_t quarantine_s;      /* nothing is granted before this time has passed; 0: none */
    uint64_t first_token;       /* at least 1; must be above every token given by an earlier run */
    uint64_t last_token;        /* until lq_local_set_token_limit says more; 0: no bound */
    uint8_t secret[16];         /* keys the hash map */
    struct lq_monitor *monitor; /* the caller's; NULL: none */
};

/* Makes a backend whose time begins at `now_ms`. Free with lq_local_free, after all requests were
 * answered or dropped. */
struct lq_backend *lq_local_new(const struct lq_local_options *options, uint64_t now_ms);

/* NULL is fine. Requests that it still holds are forgotten, not freed. */
void lq_local_free(struct lq_backend *backend);

/* The last token that was given, and one more for each waiter. An acquire that would bring it above
 * the last token allowed is answered BUSY, so no grant ever is, whoever lets it in. */
uint64_t lq_local_tokens(const struct lq_backend *backend);

/* Tokens up to `last_token` may be given from now on. */
void lq_local_set_token_limit(struct lq_backend *backend, uint64_t last_token);

/* Why nothing could be granted at `now_ms`, in words; else NULL. */
const char *lq_local_not_ready(const struct lq_backend *backend, uint64_t now_ms);

/* Its table, to be read and listed. */
struct lq_table *lq_local_table(const struct lq_backend *backend);

#endif
