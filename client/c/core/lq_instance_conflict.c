#include "lq_instance_conflict.h"

#include "lq_core_impl.h"
#include "lq_router.h"

static struct lq_connection *connection_at(struct lq_list *link)
{
    return LQ_CONTAINER(link, struct lq_connection, link);
}

/* Looks for two connections that lead to different cluster instances, such as a cluster and its
 * restored backup. Returns true if it finds them.
 *
 * Skips each connection whose `check_by_ms` is later than `until_ms`. That field is the deadline
 * for the connection's response to a ping, and becomes 0 once the response has arrived. */
static bool find_conflict(struct lq_core *core, uint64_t until_ms, struct lq_conflict *ret_conflict)
{
    const struct lq_connection *first = NULL;

    for (struct lq_list *at = core->open.next; at != &core->open; at = at->next) {
        const struct lq_connection *connection = connection_at(at);
        if (connection->instance == 0 || connection->check_by_ms > until_ms) {
            continue;
        }
        if (first == NULL) {
            first = connection;
        } else if (connection->instance != first->instance) {
            *ret_conflict =
                (struct lq_conflict){.addresses = {first->address, connection->address},
                                     .instances = {first->instance, connection->instance}};
            return true;
        }
    }
    return false;
}

void lq_instance_conflict_record(struct lq_core *core, struct lq_connection *connection,
                                 uint64_t instance)
{
    struct lq_conflict unused;

    connection->instance = instance;
    core->has_conflict |= find_conflict(core, LQ_NEVER, &unused);
}

static struct lq_operation *first_barred(struct lq_core *core)
{
    for (size_t kind = 0; kind < LQ_CONNECTION_N_KINDS; kind++) {
        struct lq_list *queue = &core->queues[kind];
        for (struct lq_list *at = queue->next; at != queue; at = at->next) {
            struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, link);
            if (lq_operation_needs_one_instance(request)) {
                return request;
            }
        }
    }
    return NULL;
}

/* Puts unsent acquires and checks back in the queue. They were assigned to a connection before the
 * client noticed that it is connected to two different clusters. */
static void recall_barred(struct lq_core *core, uint64_t now_ms)
{
    for (struct lq_list *at = core->all.next; at != &core->all; at = at->next) {
        struct lq_operation *request = LQ_CONTAINER(at, struct lq_operation, all);
        if (lq_operation_needs_one_instance(request) && request->phase == LQ_PHASE_QUEUED &&
            request->connection != NULL) {
            lq_router_withdraw(core, request, now_ms);
            lq_router_enqueue(core, request);
        }
    }
}

static void ping_all(struct lq_core *core, uint64_t now_ms)
{
    for (struct lq_list *at = core->open.next; at != &core->open; at = at->next) {
        struct lq_connection *connection = connection_at(at);
        if (connection->phase == LQ_CONNECTION_OPEN && connection->instance != 0 &&
            connection->check_by_ms == 0) {
            connection->check_by_ms = now_ms + LQ_INSTANCE_CHECK_TIMEOUT_MS;
            lq_connection_ping(core, connection, now_ms);
            lq_router_refresh(core, connection);
        }
    }
}

static void refuse_barred(struct lq_core *core, const struct lq_conflict *conflict, uint64_t now_ms)
{
    struct lq_operation *request;

    while ((request = first_barred(core)) != NULL) {
        request->outcome.why = LQ_WHY_TWO_INSTANCES;
        request->outcome.address = conflict->addresses[0];
        request->outcome.conflict = *conflict;
        lq_router_withdraw(core, request, now_ms);
        lq_operation_finish(core, request, LOQUET_CLOSED, now_ms);
    }
}

void lq_instance_conflict_check(struct lq_core *core, uint64_t now_ms)
{
    bool wants_check = core->wants_instance_check;
    struct lq_conflict conflict;

    core->wants_instance_check = false;
    if (!core->has_conflict) {
        return;
    }
    recall_barred(core, now_ms);
    if (!find_conflict(core, LQ_NEVER, &conflict)) {
        core->has_conflict = core->is_checking = false;
        lq_list_splice(&core->news, &core->withheld);
        lq_router_assign(core);
    } else if (first_barred(core) == NULL) {
        core->is_checking = false;
        if (wants_check) {
            ping_all(core, now_ms);
        }
    } else if (!core->is_checking) {
        core->is_checking = true;
        ping_all(core, now_ms);
    } else if (find_conflict(core, 0, &conflict)) {
        core->is_checking = false;
        refuse_barred(core, &conflict, now_ms);
    }
}
