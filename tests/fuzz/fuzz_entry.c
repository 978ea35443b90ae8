/* Fuzzes the log entry decoder. It must not read out of bounds, and every accepted command must be
 * well formed and survive a round trip through the encoder. */
#include "lq_check.h"
#include "lq_entry.h"
#include "lq_holder_name.h"
#include "lq_key.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void check_command(const struct lq_command *command)
{
    struct lq_buffer out;
    struct lq_commands commands;
    struct lq_command again;
    struct lq_segment_writer at;
    bool is_origins = lq_command_is_from_origin(command->type);
    LQ_CHECK(command->key_len == 0 || lq_key_is_valid(command->key, command->key_len));
    lq_buffer_init(&out);
    at = is_origins ? lq_segment_begin(&out, LQ_SEGMENT_ORIGIN, command->origin, command->seq)
                    : lq_segment_begin(&out, LQ_SEGMENT_LEADER, (struct lq_origin_id){0}, 0);
    lq_segment_add(&out, &at, command);
    LQ_CHECK(lq_segment_open(&commands, out.bytes, out.len));
    LQ_CHECK(lq_commands_next(&commands, &again) == LQ_COMMANDS_ONE);
    LQ_CHECK(again.type == command->type && again.seq == command->seq &&
             again.key_len == command->key_len && again.token == command->token &&
             again.owner == command->owner && again.target == command->target &&
             again.wait_ms == command->wait_ms && again.lease_ms == command->lease_ms &&
             again.limit == command->limit && again.index == command->index &&
             again.pool == command->pool && again.name_len == command->name_len &&
             (again.name_len == 0 || memcmp(again.name, command->name, again.name_len) == 0));
    LQ_CHECK(again.pool == 0 ||
             (lq_claim_is_valid(&again.claim) && commands.level >= LQ_POOL_LEVEL));
    LQ_CHECK(again.value_len == command->value_len && again.value_len <= LQ_VALUE_MAX);
    LQ_CHECK(again.value_len == 0 || (again.type == LQ_COMMAND_ACQUIRE && commands.level >= 3 &&
                                      memcmp(again.value, command->value, again.value_len) == 0));
    LQ_CHECK(lq_commands_next(&commands, &again) == LQ_COMMANDS_END);
    lq_buffer_done(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct lq_commands commands;
    struct lq_command command;
    if (!lq_entry_open(&commands, bytes, len)) {
        return 0;
    }
    while (lq_commands_next(&commands, &command) == LQ_COMMANDS_ONE) {
        check_command(&command);
        if (command.name_len > 0) {
            (void)lq_quota_of(&commands.stamp.limits.lock_quota, command.name,
                              lq_name_known_len(command.name, command.name_len));
        }
    }
    return 0;
}
