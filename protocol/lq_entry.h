/* The payload of a Raft log entry: a header with the leader's timestamp and limits, followed by
 * segments of commands. Integers are big-endian.
 *
 *   header    version u8 = 1 to 3 | reserved u8[3] = 0 | segments u32 | time_ms u64
 *             | limits: keys u64, waiters_per_key u64, waiters u64, state_bytes u64
 *             | from version 2: lease_ms u64
 *             | version 3: lock_quota u32, overrides_len u32
 *   segment   kind u8 | reserved u8[3] = 0 | node u32 | incarnation u64 | first_seq u64
 *             | commands u32 | len u32 | `len` bytes of commands
 *   command   type u8 | then, by type:
 *               ACQUIRE                     wait u8, lease u8, owner u64, key
 *               RELEASE, EXPIRE             token u64, key
 *               RENEW                       lease u8, token u64, key
 *               CANCEL, SUSPEND             target u64
 *               FORCE_RELEASE               key
 *               ORIGIN_OPEN, ORIGIN_CLOSE   node u32, incarnation u64
 *               WHO                         index u16, key
 *               ADMIT                       key
 *               EXTEND_ONLY, CONFIRM        lease_ms u32, token u64, name, key
 *               QUARANTINE                  action u8
 *               ABANDON                     claim, name, key
 *               RESERVE                     wall_ms u64, digest u64, limit u16, index u16, list,
 *                                           name, reason, item, key
 *               UNRESERVE                   name, item, key
 *               RUN                         wall_ms u64, limit u16, token u64, value, key
 *             or, with bit 7 of the type set, in its long form:
 *               ACQUIRE                     wait_ms u32, lease_ms u32, limit u16, owner u64,
 *                                           name, key
 *               RELEASE                     token u64, name, key
 *               FORCE_RELEASE               token u64, name, reason, key
 *               RENEW                       lease_ms u32, token u64, name, key
 *             or, in its long form with a claim (bit 5), a value (bit 6) or both, and after
 *             a claim possibly a pool (bit 4):
 *               ACQUIRE                     wait_ms u32, lease_ms u32, limit u16, owner u64,
 *                                           [claim], [pool], name, [value], key
 *             or, in its long form with bit 4 but not bit 5, if it has a count above 1 or a list:
 *               ACQUIRE                     wait_ms u32, lease_ms u32, limit u16, owner u64, claim,
 *                                           pool, count u8, has_list u8, list, name, [value], key
 *             or, with bits 7 and 5 but the type 0, if it is a link:
 *               ACQUIRE                     lease_ms u32, limit u16, owner u64, claim, the previous
 *                                           key, name, [value], key
 *   claim     id u8[16] | attempt u32; neither is 0
 *   pool      digest u64; never 0
 *   key       len u16 | bytes
 *   value     len u16 | bytes; never empty
 *   list      len u16 | bytes; may be empty
 *   item      len u8 | bytes; may be empty
 *   name      len u8 | bytes; len 255 repeats the previous name in this segment
 *   reason    len u8 | bytes
 *   trailer   version 3: `overrides_len` bytes of overrides of the lock quota (lq_quota.h)
 *
 * An origin is the node incarnation that submits a command.
 *
 * `wait` and `lease` are in seconds. The origin enforces the wait timeout; the table stores it only
 * for display. The long forms, WHO, ADMIT and version 2 require feature level 2
 * (lq_feature_level.h) and are written only once that level is active. A command uses its long form
 * only if the short form cannot represent it. EXTEND_ONLY, QUARANTINE, values and version 3 require
 * feature level 3. Version 3 is written only if the leader has a lock quota. Its trailer has only
 * the overrides of the identities that acquire a lock in the entry. Claims, pools, ABANDON, SUSPEND
 * and CONFIRM require feature level 4. Counts, lists, RESERVE and UNRESERVE require feature level 5,
 * RUN requires level 6, and a link level 7.
 *
 * An origin segment (kind 1) holds the commands of one origin, numbered consecutively from
 * first_seq. The origin encodes the segment and sends it to the leader, which copies it into the
 * entry unchanged. A leader segment (kind 2) holds EXPIRE, ADMIT, QUARANTINE, ORIGIN_OPEN and
 * ORIGIN_CLOSE commands; its node, incarnation and first_seq are 0. */
#ifndef LQ_ENTRY_H
#define LQ_ENTRY_H

#include "lq_buffer.h"
#include "lq_command.h"
#include "lq_cursor.h"
#include "lq_limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LQ_ENTRY_HEADER   48 /* header size in version 1 */
#define LQ_ENTRY_HEADER_2 56
#define LQ_ENTRY_HEADER_3 64
#define LQ_SEGMENT_HEADER 32

