/* Why a node is refused, as it stands on the wire, and in words for the operators of both sides:
 * what is the matter, and what to do. */
#ifndef LQ_LINK_REFUSAL_H
#define LQ_LINK_REFUSAL_H

#include "lq_message.h"
#include "lq_replica.h"

#include <stdint.h>

struct lq_link_refusal_text {
    char why[128];
    char advice[512];
};

/* What a refusal says; the verdict is not OK. */
uint8_t lq_link_refusal_reason(enum lq_link_verdict verdict);

/* The verdict of a refusal that came; OK when its reason is none that this node knows. */
enum lq_link_verdict lq_link_refusal_of(uint8_t reason);

/* For the log of the node that refuses: `mine` is what it says of itself, `theirs` the hello that
 * it refuses. */
void lq_link_refusal_of_other(enum lq_link_verdict verdict, const struct lq_hello *mine,
                              const struct lq_hello *theirs, struct lq_link_refusal_text *ret_text);

/* For the log of the node that is refused by mine->to. */
void lq_link_refusal_of_self(enum lq_link_verdict verdict, const struct lq_hello *mine,
                             struct lq_link_refusal_text *ret_text);

#endif
