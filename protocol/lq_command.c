/* Validates the pool or the run of a command that comes from a client, an operator or a peer. */
#include "lq_command.h"

#include "lq_limits.h"
#include "lq_pool_digest.h"
#include "lq_run_step.h"

static bool has_valid_list(const struct lq_command *command)
{
    return command->list_len == 0 ||
           lq_pool_list_is_valid(command->list, command->list_len, command->limit, command->pool);
}

bool lq_command_is_valid_pool_acquire(const struct lq_command *command)
{
    return command->pool != 0 && command->count != 1 && command->count <= LQ_POOL_COUNT_MAX &&
           command->count <= command->limit && (command->has_list || command->list_len == 0) &&
           has_valid_list(command);
}

/* Only the operator knows the items of a pool that is too large for a list. */
static bool is_item_of_slot(const struct lq_command *command)
{
    struct lq_pool_item item;
    if (command->list_len == 0) {
        return command->pool != lq_pool_size_digest(command->limit) ||
               lq_pool_slot_of_number(command->value, command->value_len) == command->index;
    }
    item = lq_pool_list_item(command->list, command->list_len, command->index);
    return item.len == command->value_len && memcmp(item.text, command->value, item.len) == 0;
}

bool lq_command_is_valid_reservation(const struct lq_command *command)
{
    struct lq_pool_item item = {(const char *)command->value, command->value_len};
    bool is_reserve = command->type == LQ_COMMAND_RESERVE;
    struct lq_pool_error error;
    uint64_t digest;
    if ((is_reserve && command->reason_len == 0) ||
        (item.len > 0 && !lq_pool_digest(&item, 1, &digest, &error))) {
        return false;
    }
    if (command->pool == 0) {
        return command->limit == 0 && command->index == 0 && command->list_len == 0;
    }
    return is_reserve && item.len > 0 && command->index < command->limit &&
           has_valid_list(command) && is_item_of_slot(command);
}

bool lq_command_is_valid_run(const struct lq_command *command)
{
    return command->wall_ms <= LQ_RUN_TIME_MAX_MS &&
           lq_run_step_is_valid(command->value, command->value_len, command->key, command->key_len);
}
