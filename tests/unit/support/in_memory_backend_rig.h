/* A test fixture for the in-memory backend. There are no client sessions: the test submits
 * requests to the backend and collects the answers itself. */
#ifndef LQ_IN_MEMORY_BACKEND_RIG_H
#define LQ_IN_MEMORY_BACKEND_RIG_H

#include "lq_frame.h"
#include "lq_in_memory_backend.h"

#include <stddef.h>

/* The fixture's start time, and the interval between sweeps for expired leases, in ms. */
#define LQ_IN_MEMORY_RIG_START UINT64_C(1000)
#define LQ_IN_MEMORY_RIG_SWEEP UINT64_C(5000)

struct lq_in_memory_rig {
    struct lq_backend *backend;
    uint64_t now_ms;
    uint16_t limit;                    /* holder limit of subsequent acquires; 0 means 1 */
    struct lq_request *requests[8192]; /* all submitted requests; owned by the fixture */
    size_t n_requests;
};

/* Returns options with generous limits, no quarantine, and a first token of 1. */
struct lq_in_memory_options lq_in_memory_rig_defaults(void);

void lq_in_memory_rig_init(struct lq_in_memory_rig *rig,
                           const struct lq_in_memory_options *options);
void lq_in_memory_rig_done(struct lq_in_memory_rig *rig);

/* ---- Running event loop iterations. */

void lq_in_memory_rig_begin(struct lq_in_memory_rig *rig, uint64_t at_ms);
void lq_in_memory_rig_end(struct lq_in_memory_rig *rig);
void lq_in_memory_rig_iterate(struct lq_in_memory_rig *rig, uint64_t at_ms);

/* Creates and submits a request with a 2 s lease. `number` is the owner for an acquire, and the
 * token otherwise. */
struct lq_request *lq_in_memory_rig_submit(struct lq_in_memory_rig *rig, enum lq_op op,
                                           const char *key, uint8_t wait_s, uint64_t number);
struct lq_request *lq_in_memory_rig_acquire(struct lq_in_memory_rig *rig, const char *key,
                                            uint8_t wait_s);

/* ---- Checking the backend's answers and state. */

/* Asserts that the next answer has this request, kind and token. */
void lq_in_memory_rig_check(struct lq_in_memory_rig *rig, const struct lq_request *request,
                            enum lq_answer_kind kind, uint64_t token);
void lq_in_memory_rig_check_none(struct lq_in_memory_rig *rig);
void lq_in_memory_rig_drop_answers(struct lq_in_memory_rig *rig);

uint64_t lq_in_memory_rig_deadline(const struct lq_in_memory_rig *rig);
struct lq_table_counts lq_in_memory_rig_counts(const struct lq_in_memory_rig *rig);

#endif
