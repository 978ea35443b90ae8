#include "lq_stagger.h"

#include "lq_core_impl.h"
#include "lq_lease.h"

/* Returns whether the server has done its part of the TLS handshake, and so is not frozen. */
static bool is_verifying(const struct lq_connection *connection)
{
    return connection->is_secure && connection->phase == LQ_CONNECTION_PROBING;
}

static uint64_t longest_ms(const struct lq_connection *connection)
{
    if (is_verifying(connection)) {
        return LQ_TLS_VERIFY_MS;
    }
    return connection->is_secure && connection->phase == LQ_CONNECTION_DIALING
               ? LQ_TLS_STAGGER_MAX_MS
               : LQ_STAGGER_MAX_MS;
}

bool lq_stagger_shorten(const struct lq_core *core, struct lq_connection *connection,
                        uint64_t by_ms)
{
    uint64_t from_ms = connection->stagger_from_ms, left_ms = by_ms > from_ms ? by_ms - from_ms : 0;
    uint64_t share_ms = left_ms / (is_verifying(connection) ? 2 : 2 * core->selection.n);
    uint64_t until_ms = from_ms + (share_ms < LQ_STAGGER_MIN_MS ? LQ_STAGGER_MIN_MS : share_ms);

    if (connection->stagger_ms == LQ_NEVER || until_ms >= connection->stagger_ms) {
        return false;
    }
    connection->stagger_ms = until_ms;
    return true;
}

uint64_t lq_stagger_wanted_by_ms(const struct lq_core *core, const struct lq_operation *request)
{
    if (request->role == LQ_OPERATION_WATCH) {
        return LQ_NEVER;
    }
    if (request->lease != NULL) {
        const struct lq_renewal_plan *plan = &request->lease->plan;
        return request->lease->has_job && plan->lease_term_ms > core->now_ms ? plan->lease_term_ms
                                                                             : plan->lease_kill_ms;
    }
    return request->hedge.wanted_by_ms > core->now_ms
               ? lq_earlier(request->step_by_ms, request->hedge.wanted_by_ms)
               : request->step_by_ms;
}

struct lq_urgency lq_stagger_urgency(const struct lq_core *core)
{
    struct lq_urgency urgency = {LQ_NEVER, LQ_NEVER};

    for (size_t kind = 0; kind < LQ_CONNECTION_N_KINDS; kind++) {
        const struct lq_list *queue = &core->queues[kind];
        for (struct lq_list *at = queue->next; at != queue; at = at->next) {
            const struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);
            urgency.deadline_ms = lq_earlier(urgency.deadline_ms, request->step_by_ms);
            urgency.wanted_by_ms =
                lq_earlier(urgency.wanted_by_ms, lq_stagger_wanted_by_ms(core, request));
        }
    }
    return urgency;
}

void lq_stagger_start(const struct lq_core *core, struct lq_connection *connection, uint64_t now_ms)
{
    connection->stagger_from_ms = now_ms;
    connection->stagger_ms = LQ_NEVER;
    if (connection->is_parked) {
        return;
    }
    connection->lookup_ms = LQ_NEVER;
    connection->stagger_ms = now_ms + longest_ms(connection);
    (void)lq_stagger_shorten(core, connection, lq_stagger_urgency(core).deadline_ms);
    if (core->selection.n == 1 && connection->phase != LQ_CONNECTION_OPEN) {
        connection->lookup_ms = core->resolved_ms != 0 ? connection->stagger_ms : LQ_NEVER;
        connection->stagger_ms = LQ_NEVER;
    }
}
