/* What a waiting client knows about its wait, and the line that describes it. No I/O.
 *
 * A holder query counts the waiters of a key, but does not say which of them asks. The position is
 * therefore an upper bound: it is at most any count since the client queued, and each new holder has
 * come from further ahead in the queue, unless it has slots, with which it may have passed the client. */
#ifndef LQ_WAIT_STATUS_H
#define LQ_WAIT_STATUS_H

#include "lq_core.h"
#include "lq_locks_parser.h"

/* Buffer size for lq_wait_status_format. */
#define LQ_WAIT_STATUS_MAX 1600

/* All zeros means that nothing is known. */
struct lq_wait_status {
    struct lq_holder holder; /* the latest response */
    uint64_t received_ms;    /* when that arrived */
    uint32_t position;       /* at most this, from 1; 0 if unknown */
    char reserved[800];      /* describes the first reservation that delays the client, or "" */
    bool is_key_reserved;
};

/* Adds the response to a query that was sent at `sent_ms`, while the client was queued. `reservation`
 * may be NULL. Returns true if the holder, the reservation or the position has changed. */
bool lq_wait_status_update(struct lq_wait_status *status, const struct lq_holder *holder,
                           const struct lq_locks_json_reservation *reservation, uint64_t sent_ms,
                           uint64_t now_ms);

/* Writes "waiting 12 s for 'KEY', position 3 or better, held by NAME for 5 min; item 'gpu1' is
 * reserved by ...", without the parts that are unknown. The text is not escaped. */
void lq_wait_status_format(const struct lq_wait_status *status, const char *key, uint64_t waited_ms,
                           char ret_text[LQ_WAIT_STATUS_MAX]);

#endif
