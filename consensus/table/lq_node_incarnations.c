/* Origins: the node incarnations that may submit commands. The table permanently records the
 * highest incarnation of each node, whether open or closed, so a lower or closed incarnation can
 * never be reopened. */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_table_impl.h"

/* Returns the list entry of `node`, or the entry before which it would be inserted. The list head
 * stands for the end of the list. */
static struct lq_list *place_of(const struct lq_table *table, uint32_t node)
{
    struct lq_list *at = table->origins.next;
    while (at != &table->origins && LQ_CONTAINER(at, struct lq_origin, in_table)->id.node < node) {
        at = at->next;
    }
    return at;
}

struct lq_origin *lq_origin_of_node(const struct lq_table *table, uint32_t node)
{
    struct lq_list *at = place_of(table, node);
    struct lq_origin *origin;
    if (at == &table->origins) {
        return NULL;
    }
    origin = LQ_CONTAINER(at, struct lq_origin, in_table);
    return origin->id.node == node ? origin : NULL;
}

struct lq_origin *lq_origin_find_open(const struct lq_table *table, struct lq_origin_id id)
{
    struct lq_origin *origin = lq_origin_of_node(table, id.node);
    if (origin == NULL || !origin->is_open || origin->id.incarnation != id.incarnation) {
        return NULL;
    }
    return origin;
}

static void emit(struct lq_apply *apply, enum lq_outcome_kind kind)
{
    lq_outcomes_add(apply->outcomes,
                    (struct lq_outcome){.kind = (uint8_t)kind, .origin = apply->command->origin});
}

void lq_origin_drop_waiters(struct lq_table *table, struct lq_origin *origin)
{
    while (!lq_list_is_empty(&origin->waiters)) {
        lq_waiter_remove_run(table,
                             LQ_CONTAINER(origin->waiters.next, struct lq_waiter, in_origin));
    }
}

/* Closes an origin (a node incarnation that submits commands) and drops its waiters, so that no
 * lock is granted to a disconnected client. */
static void close_origin(struct lq_table *table, struct lq_origin *origin)
{
    lq_origin_drop_waiters(table, origin);
    origin->is_open = false;
}

static struct lq_origin *new_origin(void)
{
    struct lq_origin *origin = lq_calloc(1, sizeof *origin);
    lq_list_init(&origin->waiters);
    return origin;
}

static struct lq_origin *add_origin(struct lq_table *table, uint32_t node)
{
    struct lq_origin *origin = new_origin();
    lq_list_append(place_of(table, node), &origin->in_table); /* keeps the list sorted by node id */
    return origin;
}

void lq_origin_open(struct lq_apply *apply)
{
    struct lq_origin_id id = apply->command->origin;
    struct lq_origin *origin = lq_origin_of_node(apply->table, id.node);
    bool is_stale =
        origin != NULL && (id.incarnation < origin->id.incarnation ||
                           (id.incarnation == origin->id.incarnation && !origin->is_open));
    if (is_stale) {
        emit(apply, LQ_OUTCOME_REFUSED);
        return;
    }
    if (origin == NULL) {
        origin = add_origin(apply->table, id.node);
    } else if (id.incarnation > origin->id.incarnation) {
        close_origin(apply->table, origin);
        origin->last_seq = 0;
    }
    origin->id = id;
    origin->is_open = true;
    emit(apply, LQ_OUTCOME_OPENED);
}

void lq_origin_close(struct lq_apply *apply)
{
    struct lq_table *table = apply->table;
    struct lq_origin_id id = apply->command->origin;
    struct lq_origin *origin = lq_origin_of_node(table, id.node);
    emit(apply, LQ_OUTCOME_CLOSED);
    if (origin == NULL || origin->id.incarnation != id.incarnation) {
        return;
    }
    if (table->level < LQ_LEVEL_GRADUAL_CLOSE) {
        close_origin(table, origin);
        return;
    }
    origin->is_open = false;
    for (int i = 0; i < LQ_DROP_MAX && origin->n_waiters > 0; i++) {
        lq_waiter_drop(table, LQ_CONTAINER(origin->waiters.next, struct lq_waiter, in_origin));
    }
}

/* ---- Queries. */

