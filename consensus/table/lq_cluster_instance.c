/* The replicated state of a cluster instance: its id, the leader's max_lease, its revocations and
 * its quarantine.
 *
 *   created or restored ---> QUARANTINED --- EXPIRE, END, FORCE_END ---> SERVING
 *                              ^    |                                       |
 *                              +----+------------- RESTART -----------------+
 *
 * A quarantined table refuses acquires, so its queues are empty and neither a release nor an expiry
 * can pass a key to a waiter. RESTART empties the queues to preserve this invariant. The leader
 * decides when to propose each command (replica/lq_quarantine.c). */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_table_impl.h"

#include <string.h>

uint8_t lq_instance_flags(const struct lq_instance *instance)
{
    return (uint8_t)((instance->is_quarantined ? LQ_INSTANCE_QUARANTINED : 0) |
                     (instance->is_restored ? LQ_INSTANCE_RESTORED : 0) |
                     (instance->is_drill ? LQ_INSTANCE_DRILL : 0));
}

const struct lq_instance *lq_table_instance(const struct lq_table *table)
{
    return &table->instance;
}

void lq_table_set_instance(struct lq_table *table, const struct lq_instance *instance)
{
    uint8_t *former = NULL;
    LQ_CHECK(table->level >= LQ_LEVEL_INSTANCE);
    if (instance->former_len > 0) {
        former = lq_malloc(instance->former_len);
        memcpy(former, instance->former_members, instance->former_len);
    }
    lq_free(table->former_members);
    table->former_members = former;
    table->instance = *instance;
    table->instance.former_members = former;
}

void lq_table_record_max_lease(struct lq_table *table, uint64_t max_lease_ms)
{
    if (table->level >= LQ_LEVEL_INSTANCE && max_lease_ms != 0) {
        table->instance.max_lease_ms = lq_earlier(max_lease_ms, LQ_LEASE_MAX_MS);
    }
}

/* ---- Revocations. */

const struct lq_revocations *lq_table_revocations(const struct lq_table *table)
{
    return &table->revocations;
}

void lq_table_change_revocation(struct lq_table *table, const struct lq_revocation_change *change)
{
    LQ_CHECK(table->level >= LQ_LEVEL_REVOCATIONS);
    lq_revocations_apply(&table->revocations, change);
    table->revocations_digest = lq_digest_revocations(&table->revocations);
}

/* ---- Quarantine. */

static void refuse_waiters(struct lq_apply *apply, struct lq_origin *origin)
{
    for (const struct lq_list *at = origin->waiters.next; at != &origin->waiters; at = at->next) {
        const struct lq_waiter *waiter = LQ_CONTAINER(at, const struct lq_waiter, in_origin);
        lq_outcomes_add(apply->outcomes, (struct lq_outcome){.kind = LQ_OUTCOME_QUARANTINED,
                                                             .origin = origin->id,
                                                             .seq = waiter->seq});
    }
    lq_origin_drop_waiters(apply->table, origin);
}

static void restart(struct lq_apply *apply)
{
    struct lq_table *table = apply->table;
    table->instance.is_quarantined = true;
    table->instance.quarantine_since_ms = table->time_ms + LQ_QUARANTINE_RESTART_MS;
    for (struct lq_list *at = table->origins.next; at != &table->origins; at = at->next) {
        refuse_waiters(apply, LQ_CONTAINER(at, struct lq_origin, in_table));
    }
}

void lq_instance_quarantine(struct lq_apply *apply)
{
    struct lq_table *table = apply->table;
    struct lq_instance *instance = &table->instance;
    switch ((enum lq_quarantine_action)apply->command->action) {
    case LQ_QUARANTINE_RESTART:
        /* false if an operator has already ended the quarantine (FORCE_END) */
        if (lq_instance_is_probing(instance)) {
            restart(apply);
        }
        break;
    case LQ_QUARANTINE_EXPIRE:
        if (table->time_ms >= instance->quarantine_since_ms + instance->quarantine_ms) {
            instance->is_quarantined = false;
        }
        break;
    case LQ_QUARANTINE_END:
        instance->is_quarantined = false;
        break;
    case LQ_QUARANTINE_FORCE_END:
        instance->is_quarantined = instance->is_restored = false;
        instance->former_len = 0;
        instance->former_members = NULL;
        break;
    }
}

/* ---- Finding the longest lease of any holder or waiter. */

static void update_longest(uint32_t *longest_ms, uint16_t length)
{
    *longest_ms = lq_deadline_ms(length) > *longest_ms ? lq_deadline_ms(length) : *longest_ms;
}

static void visit_waiter(struct lq_map_node *node, void *longest_ms)
{
    update_longest(longest_ms, LQ_CONTAINER(node, struct lq_waiter, by_command)->length);
}

uint32_t lq_table_longest_lease_ms(const struct lq_table *table)
{
    uint32_t longest_ms = 0;
    for (uint16_t length = 1; length < LQ_DEADLINE_CLASSES; length++) {
        if ((table->leases.used[length / 64] >> (length % 64) & 1) != 0) {
            update_longest(&longest_ms, length);
        }
    }
    lq_map_each(&table->waiters, visit_waiter, &longest_ms);
    return longest_ms;
}
