/* A scripted backend. It records what the hub submits and cancels, and returns the answers that the
 * test supplies. One client, `a`, is connected. */
#ifndef LQ_SESSION_SCRIPTED_BACKEND_H
#define LQ_SESSION_SCRIPTED_BACKEND_H

#include "lq_backend.h"
#include "session_three_clients.h"

#define LQ_SCRIPT_MAX 8192

struct lq_script {
    struct lq_backend backend;
    /* All submitted and canceled requests, in order. A pointer is invalid after the request's final
     * answer. */
    struct lq_request *submitted[LQ_SCRIPT_MAX];
    struct lq_request *cancelled[LQ_SCRIPT_MAX];
    struct lq_answer answers[LQ_SCRIPT_MAX]; /* answers queued for the hub */
    size_t n_submitted, n_cancelled, n_answers, n_taken;
    int64_t limit; /* the backend's room, before any request or cancel */
};

extern struct lq_script lq_script;

/* Setup and teardown functions. `requests_max` is the per-connection request limit. */
void lq_script_setup(void);
void lq_script_setup_with_limit(uint64_t requests_max);
void lq_script_teardown(void);

/* Queues an answer to the submitted request with index `at`. */
void lq_script_give(size_t at, enum lq_answer_kind kind, uint64_t token);

/* Like lq_script_give, and also runs the hub until it is idle. */
void lq_script_answer(size_t at, enum lq_answer_kind kind, uint64_t token);

/* Sends the requests in `script` from client `a`. The backend reports each acquire with a nonzero
 * wait as waiting (LQ_ANSWER_OPEN). */
void lq_script_begin(const char *script);

#endif
