/* Reasons for refusing a peer: their wire codes, and the explanation and advice that each side logs
 * for its operator. */
#ifndef LQ_LINK_REFUSAL_H
#define LQ_LINK_REFUSAL_H

#include "lq_peer_message.h"
#include "lq_replica.h"

#include <stdint.h>

struct lq_link_refusal_text {
    char why[128];
    char advice[512];
};

/* Returns the wire code for `verdict`, which must not be LQ_LINK_OK. */
uint8_t lq_link_refusal_reason(enum lq_link_verdict verdict);

/* Returns the verdict for a received wire code, or LQ_LINK_OK if the code is unknown. */
enum lq_link_verdict lq_link_refusal_of(uint8_t reason);

/* Builds the log text for the refusing node. `mine` is its own HELLO, and `theirs` is the refused
 * one. */
void lq_link_refusal_of_other(enum lq_link_verdict verdict, const struct lq_hello *mine,
                              const struct lq_hello *theirs, struct lq_link_refusal_text *ret_text);

/* Builds the log text for a node that was refused by node mine->to. */
void lq_link_refusal_of_self(enum lq_link_verdict verdict, const struct lq_hello *mine,
                             struct lq_link_refusal_text *ret_text);

#endif
