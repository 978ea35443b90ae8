/* Internal interface between lq_local_backend.c and lq_local_quarantine.c. */
#ifndef LQ_LOCAL_IMPL_H
#define LQ_LOCAL_IMPL_H

#include "lq_local_backend.h"
#include "lq_mem.h"
#include "lq_token_pace.h"

enum lq_local_request_state {
    LQ_LOCAL_NUMBERED, /* the command has a sequence number and was applied */
    LQ_LOCAL_HELD,     /* held back until the quarantine ends */
};

struct lq_local {
    struct lq_backend backend;
    struct lq_table *table;
    struct lq_monitor *monitor; /* may be NULL */
    struct lq_stamp stamp;
    struct lq_outcomes outcomes; /* outcomes of the command being applied */
    uint64_t last_seq;
    uint64_t instance;
    uint64_t revision;   /* number of commands applied */
    uint64_t last_token; /* the token limit: no higher fencing token may be issued */
    struct lq_token_pace pace;
    struct lq_map by_seq; /* queued acquires, by sequence number */

    struct lq_answer *answers; /* FIFO queue; the first `n_taken` have been consumed */
    size_t n_answers, cap_answers, n_taken;

    uint64_t start_ms;
    uint64_t sweep_ms;
    uint64_t next_sweep_ms;
    bool is_sweeping; /* the sweep for expired locks continues in the next event loop iteration */

    /* no lock is granted before this time; 0 if no quarantine is active */
    uint64_t quarantine_end_ms;
    struct lq_list held;
    uint64_t n_held;
    uint64_t held_bytes; /* what the held acquires count toward the limit on the state's size */
};

/* Queues a result for the session hub to take. */
static inline void lq_local_answer(struct lq_local *local, struct lq_request *request,
                                   enum lq_answer_kind kind, uint64_t token)
{
    if (local->n_answers == local->cap_answers) {
        local->cap_answers = local->cap_answers == 0 ? 64 : 2 * local->cap_answers;
        local->answers = lq_realloc(local->answers, local->cap_answers, sizeof *local->answers);
    }
    local->answers[local->n_answers++] =
        (struct lq_answer){.request = request, .kind = kind, .token = token};
}

/* ---- lq_local_quarantine.c */

static inline bool lq_local_in_quarantine(const struct lq_local *local)
{
    return local->quarantine_end_ms != 0;
}

/* Holds an acquire back until the quarantine ends, or refuses it. */
void lq_local_hold_back(struct lq_local *local, struct lq_request *request);

/* Returns true if the quarantine refuses a request other than an acquire. */
bool lq_local_must_refuse(const struct lq_local *local, const struct lq_request *request);

/* Removes `member` from `local->held`, and returns its request. */
struct lq_request *lq_local_take_held(struct lq_local *local, struct lq_list *member);

#endif
