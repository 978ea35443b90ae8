/* Notices that the client itself was not running, which is no evidence against a server.
 *
 * Deadlines and leases count real time, so a stall does not move them. The timers by which the
 * client gives up on a server are postponed instead, because the stall may also have kept requests
 * or responses from moving, as when a virtual machine is paused. They are postponed only once until
 * the server responds, so that a client that stalls all the time still leaves a dead server. */
#include "lq_core_impl.h"
#include "lq_router.h"

static void excuse_requests(struct lq_core *core, struct lq_connection *connection,
                            uint64_t until_ms)
{
    for (size_t i = 0; i < LQ_CONNECTION_BUCKETS; i++) {
        struct lq_list *sent = &connection->sent[i];
        for (struct lq_list *at = sent->next; at != sent; at = at->next) {
            struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);
            if (request->role != LQ_OPERATION_PLACEHOLDER) {
                request->failover_ms = lq_later(request->failover_ms, until_ms);
                lq_operation_set_timer(core, request);
            }
        }
    }
}

static void excuse(struct lq_core *core, struct lq_connection *connection, uint64_t now_ms)
{
    uint64_t until_ms = now_ms + lq_earlier(core->stall_ms, LQ_STALL_CREDIT_MS);

    connection->excused_until_ms = until_ms;
    if (lq_connection_is_dialing(connection)) {
        connection->due_ms = lq_later(connection->due_ms, until_ms);
    }
    if (connection->check_by_ms != 0) {
        connection->check_by_ms = lq_later(connection->check_by_ms, until_ms);
    }
    excuse_requests(core, connection, until_ms);
    lq_router_refresh(core, connection);
}

void lq_core_wake(struct lq_core *core, uint64_t now_ms)
{
    uint64_t due_ms = lq_later(lq_core_timer_ms(core), core->woken_ms);

    core->woken_ms = core->now_ms = now_ms;
    if (due_ms > now_ms || now_ms - due_ms < LQ_STALL_MIN_MS) {
        return;
    }
    core->stall_ms = now_ms - due_ms;
    core->stall_end_ms = now_ms;
    for (struct lq_list *at = core->open.next; at != &core->open; at = at->next) {
        struct lq_connection *connection = LQ_CONTAINER(at, struct lq_connection, link);
        if (connection->excused_until_ms == 0) {
            excuse(core, connection, now_ms);
        }
    }
}

uint64_t lq_core_stall_ms(const struct lq_core *core, uint64_t since_ms)
{
    return core->stall_end_ms > since_ms ? core->stall_ms : 0;
}
