/* What became of a grant, in one sentence, from what the nodes know of its key. Pure. */
#ifndef LQ_LOSS_REASON_H
#define LQ_LOSS_REASON_H

#include "lq_locks_json.h"

#define LQ_LOSS_REASON_MAX 4096 /* bytes of a sentence: a key, five names, a reason */

struct lq_loss_reason_facts {
    const char *key;
    uint64_t token;                        /* 0: none was named */
    const struct lq_locks_json_lock *lock; /* read before the histories */
    /* Of any nodes, narrowed in any way: the same event may be in several. */
    const struct lq_locks_json_history *histories;
    size_t n_histories;
    size_t n_unreached; /* nodes that told nothing */
};

enum lq_loss_reason_end {
    LQ_LOSS_REASON_HELD,
    LQ_LOSS_REASON_LEASE_OVER, /* but it is still in the table */
    LQ_LOSS_REASON_RELEASED,
    LQ_LOSS_REASON_EXPIRED,
    LQ_LOSS_REASON_FORCED,
    LQ_LOSS_REASON_UNKNOWN,
};

/* Its pointers point into the facts, and are NULL where nothing is known. */
struct lq_loss_reason {
    enum lq_loss_reason_end end;
    uint64_t token; /* of the grant that it is about; 0: none was found */
    const struct lq_locks_json_holder *holder; /* HELD, LEASE_OVER */
    const struct lq_locks_json_event *event;   /* RELEASED, EXPIRED, FORCED */
    const struct lq_locks_json_event *late;    /* the first renewal that was refused */
    const struct lq_locks_json_event *next;    /* the grant that followed */
    char sentence[LQ_LOSS_REASON_MAX];         /* safe to print */
};

/* Without a token the story is of the latest grant that was lost: its lease is over, or it was
 * forced, or released by another. If none was, it is of the holder, else of the latest release. */
void lq_loss_reason_tell(const struct lq_loss_reason_facts *facts, struct lq_loss_reason *ret_loss);

/* The end in one word, for machines. */
const char *lq_loss_reason_code(enum lq_loss_reason_end end);

#endif
