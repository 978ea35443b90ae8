/* The "dead waiters" check. Suppose that a log entry expires a lease and later cancels a waiter for
 * the same key. The key must not go to that waiter, because the leader already knew of the cancel
 * when it built the entry.
 *
 * The check skips an expiry that a client's command triggered. When an acquire, release or holder
 * query finds the lease expired, the leader logs the expiry just before that command. Cancels that
 * arrived after the command then correctly come after the expiry. */
#include "sim_checks_impl.h"

#include <inttypes.h>

static bool has_key_of(const struct sim_handover *last, const struct lq_command *command)
{
    return command->key_len > 0 && sim_key_of(command->key, command->key_len) == last->key;
}

static void record_handover(struct sim_handovers *handovers, const struct lq_command *expire,
                            const struct lq_outcome *granted)
{
    struct sim_handover *handover;
    if (handovers->n == SIM_HANDOVERS) {
        return;
    }
    handover = &handovers->items[handovers->n++];
    *handover = (struct sim_handover){.origin = granted->origin,
                                      .seq = granted->seq,
                                      .key = sim_key_of(expire->key, expire->key_len)};
    handovers->n_new++;
}

void sim_handover_command(struct sim_checks *checks, uint64_t index,
                          const struct lq_command *command, const struct lq_outcome *outcomes,
                          size_t n_outcomes)
{
    struct sim_handovers *handovers = &checks->handovers;
    bool is_of_leader = command->type == LQ_COMMAND_EXPIRE || command->type == LQ_COMMAND_ADMIT;
    if (handovers->index != index) {
        *handovers = (struct sim_handovers){.index = index};
    }
    if (handovers->n_new == 0 || !has_key_of(&handovers->items[handovers->n - 1], command)) {
        handovers->n_new = 0;
    } else if (command->type != LQ_COMMAND_EXPIRE) {
        /* `command` is the first command after the EXPIRE commands for this key, so it may have
         * triggered the expiry. If it is of a type that can do so, do not check the grants that
         * resulted from the expiry. */
        handovers->n -= sim_depends_on_holders(command) ? handovers->n_new : 0;
        handovers->n_new = 0;
    }
    for (size_t i = 0; i < n_outcomes && is_of_leader; i++) {
        if (outcomes[i].kind == LQ_OUTCOME_GRANTED) {
            record_handover(handovers, command, &outcomes[i]);
        }
    }
    for (size_t i = 0; i < handovers->n && command->type == LQ_COMMAND_CANCEL; i++) {
        const struct sim_handover *handover = &handovers->items[i];
        if (handover->seq == command->target && handover->origin.node == command->origin.node &&
            handover->origin.incarnation == command->origin.incarnation) {
            sim_fail(checks->sim,
                     "dead waiters: entry %" PRIu64 " grants a key to waiter %u #%" PRIu64
                     ", then cancels that waiter",
                     index, command->origin.node, command->target);
        }
    }
}
