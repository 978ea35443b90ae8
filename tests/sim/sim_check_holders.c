/* Checks that a key never has more holders than the smallest limit that those holders requested,
 * that no slot has two holders, and that waiters are granted in FIFO order. The reference model's rules should guarantee this;
 * this file checks the properties directly. */
#include "sim_checks_impl.h"

#include <inttypes.h>
#include <string.h>

/* Inserts the item behind all that arrived no later. */
static void add(struct sim_id_list *list, struct sim_id_item item)
{
    size_t at = list->n++;
    if (at == list->cap) {
        list->cap = 2 * list->cap + 4;
        list->items = lq_realloc(list->items, list->cap, sizeof *list->items);
    }
    for (; at > 0 && list->items[at - 1].arrival > item.arrival; at--) {
        list->items[at] = list->items[at - 1];
    }
    list->items[at] = item;
}

/* Removes `number` from the list, if it is there. */
static void take(struct sim_id_list *list, uint64_t number)
{
    size_t at = 0;
    while (at < list->n && list->items[at].number != number) {
        at++;
    }
    if (at < list->n) {
        list->n--;
        memmove(&list->items[at], &list->items[at + 1], (list->n - at) * sizeof *list->items);
    }
}

static void check_holder_limits(struct sim_checks *checks, const struct sim_fact *fact)
{
    const struct sim_id_list *holders = &checks->holders[fact->key];
    for (size_t i = 0; i < holders->n; i++) {
        if (holders->n > holders->items[i].limit) {
            sim_fail(checks->sim,
                     "holders: key %u has %zu holders after the grant of token %" PRIu64
                     ", but token %" PRIu64 " allows only %u",
                     fact->key, holders->n, fact->token, holders->items[i].number,
                     holders->items[i].limit);
            return;
        }
    }
}

static void check_slot(struct sim_checks *checks, const struct sim_fact *fact)
{
    const struct sim_id_list *holders = &checks->holders[fact->key];
    if (fact->slot >= fact->limit) {
        sim_fail(checks->sim, "slots: token %" PRIu64 " gets slot %u in a pool of %u", fact->token,
                 fact->slot, fact->limit);
    }
    for (size_t i = 0; i < holders->n; i++) {
        if (holders->items[i].slot == fact->slot) {
            sim_fail(checks->sim,
                     "slots: tokens %" PRIu64 " and %" PRIu64 " both hold slot %u of key %u",
                     holders->items[i].number, fact->token, fact->slot, fact->key);
        }
    }
}

void sim_holders_fact(struct sim_checks *checks, const struct sim_fact *fact)
{
    struct sim_id_list *queue = &checks->queues[fact->key];
    switch (fact->kind) {
    case SIM_FACT_QUEUED:
        add(queue, (struct sim_id_item){fact->owner, fact->limit, fact->arrival, LQ_NO_SLOT});
        break;
    case SIM_FACT_GRANTED:
        take(queue, fact->owner);
        if (queue->n > 0 && queue->items[0].arrival < fact->arrival) {
            sim_fail(checks->sim, "fifo: owner %" PRIu64 " overtakes owner %" PRIu64 " at key %u",
                     fact->owner, queue->items[0].number, fact->key);
        }
        if (fact->has_slot) {
            check_slot(checks, fact);
        }
        add(&checks->holders[fact->key],
            (struct sim_id_item){fact->token, fact->limit, 0,
                                 fact->has_slot ? fact->slot : LQ_NO_SLOT});
        check_holder_limits(checks, fact);
        break;
    case SIM_FACT_CANCELLED:
    case SIM_FACT_DROPPED:
    case SIM_FACT_SUPERSEDED:
        take(queue, fact->owner);
        break;
    case SIM_FACT_RELEASED:
    case SIM_FACT_FORCED:
    case SIM_FACT_EXPIRED:
    case SIM_FACT_WITHDRAWN:
        take(&checks->holders[fact->key], fact->token);
        break;
    case SIM_FACT_TIMEOUT:
    case SIM_FACT_BUSY:
    case SIM_FACT_RENEWED:
    case SIM_FACT_NOT_RELEASED:
    case SIM_FACT_NOT_RENEWED:
    case SIM_FACT_UNCHANGED:
        break;
    }
}

void sim_holders_done(struct sim_checks *checks)
{
    for (uint32_t key = 0; key < SIM_KEYS; key++) {
        lq_free(checks->queues[key].items);
        lq_free(checks->holders[key].items);
    }
}
