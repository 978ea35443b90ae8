/* An operator's request: forced releases of other clients' locks, or one change of a reservation. It
 * follows the same path as a client's release, so it executes exactly once even if the leader changes,
 * and also in a quarantine. It has no session; the caller polls `outcome` or `counts` instead. */
#ifndef LQ_OPERATOR_REQUEST_H
#define LQ_OPERATOR_REQUEST_H

#include "lq_caller_name.h"
#include "lq_command.h"
#include "lq_limits.h"

#include <stddef.h>
#include <stdint.h>

struct lq_hub;

/* Who asks, and why. All strings are copied. */
struct lq_operator_params {
    const char *address; /* the operator's address */
    const char *by;      /* the operator's self-reported name; `by` and `reason` may be empty */
    const char *reason;
};

enum lq_operator_outcome {
    LQ_OPERATOR_PENDING,
    LQ_OPERATOR_RELEASED,
    LQ_OPERATOR_NOT_HELD,
    LQ_OPERATOR_DECIDED, /* this node's table has applied the change of a reservation; see `result` */
    LQ_OPERATOR_REFUSED, /* not executed and never will be */
    LQ_OPERATOR_UNKNOWN,
};

/* The caller and the queued commands share this state, and may drop their references in any order. */
struct lq_operator_request {
    enum lq_operator_outcome outcome;         /* of the command that completed last */
    uint64_t counts[LQ_OPERATOR_UNKNOWN + 1]; /* number of commands with each outcome */
    struct lq_caller *caller;                 /* the operator's name; NULL if it is empty */
    uint64_t wall_ms;                         /* of a RESERVE */
    uint32_t n_users;
    uint8_t result; /* LQ_OPERATOR_DECIDED: an enum lq_reservation_result (lq_table_pools.h) */
    uint8_t reason_len;
    uint8_t reason[LQ_NAME_MAX];
    char mismatch[LQ_MISMATCH_TEXT_MAX + 1]; /* explains LQ_RESERVATION_OTHER_POOL */
};

/* The caller must pass the result to lq_operator_request_drop. */
struct lq_operator_request *lq_operator_request_new(const struct lq_operator_params *params);

/* Queues the release of one grant for the next event loop iteration. Requires a valid key and a
 * nonzero token. */
void lq_operator_release(struct lq_operator_request *operation, struct lq_hub *hub,
                         const uint8_t *key, size_t key_len, uint64_t token);

/* Queues a RESERVE or UNRESERVE, at most once per `operation`. `change` has its type, a valid key and
 * the item in `value`. A RESERVE also has `wall_ms`, and optionally `pool`, `limit`, `index` and `list`
 * (lq_command.h). All are copied, and the name and reason are those of `operation`. Returns false, and
 * queues nothing, if the command is malformed (lq_command_is_valid_reservation). */
bool lq_operator_change_reservation(struct lq_operator_request *operation, struct lq_hub *hub,
                                    const struct lq_command *change);

/* Drops a reference without canceling anything. Accepts NULL. */
void lq_operator_request_drop(struct lq_operator_request *operation);

#endif
