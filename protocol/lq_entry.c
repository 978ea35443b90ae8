/* Encodes and decodes the lock commands in a Raft log entry. lq_entry.h describes the format. */
#include "lq_entry.h"

#include "lq_check.h"
#include "lq_key.h"

#include <string.h>

/* Bit of the type byte that marks a command's long form, the encoding with the additional fields of
 * feature level 2. */
#define LONG 0x80

/* Bit of the type byte that adds a value to the long form of an ACQUIRE. */
#define VALUED 0x40

/* Name length that means "same name as the previous one in this segment". */
#define SAME_NAME 255

/* Offsets of the counters in a segment's header, which are updated as commands are appended. */
#define SEGMENT_COMMANDS_AT 24
#define SEGMENT_LEN_AT      28

/* ---- Command layouts. Each letter is a field, in encoding order: w wait and l lease (seconds), W
 * wait and L lease (milliseconds), m limit, x index, o owner, t token, g target, n name, r reason,
 * v value, k key, i origin, a action. */

static const char *fields_of(uint8_t type)
{
    switch ((enum lq_command_type)type) {
    case LQ_COMMAND_ACQUIRE:
        return "wlok";
    case LQ_COMMAND_RELEASE:
    case LQ_COMMAND_EXPIRE:
        return "tk";
    case LQ_COMMAND_RENEW:
        return "ltk";
    case LQ_COMMAND_CANCEL:
        return "g";
    case LQ_COMMAND_FORCE_RELEASE:
    case LQ_COMMAND_ADMIT:
        return "k";
    case LQ_COMMAND_ORIGIN_OPEN:
    case LQ_COMMAND_ORIGIN_CLOSE:
        return "i";
    case LQ_COMMAND_WHO:
        return "xk";
    case LQ_COMMAND_EXTEND_ONLY:
        return "Ltnk";
    case LQ_COMMAND_QUARANTINE:
        return "a";
    }
    return NULL;
}

static const char *long_fields_of(uint8_t type)
{
    switch (type) {
    case LQ_COMMAND_ACQUIRE:
        return "WLmonk";
    case VALUED | LQ_COMMAND_ACQUIRE:
        return "WLmonvk";
    case LQ_COMMAND_RELEASE:
        return "tnk";
    case LQ_COMMAND_FORCE_RELEASE:
        return "tnrk";
    case LQ_COMMAND_RENEW:
        return "Ltnk";
    default:
        return NULL;
    }
}

/* Returns the layout for an encoded type byte, or NULL if the byte is invalid. */
static const char *layout_of(uint8_t type)
{
    return (type & LONG) != 0 ? long_fields_of((uint8_t)(type & ~LONG)) : fields_of(type);
}

static bool is_seconds(uint32_t ms)
{
    return ms % 1000 == 0 && ms <= LQ_SECONDS_MAX * 1000;
}

static bool has_short_lease(const struct lq_command *command)
{
    return command->lease_ms > 0 && is_seconds(command->lease_ms);
}

/* Returns true if the command uses fields or values that its short (feature level 1) encoding
 * cannot represent. */
static bool needs_long_form(const struct lq_command *command)
{
    switch (command->type) {
    case LQ_COMMAND_ACQUIRE:
        return command->name_len > 0 || command->limit != 1 || !has_short_lease(command) ||
               !is_seconds(command->wait_ms) || command->value_len > 0;
    case LQ_COMMAND_RELEASE:
        return command->name_len > 0;
    case LQ_COMMAND_FORCE_RELEASE:
        return command->name_len > 0 || command->token != 0 || command->reason_len > 0;
    case LQ_COMMAND_RENEW:
        return command->name_len > 0 || !has_short_lease(command);
    default:
        return false;
    }
}

static bool matches_kind(uint8_t type, uint8_t kind)
{
    return lq_command_is_from_origin(type) == (kind == LQ_SEGMENT_ORIGIN);
}

/* ---- Encoding. */

static void write_field(struct lq_writer *writer, char field, const struct lq_command *command)
{
    switch (field) {
    case 'w':
        lq_write_u8(writer, (uint8_t)(command->wait_ms / 1000));
        break;
    case 'W':
        lq_write_u32(writer, command->wait_ms);
        break;
    case 'l':
        lq_write_u8(writer, (uint8_t)(command->lease_ms / 1000));
        break;
    case 'L':
        lq_write_u32(writer, command->lease_ms);
        break;
    case 'm':
        lq_write_u16(writer, command->limit);
        break;
    case 'x':
        lq_write_u16(writer, command->index);
        break;
    case 'a':
        lq_write_u8(writer, command->action);
        break;
    case 'o':
        lq_write_u64(writer, command->owner);
        break;
    case 't':
        lq_write_u64(writer, command->token);
        break;
    case 'g':
        lq_write_u64(writer, command->target);
        break;
    case 'r':
        lq_write_u8(writer, command->reason_len);
        if (command->reason_len > 0) {
            lq_write_bytes(writer, command->reason, command->reason_len);
        }
        break;
    case 'v':
        lq_write_u16(writer, command->value_len);
        lq_write_bytes(writer, command->value, command->value_len);
        break;
    case 'k':
        lq_write_u16(writer, command->key_len);
        lq_write_bytes(writer, command->key, command->key_len);
        break;
    case 'i':
        lq_write_u32(writer, command->origin.node);
        lq_write_u64(writer, command->origin.incarnation);
        break;
    default:
        LQ_BUG("unknown command field");
    }
}

