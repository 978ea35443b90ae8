/* What must hold for the client's core, whatever its servers do (test_client_random.c says it in
 * words): checks of what it sends and of what it tells its callers, against what the model of the
 * servers (client_model.h) did. */
#ifndef CLIENT_RULES_H
#define CLIENT_RULES_H

#include "client_model.h"
#include "lq_client_limits.h"

/* The driver of the test is never later than this with anything. */
#define LATE_MS 400

/* The client is being closed. */
extern bool shut;

/* A byte of an acquire's frame leaves. */
void check_acquire(struct conn *conn, int index, const struct lq_frame *frame);

void check_acquire_outcome(struct call *call, const struct lq_operation_outcome *outcome);

void check_other_outcome(const struct call *call, const struct lq_operation_outcome *outcome);

/* What reached the client and was not handed over was given back, if nothing stood in the way. */
void check_given_back(void);

#endif
