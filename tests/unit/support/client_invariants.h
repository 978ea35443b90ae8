/* The invariants of the client core, which test_client_random.c lists. These functions check what
 * the core sends and what it reports to callers against what the server model (client_fake_servers.h) did.
 */
#ifndef CLIENT_INVARIANTS_H
#define CLIENT_INVARIANTS_H

#include "client_fake_servers.h"
#include "lq_client_limits.h"

/* The maximum delay with which the test's driver handles any event. */
#define LATE_MS 400

/* The client is closing. */
extern bool shut;

/* Checks an acquire when the first byte of its frame is written. */
void check_acquire(struct conn *conn, int index, const struct lq_frame *frame);

void check_acquire_outcome(struct call *call, const struct lq_operation_outcome *outcome);

void check_other_outcome(const struct call *call, const struct lq_operation_outcome *outcome);

/* Checks the grants that the client received but did not pass to its caller. The client must have
 * released each of them, unless a fault prevented the release. */
void check_given_back(void);

#endif
