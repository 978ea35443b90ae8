/* Ends an acquire whose attempts stay unknown (the "abandon what stays unknown" rule of
 * docs/protocol.md). It does no I/O.
 *
 * An abandon is a background release (lq_background_release.h) that names a claim instead of a token:
 * its only step is ABANDON. It has the same deadline and backoff, and counts toward the same limit on
 * requests in flight. */
#ifndef LQ_ABANDON_H
#define LQ_ABANDON_H

#include "lq_operation.h"

/* If the finished acquire has unknown attempts, corrects its outcome and abandons them. */
void lq_abandon_unknown(struct lq_core *core, struct lq_operation *acquire, uint64_t now_ms);

#endif
