/* Finds the leases that the leader must expire before it proposes a client command. */
#include "lq_expire_before_command.h"

#include "lq_heap.h"
#include "lq_limits.h"
#include "lq_replica_impl.h"

/* Returns the timestamp of the oldest unapplied entry that has commands, or LQ_NEVER. */
static uint64_t oldest_in_flight_ms(const struct lq_replica *replica)
{
    uint64_t last = lq_raftlog_last(&replica->log).index;
    for (uint64_t index = replica->applied + 1; index <= last; index++) {
        const struct lq_raftlog_entry *entry = lq_raftlog_at(&replica->log, index);
        struct lq_commands commands;
        if (entry->type == LQ_ENTRY_COMMANDS &&
            lq_entry_open(&commands, entry->bytes, entry->len) && commands.segments_left > 0) {
            return commands.stamp.time_ms;
        }
    }
    return LQ_NEVER;
}

struct lq_expiry lq_expiry_at(const struct lq_replica *replica, uint64_t time_ms)
{
    uint64_t oldest_ms = oldest_in_flight_ms(replica);
    return (struct lq_expiry){
        .table = replica->table,
        .time_ms = time_ms,
        .is_exact = oldest_ms == LQ_NEVER,
        .is_any_due = lq_table_next_deadline(replica->table, LQ_LEASES_ALL) <= time_ms,
        .is_any_unseen = oldest_ms != LQ_NEVER && oldest_ms + LQ_LEASE_MIN_MS <= time_ms};
}

/* Returns whether the command's outcome depends on who holds the key. Renewals are excluded,
 * because the lock table itself checks for expiry when it applies a renewal. */
static bool depends_on_holders(const struct lq_command *command)
{
    return command->type == LQ_COMMAND_ACQUIRE || command->type == LQ_COMMAND_RELEASE ||
           command->type == LQ_COMMAND_FORCE_RELEASE || command->type == LQ_COMMAND_WHO ||
           command->type == LQ_COMMAND_ABANDON || lq_command_is_reservation(command->type);
}

bool lq_expiry_plan(const struct lq_expiry *expiry, const struct lq_command *command, size_t max,
                    struct lq_expired *ret_expired)
{
    bool is_key_wide = lq_table_level(expiry->table) >= LQ_LEVEL_KEY_EXPIRY;
    ret_expired->n = ret_expired->n_all = 0;
    if (lq_expiry_is_idle(expiry) || !depends_on_holders(command)) {
        return true;
    }
    if (expiry->is_any_unseen && !is_key_wide) {
        return false;
    }
    lq_table_key_expired(expiry->table, command->key, command->key_len, expiry->time_ms,
                         ret_expired);
    if (ret_expired->n == 0 && expiry->is_any_unseen) {
        ret_expired->tokens[ret_expired->n++] = 0;
    }
    if (is_key_wide || expiry->is_exact) {
        ret_expired->n = ret_expired->n > 0;
        return true;
    }
    return ret_expired->n == ret_expired->n_all && ret_expired->n <= max;
}
