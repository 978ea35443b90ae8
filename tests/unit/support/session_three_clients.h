/* Three clients of one server: what most tests of sessions begin with. */
#ifndef LQ_SESSION_THREE_CLIENTS_H
#define LQ_SESSION_THREE_CLIENTS_H

#include "session_text.h"

extern struct lq_rig *rig;
extern struct lq_rig_client *a, *b, *c;

/* A new test case of the suite, whose tests begin with the three and a server with its defaults. */
TCase *lq_trio_case(Suite *suite, const char *name);

/* The same by hand, for tests that need another server. */
void lq_trio_begin(const struct lq_rig_options *options);
void lq_trio_teardown(void);

/* a, the first one to ask, holds k by token 1 for 200 s. */
void lq_trio_hold(void);

/* Nothing waits, and nobody but `n` sessions is there. */
void lq_trio_check_idle(uint64_t n);

#endif