/* Writes the client name, or SAME_NAME if it repeats the previous name. `end` is the offset in
 * `out` at which the name field will start. */
static void write_name(struct lq_writer *writer, const struct lq_buffer *out,
                       struct lq_segment_writer *at, size_t end, const struct lq_command *command)
{
    const uint8_t *before = at->name_at == 0 ? NULL : out->bytes + at->name_at;
    LQ_CHECK(command->name_len <= LQ_NAME_MAX);
    if (before != NULL && command->name_len > 0 && before[-1] == command->name_len &&
        memcmp(before, command->name, command->name_len) == 0) {
        lq_write_u8(writer, SAME_NAME);
        return;
    }
    lq_write_u8(writer, command->name_len);
    if (command->name_len > 0) {
        lq_write_bytes(writer, command->name, command->name_len);
        at->name_at = end + 1;
    }
}

static uint32_t get_u32(const uint8_t *bytes)
{
    struct lq_reader reader = lq_reader_of(bytes, sizeof(uint32_t));
    return lq_read_u32(&reader);
}

static void set_u32(uint8_t *bytes, uint32_t value)
{
    struct lq_writer writer = lq_writer_of(bytes, sizeof(uint32_t));
    lq_write_u32(&writer, value);
}

struct lq_segment_writer lq_segment_begin(struct lq_buffer *out, enum lq_segment_kind kind,
                                          struct lq_origin_id origin, uint64_t first_seq)
{
    struct lq_segment_writer at = {.position = out->len};
    struct lq_writer writer =
        lq_writer_of(lq_buffer_extend(out, LQ_SEGMENT_HEADER), LQ_SEGMENT_HEADER);
    lq_write_u8(&writer, (uint8_t)kind);
    lq_write_bytes(&writer, (const uint8_t[3]){0}, 3);
    lq_write_u32(&writer, origin.node);
    lq_write_u64(&writer, origin.incarnation);
    lq_write_u64(&writer, first_seq);
    lq_write_u32(&writer, 0);
    lq_write_u32(&writer, 0);
    LQ_CHECK(!writer.failed && writer.left == 0);
    return at;
}

void lq_segment_add(struct lq_buffer *out, struct lq_segment_writer *at,
                    const struct lq_command *command)
{
    size_t room = LQ_COMMAND_BYTES(command->key_len + command->value_len), len;
    struct lq_writer writer = lq_writer_of(lq_buffer_extend(out, room), room);
    uint8_t *header = out->bytes + at->position;
    uint8_t type = (uint8_t)(command->type | (needs_long_form(command) ? LONG : 0) |
                             (command->value_len > 0 ? VALUED : 0));
    const char *field = layout_of(type);
    LQ_CHECK(field != NULL && matches_kind(command->type, header[0]));
    lq_write_u8(&writer, type);
    for (; *field != '\0'; field++) {
        if (*field == 'n') {
            write_name(&writer, out, at, out->len - writer.left, command);
        } else {
            write_field(&writer, *field, command);
        }
    }
    LQ_CHECK(!writer.failed);
    len = room - writer.left;
    out->len -= writer.left;
    set_u32(header + SEGMENT_COMMANDS_AT, get_u32(header + SEGMENT_COMMANDS_AT) + 1);
    set_u32(header + SEGMENT_LEN_AT, (uint32_t)(get_u32(header + SEGMENT_LEN_AT) + len));
    LQ_CHECK(at->position + LQ_SEGMENT_HEADER + get_u32(header + SEGMENT_LEN_AT) == out->len);
}

/* ---- Decoding. */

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
    *ret_commands = (struct lq_commands){.reader = lq_reader_of(bytes, len), .level = 1};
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
    if ((command->lease_ms < LQ_LEASE_MIN_MS && !(may_be_zero && command->lease_ms == 0)) ||
        command->lease_ms > LQ_LEASE_MAX_MS) {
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
    case 'i':
        command->origin.node = lq_read_u32(reader);
        command->origin.incarnation = lq_read_u64(reader);
        break;
    default:
        LQ_BUG("unknown command field");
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
    *command = (struct lq_command){.type = (uint8_t)(type & ~(LONG | VALUED))};
    if (fields == NULL || !matches_kind(command->type, segment->kind)) {
        return false;
    }
    command->limit = command->type == LQ_COMMAND_ACQUIRE;
    if (segment->kind == LQ_SEGMENT_ORIGIN) {
        command->origin = segment->origin;
        command->seq = segment->first_seq + (segment->n_commands - commands->commands_left);
    }
    (void)lq_read_u8(&reader); /* the type */
#pragma GCC unroll 6
    for (size_t i = 0, n = strlen(fields); i < n; i++) {
        if (fields[i] == 'n') {
            read_name(commands, &reader, command);
        } else {
            read_field(&reader, fields[i], command);
        }
    }
    if (reader.failed || (is_long && !needs_long_form(command))) {
        /* Also reject a long form where the short form would do, so that each command has exactly
         * one valid encoding. */
        return false;
    }
    if (command->type > LQ_COMMAND_ADMIT || (type & VALUED) != 0) {
        commands->level = 3;
    } else if ((is_long || command->type > LQ_COMMAND_FORCE_RELEASE) && commands->level < 2) {
        commands->level = 2;
    }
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
