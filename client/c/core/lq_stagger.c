#include "lq_stagger.h"

#include "lq_core_impl.h"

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

uint64_t lq_stagger_deadline_ms(const struct lq_core *core)
{
    uint64_t by_ms = LQ_NEVER;

    for (size_t kind = 0; kind < LQ_CONNECTION_N_KINDS; kind++) {
        const struct lq_list *queue = &core->queues[kind];
        for (struct lq_list *at = queue->next; at != queue; at = at->next) {
            by_ms = lq_earlier(by_ms, LQ_CONTAINER(at, struct lq_operation, link)->step_by_ms);
        }
    }
    return by_ms;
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
    (void)lq_stagger_shorten(core, connection, lq_stagger_deadline_ms(core));
    if (core->selection.n == 1 && connection->phase != LQ_CONNECTION_OPEN) {
        connection->lookup_ms = core->resolved_ms != 0 ? connection->stagger_ms : LQ_NEVER;
        connection->stagger_ms = LQ_NEVER;
    }
}
