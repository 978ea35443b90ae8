/* The fixture of most session tests: one server with three clients, `a`, `b` and `c`. */
#ifndef LQ_SESSION_THREE_CLIENTS_H
#define LQ_SESSION_THREE_CLIENTS_H

#include "session_frame_notation.h"

extern struct lq_rig *rig;
extern struct lq_rig_client *a, *b, *c;

/* For LQ_FIXTURE: each test starts with the three clients and a default server. */
#define LQ_THREE_CLIENTS                                                                           \
    .setup = lq_three_clients_setup, .teardown = lq_three_clients_teardown, .timeout_s = 60
void lq_three_clients_setup(void);

/* Manual setup and teardown, for tests that need other server options. */
void lq_three_clients_begin(const struct lq_rig_options *options);
void lq_three_clients_teardown(void);

/* Makes client `a` acquire key "k" for 200 s. This must be the first grant, with token 1. */
void lq_three_clients_hold(void);

/* Asserts that the server is idle, with no waiters and exactly `n` sessions. */
void lq_three_clients_check_idle(uint64_t n);

#endif
