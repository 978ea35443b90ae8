/* Encodes the lock commands in a Raft log entry. lq_entry.h describes the format. */
#include "lq_entry.h"

#include "lq_check.h"
#include "lq_entry_layout.h"

#include <string.h>

/* Offsets of the counters in a segment's header, which are updated as commands are appended. */
#define SEGMENT_COMMANDS_AT 24
#define SEGMENT_LEN_AT      28

/* Writes a field that feature level 5 added. */
static void write_pool_field(struct lq_writer *writer, char field, const struct lq_command *command)
{
    switch (field) {
    case 'N':
        lq_write_u8(writer, command->count);
        lq_write_u8(writer, command->has_list);
        break;
    case 'B':
        lq_write_u16(writer, command->list_len);
        lq_write_bytes(writer, command->list, command->list_len);
        break;
    case 'I':
        lq_write_u8(writer, (uint8_t)command->value_len);
        lq_write_bytes(writer, command->value, command->value_len);
        break;
    case 'T':
        lq_write_u64(writer, command->wall_ms);
        break;
    case 'P':
        lq_write_u64(writer, command->pool);
        lq_write_u16(writer, command->limit);
        break;
    default:
        LQ_BUG("unknown command field");
    }
}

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
    case 'c':
        lq_claim_write(writer, &command->claim);
        break;
    case 'p':
        lq_write_u64(writer, command->pool);
        break;
    case 'i':
        lq_write_u32(writer, command->origin.node);
        lq_write_u64(writer, command->origin.incarnation);
        break;
    default:
        write_pool_field(writer, field, command);
    }
}

/* Writes the client name, or SAME_NAME if it repeats the previous name. `end` is the offset in
 * `out` at which the name field will start. */
static void write_name(struct lq_writer *writer, const struct lq_buffer *out,
                       struct lq_segment_writer *at, size_t end, const struct lq_command *command)
{
    const uint8_t *before = at->name_at == 0 ? NULL : out->bytes + at->name_at;
    LQ_CHECK(command->name_len <= LQ_NAME_MAX);
    bool is_repeated = before != NULL && command->name_len > 0 && before[-1] == command->name_len &&
                       memcmp(before, command->name, command->name_len) == 0;
    if (is_repeated) {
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
    size_t room = LQ_COMMAND_BYTES(lq_command_len(command)), len;
    struct lq_writer writer = lq_writer_of(lq_buffer_extend(out, room), room);
    uint8_t *header = out->bytes + at->position;
    uint8_t type = type_byte_of(command);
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
