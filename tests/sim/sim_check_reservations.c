/* Checks reservations as operators and clients see them. An operator's result must have been committed
 * during its request. Once a reservation is confirmed, no acquire that is sent later receives the key
 * or the item, until someone asks to lift it. Items are compared by the clients' own names for them. */
#include "sim_checks_impl.h"

#include <inttypes.h>
#include <string.h>

static struct sim_target *target_of(struct sim_checks *checks, uint32_t key, const void *item,
                                    size_t len)
{
    struct sim_target *target;
    for (size_t i = 0; i < checks->n_targets; i++) {
        if (checks->targets[i].key == key && sim_item_equals(&checks->targets[i].item, item, len)) {
            return &checks->targets[i];
        }
    }
    checks->targets = lq_realloc(checks->targets, checks->n_targets + 1, sizeof *target);
    target = &checks->targets[checks->n_targets++];
    *target = (struct sim_target){.key = key, .item = sim_item_of(item, len)};
    return target;
}

static void lift(const struct sim_checks *checks, struct sim_target *target)
{
    target->confirmed_us = 0;
    target->lifted_us = sim_now(checks->sim);
}

void sim_checks_reservation_sent(struct sim_checks *checks, struct sim_reservation_change *change)
{
    struct sim_target *target = target_of(checks, change->key, change->item.text, change->item.len);
    change->sent_us = sim_now(checks->sim);
    target->n_unapplied[change->is_lift]++;
    if (change->is_lift) {
        lift(checks, target);
    }
}

void sim_reservations_command(struct sim_checks *checks, const struct lq_command *command)
{
    uint32_t key = sim_key_of(command->key, command->key_len);
    struct sim_target *target = target_of(checks, key, command->value, command->value_len);
    bool is_lift = command->type == LQ_COMMAND_UNRESERVE;
    uint64_t result = checks->model.outcomes[0].cause;
    sim_trace(checks->sim, "  fact: %s '%.*s' of key %u has result %" PRIu64,
              is_lift ? "unreserve" : "reserve", target->item.len, target->item.text, key, result);
    if (target->n_unapplied[is_lift]-- == 0) {
        sim_fail(checks->sim, "reservations: committed a change on key %u that nobody sent", key);
    }
    target->decided_us[is_lift][result] = sim_now(checks->sim);
    if (is_lift) {
        lift(checks, target); /* it may have been sent before the latest confirmation */
    }
}

void sim_checks_reservation_result(struct sim_checks *checks,
                                   const struct sim_reservation_change *change, uint8_t result)
{
    struct sim_target *target = target_of(checks, change->key, change->item.text, change->item.len);
    if (result > LQ_RESERVATION_TOO_MANY ||
        target->decided_us[change->is_lift][result] < change->sent_us) {
        sim_fail(checks->sim,
                 "reservations: result %u on key %u was not committed during the request", result,
                 change->key);
    } else if (!change->is_lift && result <= LQ_RESERVATION_UNCHANGED &&
               target->lifted_us < change->sent_us && target->confirmed_us == 0) {
        target->confirmed_us = sim_now(checks->sim);
    }
}

static bool includes(const struct sim_target *target, const struct sim_request *request,
                     const struct sim_slots *slots)
{
    bool is_found = target->item.len == 0;
    for (size_t i = 0; i < slots->n; i++) {
        struct sim_item item = sim_pool_item(request->pool, request->limit, slots->at[i]);
        is_found |= sim_item_equals(&target->item, item.text, item.len);
    }
    return is_found;
}

void sim_reservations_granted(struct sim_checks *checks, const struct sim_request *request,
                              const struct sim_slots *slots)
{
    for (size_t i = 0; i < checks->n_targets; i++) {
        const struct sim_target *target = &checks->targets[i];
        if (target->key == request->key && target->confirmed_us != 0 &&
            target->confirmed_us < request->sent_us && includes(target, request, slots)) {
            sim_fail(checks->sim,
                     "reservations: owner %" PRIu64 " receives '%.*s' of key %u, which is reserved",
                     request->owner, target->item.len, target->item.text, request->key);
        }
    }
}
