/* Decodes the lock commands in a Raft log entry. lq_entry.h describes the format. */
#include "lq_check.h"
#include "lq_entry_layout.h"
#include "lq_key.h"

#include <string.h>

static bool skip_zeros(struct lq_reader *reader)
{
    const uint8_t *bytes = lq_read_bytes(reader, 3);
    return bytes != NULL && bytes[0] == 0 && bytes[1] == 0 && bytes[2] == 0;
}

/* Returns whether a segment header meets these conditions:
 * - The kind is known.
 * - If the segment holds the leader's own commands, it names no submitting node.
 * - The sequence numbers do not overflow.
 * - The segment has at least one byte per command. */
static bool is_valid_segment(const struct lq_segment *segment)
{
    bool is_origin = segment->kind == LQ_SEGMENT_ORIGIN;
    bool has_origin =
        segment->origin.node != 0 || segment->origin.incarnation != 0 || segment->first_seq != 0;
    if (!is_origin && (segment->kind != LQ_SEGMENT_LEADER || has_origin)) {
        return false;
    }
    if (is_origin &&
        (segment->first_seq == 0 || segment->first_seq > UINT64_MAX - segment->n_commands)) {
        return false;
    }
    return segment->n_commands >= 1 && segment->n_commands <= segment->len;
}

/* Reads the header of the next segment. */
static bool open_segment(struct lq_commands *commands)
{
    struct lq_reader *reader = &commands->reader;
    struct lq_segment segment = {.kind = lq_read_u8(reader)};
    bool is_reserved_zero = skip_zeros(reader);
    segment.origin.node = lq_read_u32(reader);
    segment.origin.incarnation = lq_read_u64(reader);
    segment.first_seq = lq_read_u64(reader);
    segment.n_commands = lq_read_u32(reader);
    segment.len = lq_read_u32(reader);
    if (reader->failed || !is_reserved_zero || !is_valid_segment(&segment) ||
        segment.len > reader->left) {
        return false;
    }
    commands->segment = segment;
    commands->commands_left = segment.n_commands;
    commands->end = reader->at + segment.len;
    commands->name = NULL;
    commands->name_len = 0;
    return true;
}

bool lq_segment_open(struct lq_commands *ret_commands, const uint8_t *bytes, size_t len)
{
    *ret_commands =
        (struct lq_commands){.reader = lq_reader_of(bytes, len), .level = LQ_LEVEL_BASE};
    return open_segment(ret_commands);
}

static void read_key(struct lq_reader *reader, struct lq_command *command)
{
    command->key_len = lq_read_u16(reader);
    command->key = lq_read_bytes(reader, command->key_len);
    if (command->key == NULL || !lq_key_is_valid(command->key, command->key_len)) {
        reader->failed = true;
    }
}

/* Reads a client name, which must be valid UTF-8 (see lq_holder_name.h). */
static void read_name(struct lq_commands *commands, struct lq_reader *reader,
                      struct lq_command *command)
{
    uint8_t len = lq_read_u8(reader);
    if (len == SAME_NAME) {
        reader->failed = reader->failed || commands->name_len == 0;
    } else if (len > 0) {
        const uint8_t *name = lq_read_bytes(reader, len);
        if (name == NULL || len > LQ_NAME_MAX || !lq_key_is_utf8(name, len)) {
            reader->failed = true;
            return;
        }
        commands->name = name;
        commands->name_len = len;
    }
    if (len > 0) {
        command->name = commands->name;
        command->name_len = commands->name_len;
    }
}

static void read_reason(struct lq_reader *reader, struct lq_command *command)
{
    command->reason_len = lq_read_u8(reader);
    command->reason = lq_read_bytes(reader, command->reason_len);
    reader->failed = reader->failed || command->reason_len > LQ_NAME_MAX ||
                     !lq_key_is_utf8(command->reason, command->reason_len);
}

