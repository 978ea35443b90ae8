/* Ends an acquire whose attempts stay unknown (the "abandon what stays unknown" rule of
 * docs/protocol.md). It does no I/O.
 *
 * An abandon is a cleanup release that names a claim instead of a token: its only step is ABANDON. It
 * is retried like a release for one lease, after which an unseen grant has expired anyway. It stays
 * queued while the server in use belongs to another instance. */
#ifndef LQ_ABANDON_H
#define LQ_ABANDON_H

#include "lq_operation.h"

/* If the finished acquire has unknown attempts, corrects its outcome and abandons them. */
void lq_abandon_unknown(struct lq_core *core, struct lq_operation *acquire, uint64_t now_ms);

#endif