/* Upper bound on the encoded size of a command whose key, value and list have `len` bytes together.
 * Apart from those, the largest command is a FORCE_RELEASE with the longest name and reason. */
#define LQ_COMMAND_BYTES(len) (13 + 2 * LQ_NAME_MAX + (size_t)(len))
#define LQ_COMMAND_MAX        LQ_COMMAND_BYTES(LQ_KEY_MAX + LQ_VALUE_MAX + LQ_LIST_BYTES_MAX)

/* Returns the `len` of a command for LQ_COMMAND_BYTES. A RESERVE has 15 bytes of other fields more
 * than a FORCE_RELEASE, but its item is much shorter than the longest value. */
static inline size_t lq_command_len(const struct lq_command *command)
{
    return (size_t)command->key_len + command->value_len + command->list_len +
           (command->type == LQ_COMMAND_RESERVE ? 15 : 0);
}

/* Upper bound on the encoded size of an EXPIRE or ADMIT with a key of `key_len` bytes. */
#define LQ_EXPIRE_BYTES(key_len) (11 + (size_t)(key_len))

enum lq_segment_kind {
    LQ_SEGMENT_ORIGIN = 1,
    LQ_SEGMENT_LEADER = 2,
};

/* The decoded header of a segment. */
struct lq_segment {
    uint8_t kind; /* enum lq_segment_kind */
    struct lq_origin_id origin;
    uint64_t first_seq;
    uint32_t n_commands;
    uint32_t len; /* total size of the commands in bytes */
};

/* ---- Encoding. The segment header is updated with every command, so no final step is needed. */

/* Encoder state of the segment being written. */
struct lq_segment_writer {
    size_t position; /* offset of the segment in the buffer */
    size_t name_at;  /* offset of the segment's latest name, after its length byte; 0 if none */
};

/* Starts a segment at the end of `out`. */
struct lq_segment_writer lq_segment_begin(struct lq_buffer *out, enum lq_segment_kind kind,
                                          struct lq_origin_id origin, uint64_t first_seq);

/* Appends a command to the segment, which must be at the end of `out`. The command's type must
 * match the segment's kind, and its `seq` must be the next in sequence. */
void lq_segment_add(struct lq_buffer *out, struct lq_segment_writer *at,
                    const struct lq_command *command);

/* Writes an entry header in the format of feature level `level` to `out`, which must be empty.
 * Level 1 omits stamp->limits.lease_ms, and levels 1 and 2 omit the lock quota. */
void lq_entry_begin(struct lq_buffer *out, const struct lq_stamp *stamp, uint8_t level);

/* Increments the entry's segment count. Call it for each segment that is encoded or copied into
 * `out`. */
void lq_entry_count_segment(struct lq_buffer *out);

/* Completes an entry by appending the overrides that its commands need. `stamp` must be the one
 * that was passed to lq_entry_begin. Adds at most stamp->limits.lock_quota.overrides_len bytes. */
void lq_entry_end(struct lq_buffer *out, const struct lq_stamp *stamp);

/* ---- Decoding. These functions accept untrusted input. */

/* An iterator over the commands of one segment, or of all segments of an entry. */
struct lq_commands {
    struct lq_reader reader;
    /* the entry's timestamp and limits; not set when iterating over a lone segment */
    struct lq_stamp stamp;
    uint32_t segments_left;    /* segments after the current segment */
    uint32_t commands_left;    /* unread commands in the current segment */
    const uint8_t *end;        /* end of the current segment */
    struct lq_segment segment; /* header of the current segment */
    const uint8_t *name;       /* latest client name in the current segment */
    uint8_t name_len;
    uint8_t level; /* feature level required by the input decoded so far */
};

enum lq_commands_next {
    LQ_COMMANDS_ONE, /* a command was decoded */
    LQ_COMMANDS_END, /* all commands were decoded, and no bytes remain */
    LQ_COMMANDS_BAD, /* the segment or entry is malformed */
};

/* Starts iterating over an entry. Returns false if its header is invalid. `bytes` must stay valid
 * during the iteration. */
bool lq_entry_open(struct lq_commands *ret_commands, const uint8_t *bytes, size_t len);

/* Starts iterating over a single segment and stores its header in `ret_commands->segment`. Returns
 * false if the header is invalid. */
bool lq_segment_open(struct lq_commands *ret_commands, const uint8_t *bytes, size_t len);

/* Decodes the next command. The command's key and value point into the input bytes. `command` is valid
 * only if the result is LQ_COMMANDS_ONE. */
enum lq_commands_next lq_commands_next(struct lq_commands *commands, struct lq_command *command);

#endif