static void read_value(struct lq_reader *reader, struct lq_command *command)
{
    command->value_len = lq_read_u16(reader);
    command->value = lq_read_bytes(reader, command->value_len);
    reader->failed = reader->failed || command->value_len == 0 || command->value_len > LQ_VALUE_MAX;
}

/* Reads a lease in milliseconds. Only a renewal may have a lease of 0. */
static void read_lease(struct lq_reader *reader, struct lq_command *command)
{
    bool may_be_zero = lq_command_is_renewal(command->type);
    command->lease_ms = lq_read_u32(reader);
    bool is_too_short =
        command->lease_ms < LQ_LEASE_MIN_MS && !(may_be_zero && command->lease_ms == 0);
    if (is_too_short || command->lease_ms > LQ_LEASE_MAX_MS) {
        reader->failed = true;
    }
}

static void read_action(struct lq_reader *reader, struct lq_command *command)
{
    command->action = lq_read_u8(reader);
    if (command->action < LQ_QUARANTINE_RESTART || command->action > LQ_QUARANTINE_FORCE_END) {
        reader->failed = true;
    }
}

/* Reads a field that feature level 5 added. has_valid_parts checks these fields together. */
static void read_pool_field(struct lq_reader *reader, char field, struct lq_command *command)
{
    uint8_t has_list;
    switch (field) {
    case 'N':
        command->count = lq_read_u8(reader);
        has_list = lq_read_u8(reader);
        command->has_list = has_list == 1;
        reader->failed = reader->failed || has_list > 1;
        break;
    case 'B':
        command->list_len = lq_read_u16(reader);
        command->list = command->list_len == 0 ? NULL : lq_read_bytes(reader, command->list_len);
        break;
    case 'I':
        command->value_len = lq_read_u8(reader);
        command->value = command->value_len == 0 ? NULL : lq_read_bytes(reader, command->value_len);
        break;
    case 'T':
        command->wall_ms = lq_read_u64(reader);
        break;
    case 'P':
        command->pool = lq_read_u64(reader);
        command->limit = lq_read_u16(reader);
        break;
    default:
        LQ_BUG("unknown command field");
    }
}

static bool has_valid_parts(uint8_t type, const struct lq_command *command)
{
    if (type == LQ_COMMAND_RUN) {
        return lq_command_is_valid_run(command);
    }
    if (is_link_form(type)) {
        return lq_key_is_valid(command->list, command->list_len);
    }
    if (is_counted_form(type)) {
        return needs_counted_form(command) && lq_command_is_valid_pool_acquire(command);
    }
    return !lq_command_is_reservation(type) || lq_command_is_valid_reservation(command);
}

static void read_field(struct lq_reader *reader, char field, struct lq_command *command)
{
    switch (field) {
    case 'w':
        command->wait_ms = 1000 * (uint32_t)lq_read_u8(reader);
        break;
    case 'W':
        command->wait_ms = lq_read_u32(reader);
        reader->failed = reader->failed || command->wait_ms > LQ_WAIT_MAX_MS;
        break;
    case 'l':
        command->lease_ms = 1000 * (uint32_t)lq_read_u8(reader);
        reader->failed = reader->failed || command->lease_ms == 0;
        break;
    case 'L':
        read_lease(reader, command);
        break;
    case 'm':
        command->limit = lq_read_u16(reader);
        reader->failed = reader->failed || command->limit == 0;
        break;
    case 'x':
        command->index = lq_read_u16(reader);
        break;
    case 'a':
        read_action(reader, command);
        break;
    case 'o':
        command->owner = lq_read_u64(reader);
        break;
    case 't':
        command->token = lq_read_u64(reader);
        break;
    case 'g':
        command->target = lq_read_u64(reader);
        break;
    case 'r':
        read_reason(reader, command);
        break;
    case 'v':
        read_value(reader, command);
        break;
    case 'k':
        read_key(reader, command);
        break;
    case 'c':
        lq_claim_read(reader, &command->claim);
        reader->failed = reader->failed || !lq_claim_is_valid(&command->claim);
        break;
    case 'p':
        command->pool = lq_read_u64(reader);
        reader->failed = reader->failed || command->pool == 0;
        break;
    case 'i':
        command->origin.node = lq_read_u32(reader);
        command->origin.incarnation = lq_read_u64(reader);
        break;
    default:
        read_pool_field(reader, field, command);
    }
}

