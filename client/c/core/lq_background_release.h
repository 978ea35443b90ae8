/* Releases that no caller waits for (the "finish a release" rule). It does no I/O.
 *
 * Such a release frees a grant that must not reach the caller (lq_core_release_grant), or continues
 * a caller's release that got no definite response. It is retried like any release, but for a lease
 * plus LQ_RELEASE_GRACE_MS, and only with the instance that granted the lock. It is dropped when the
 * client finds itself using another instance.
 *
 * At most LQ_RELEASES_MAX are queued or in flight. The others wait in `deferred_releases`,
 * so that they neither flood a server that returns nor delay renewals. */
#ifndef LQ_BACKGROUND_RELEASE_H
#define LQ_BACKGROUND_RELEASE_H

#include "lq_operation.h"

/* If the finished request is a persistent release without a definite result, continues it. */
void lq_background_release_continue(struct lq_core *core, struct lq_operation *request,
                                    uint64_t now_ms);

/* If the finished acquire has unknown attempts, corrects its outcome and abandons them. */
void lq_abandon_unknown(struct lq_core *core, struct lq_operation *acquire, uint64_t now_ms);

/* Returns when lq_background_release_tick has work, or LQ_NEVER. */
uint64_t lq_background_release_due_ms(const struct lq_core *core);

/* Starts as many deferred releases as there is room for. */
void lq_background_release_tick(struct lq_core *core);

#endif
