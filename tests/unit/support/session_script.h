/* A backend that does what the test tells it to: it keeps what the hub submits and cancels, and
 * gives the answers that the test puts into it. One client, `a`, speaks to it. */
#ifndef LQ_SESSION_SCRIPT_H
#define LQ_SESSION_SCRIPT_H

#include "lq_backend.h"
#include "session_three_clients.h"

#define LQ_SCRIPT_MAX 32

struct lq_script {
    struct lq_backend backend;
    /* All, in their order; each is freed with its last answer. */
    struct lq_request *submitted[LQ_SCRIPT_MAX];
    struct lq_request *cancelled[LQ_SCRIPT_MAX];
    struct lq_answer answers[LQ_SCRIPT_MAX]; /* to be taken by the hub */
    size_t n_submitted, n_cancelled, n_answers, n_taken;
};

extern struct lq_script lq_script;

/* Fixtures. `requests_max`: the cap of the connection. */
void lq_script_setup(void);
void lq_script_setup_capped(uint64_t requests_max);
void lq_script_teardown(void);

/* Puts an answer for the request submitted as number `at` (from 0) where the hub takes it. */
void lq_script_give(size_t at, enum lq_answer_kind kind, uint64_t token);

/* The same, and acts on it. */
void lq_script_answer(size_t at, enum lq_answer_kind kind, uint64_t token);

/* The client sends these, and all are submitted and acquires that wait are open. */
void lq_script_begin(const char *script);

#endif