/* Decodes the next command, whose type byte is `type`. */
static bool read_command_as(uint8_t type, struct lq_commands *commands, struct lq_command *command)
{
    const struct lq_segment *segment = &commands->segment;
    struct lq_reader reader =
        lq_reader_of(commands->reader.at, (size_t)(commands->end - commands->reader.at));
    bool is_long = (type & LONG) != 0;
    const char *fields = layout_of(type);
    uint8_t level;
    *command = (struct lq_command){.type = plain_type_of(type)};
    if (fields == NULL || !matches_kind(command->type, segment->kind)) {
        return false;
    }
    command->limit = command->type == LQ_COMMAND_ACQUIRE;
    if (segment->kind == LQ_SEGMENT_ORIGIN) {
        command->origin = segment->origin;
        command->seq = segment->first_seq + (segment->n_commands - commands->commands_left);
    }
    (void)lq_read_u8(&reader); /* the type */
#pragma GCC unroll 10
    for (size_t i = 0, n = strlen(fields); i < n; i++) {
        if (fields[i] == 'n') {
            read_name(commands, &reader, command);
        } else {
            read_field(&reader, fields[i], command);
        }
    }
    if (reader.failed || (is_long && !needs_long_form(command)) ||
        !has_valid_parts(type, command)) {
        /* Also reject a long form where the short form would do, so that each command has exactly
         * one valid encoding. */
        return false;
    }
    level = level_of(type, command);
    commands->level = level > commands->level ? level : commands->level;
    (void)lq_read_bytes(&commands->reader, (size_t)(reader.at - commands->reader.at));
    return true;
}

/* Every node decodes every command, so the decoder is specialized for the most frequent types. With a
 * constant type, the compiler reduces the unrolled loop over its fields to straight-line code. */
__attribute__((flatten)) static bool read_command(struct lq_commands *commands,
                                                  struct lq_command *command)
{
    if (commands->reader.at == commands->end) {
        return false;
    }
    switch (*commands->reader.at) {
    case LONG | LQ_COMMAND_ACQUIRE:
        return read_command_as(LONG | LQ_COMMAND_ACQUIRE, commands, command);
    case LONG | CLAIMED | LQ_COMMAND_ACQUIRE:
        return read_command_as(LONG | CLAIMED | LQ_COMMAND_ACQUIRE, commands, command);
    case LONG | CLAIMED | POOLED | LQ_COMMAND_ACQUIRE:
        return read_command_as(LONG | CLAIMED | POOLED | LQ_COMMAND_ACQUIRE, commands, command);
    case LONG | POOLED | LQ_COMMAND_ACQUIRE:
        return read_command_as(LONG | POOLED | LQ_COMMAND_ACQUIRE, commands, command);
    case LONG | LQ_COMMAND_RELEASE:
        return read_command_as(LONG | LQ_COMMAND_RELEASE, commands, command);
    default:
        return read_command_as(*commands->reader.at, commands, command);
    }
}

enum lq_commands_next lq_commands_next(struct lq_commands *commands, struct lq_command *command)
{
    while (commands->commands_left == 0) {
        if (commands->reader.at != commands->end) {
            return LQ_COMMANDS_BAD;
        }
        if (commands->segments_left == 0) {
            return commands->reader.left == 0 ? LQ_COMMANDS_END : LQ_COMMANDS_BAD;
        }
        commands->segments_left--;
        if (!open_segment(commands)) {
            return LQ_COMMANDS_BAD;
        }
    }
    if (!read_command(commands, command)) {
        return LQ_COMMANDS_BAD;
    }
    commands->commands_left--;
    return LQ_COMMANDS_ONE;
}
