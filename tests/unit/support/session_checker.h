/* A protocol checker for randomized session tests. It compares each client's requests with its
 * responses and verifies the rules of docs/internals/protocol.md, in particular:
 * - Each request gets exactly one valid response.
 * - TIMEOUT is never early, late or unjustified.
 * - Releases and renewals of one token get their responses in order.
 * - Wait queues are FIFO.
 * - ERROR is the last frame and has a cause.
 * - A watch reports every change, and its latest event is current once the server is idle.
 * - The lock invariants of session_lock_invariants.h hold. */
#ifndef LQ_SESSION_CHECKER_H
#define LQ_SESSION_CHECKER_H

#include "session_rig.h"

struct lq_session_checker;

struct lq_session_checker *lq_session_checker_new(struct lq_rig *rig, uint64_t requests_max);
void lq_session_checker_free(struct lq_session_checker *watch);

/* ---- Checked versions of the lq_rig functions. Each returns a description of the first violation,
 * or NULL. */

/* Runs one event loop iteration. */
const char *lq_session_checker_iterate(struct lq_session_checker *watch);

/* Runs event loop iterations until the server is idle, then checks that no response is overdue. */
const char *lq_session_checker_run_until_idle(struct lq_session_checker *watch);

/* Advances time by `ms`, and runs an event loop iteration at each of the server's deadlines. */
const char *lq_session_checker_advance(struct lq_session_checker *watch, uint64_t ms);

/* Half-closes and drains all clients, advances time until all locks have expired, and checks that
 * no state is left. */
const char *lq_session_checker_finish(struct lq_session_checker *watch);

/* Starts a shutdown. From now on, LQ_WIRE_SHUTTING_DOWN errors are expected. */
const char *lq_session_checker_stop(struct lq_session_checker *watch);

/* Returns the number of responses seen with opcode `op`. */
uint64_t lq_session_checker_seen(const struct lq_session_checker *watch, uint8_t op);

#endif