static struct lq_origin_state state_of(const struct lq_origin *origin)
{
    return (struct lq_origin_state){.id = origin->id,
                                    .is_open = origin->is_open,
                                    .last_seq = origin->last_seq,
                                    .n_waiters = origin->n_waiters,
                                    .n_claimed = origin->n_claimed};
}

bool lq_table_origin(const struct lq_table *table, uint32_t node, struct lq_origin_state *ret)
{
    const struct lq_origin *origin = lq_origin_of_node(table, node);
    if (origin == NULL) {
        return false;
    }
    *ret = state_of(origin);
    return true;
}

bool lq_table_closing_origin(const struct lq_table *table, struct lq_origin_state *ret)
{
    for (const struct lq_list *at = table->origins.next; at != &table->origins; at = at->next) {
        const struct lq_origin *origin = LQ_CONTAINER(at, const struct lq_origin, in_table);
        if (!origin->is_open && origin->n_waiters > 0) {
            *ret = state_of(origin);
            return true;
        }
    }
    return false;
}

bool lq_table_next_origin(const struct lq_table *table, uint32_t after, struct lq_origin_state *ret)
{
    const struct lq_list *at = table->origins.next;
    for (; at != &table->origins; at = at->next) {
        const struct lq_origin *origin = LQ_CONTAINER(at, const struct lq_origin, in_table);
        if (origin->id.node > after) {
            *ret = state_of(origin);
            return true;
        }
    }
    return false;
}

size_t lq_table_origins(const struct lq_table *table, struct lq_origin_state *ret, size_t max)
{
    const struct lq_list *at = table->origins.next;
    size_t n = 0;
    for (; n < max && at != &table->origins; at = at->next) {
        ret[n++] = state_of(LQ_CONTAINER(at, const struct lq_origin, in_table));
    }
    return n;
}

/* ---- Changes that bypass the log: disaster recovery and snapshot loading. */

void lq_table_disaster_recovery(struct lq_table *table, uint64_t token_raise, uint64_t token_floor)
{
    LQ_CHECK(token_raise <= UINT64_MAX - table->last_token);
    for (struct lq_list *at = table->origins.next; at != &table->origins; at = at->next) {
        close_origin(table, LQ_CONTAINER(at, struct lq_origin, in_table));
    }
    table->last_token += token_raise;
    table->last_token = token_floor > table->last_token ? token_floor : table->last_token;
    lq_run_records_clear_schedules(table);
}

/* Disassociates a grant from the acquire command that created it. To do so, it sets the grant's
 * node incarnation to 0, which no node uses. `table->by_command` needs no update, because its hash
 * omits the incarnation. */
static void detach(struct lq_table *table, struct lq_grant *grant)
{
    lq_digest_grant_remove(table, grant);
    grant->incarnation = 0;
    lq_digest_grant_add(table, grant);
}

void lq_table_forget_origins(struct lq_table *table, struct lq_origin_id first)
{
    LQ_CHECK(table->waiters.count == 0 && table->snapshot == NULL);
    for (struct lq_list *at = table->in_order.next; at != &table->in_order; at = at->next) {
        struct lq_lock *lock = LQ_CONTAINER(at, struct lq_lock, in_order);
        if (!lock->is_shared) {
            detach(table, &lock->grant);
            continue;
        }
        for (struct lq_list *in = lock->shared->sharers.next; in != &lock->shared->sharers;
             in = in->next) {
            detach(table, &LQ_CONTAINER(in, struct lq_sharer, in_shared)->grant);
        }
    }
    for (struct lq_list *at = table->origins.next, *next; at != &table->origins; at = next) {
        next = at->next;
        lq_free(LQ_CONTAINER(at, struct lq_origin, in_table));
    }
    lq_list_init(&table->origins);
    add_origin(table, first.node)->id = first;
}

bool lq_origin_restore(struct lq_table *table, struct lq_origin_id id, bool is_open,
                       uint64_t last_seq)
{
    const struct lq_list *last = table->origins.prev;
    struct lq_origin *origin;
    if (last != &table->origins &&
        LQ_CONTAINER(last, struct lq_origin, in_table)->id.node >= id.node) {
        return false;
    }
    origin = new_origin();
    lq_list_append(&table->origins, &origin->in_table);
    origin->id = id;
    origin->is_open = is_open;
    origin->last_seq = last_seq;
    return true;
}
