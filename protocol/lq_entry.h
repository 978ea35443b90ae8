/* The payload of a log entry: a header with the leader's stamp, then segments of commands. Numbers
 * are big-endian.
 *
 *   header    version u8 = 1 or 2 | reserved u8[3] = 0 | segments u32 | time_ms u64
 *             | caps: keys u64, waiters_per_key u64, waiters u64, state_bytes u64
 *             | version 2: lease_ms u64
 *   segment   kind u8 | reserved u8[3] = 0 | node u32 | incarnation u64 | first_seq u64
 *             | commands u32 | len u32 | `len` bytes of commands
 *   command   type u8 | then, by type:
 *               ACQUIRE                     wait u8, lease u8, owner u64, key
 *               RELEASE, EXPIRE             token u64, key
 *               RENEW                       lease u8, token u64, key
 *               CANCEL                      target u64
 *               FORCE_RELEASE               key
 *               ORIGIN_OPEN, ORIGIN_CLOSE   node u32, incarnation u64
 *               LOOK                        index u16, key
 *               ADMIT                       key
 *               EXTEND_ONLY                 lease_ms u32, token u64, name, key
 *               QUARANTINE                  action u8
 *             or, with bit 7 of the type set, in its long form:
 *               ACQUIRE                     wait_ms u32, lease_ms u32, limit u16, owner u64,
 *                                           name, key
 *               RELEASE                     token u64, name, key
 *               FORCE_RELEASE               token u64, name, reason, key
 *               RENEW                       lease_ms u32, token u64, name, key
 *   key       len u16 | bytes
 *   name      len u8 | bytes; len 255: the name before in this segment, again
 *   reason    len u8 | bytes
 *
 * `wait` and `lease` are seconds. A wait is ended by its origin; the table only shows it. Long
 * forms, LOOK, ADMIT and version 2 belong to level 2 (lq_feature_level.h): they are written only once that is
 * active, and a command gets its long form only if the short one can't hold it. EXTEND_ONLY and QUARANTINE
 * belong to level 3.
 *
 * An origin's segment (kind 1) holds commands of that origin, numbered from first_seq on. It is
 * made by the origin, sent to the leader and copied into the entry as it is. A leader's segment
 * (kind 2) holds EXPIRE, ADMIT, QUARANTINE, ORIGIN_OPEN and ORIGIN_CLOSE; its node, incarnation and
 * first_seq are 0. */
#ifndef LQ_ENTRY_H
#define LQ_ENTRY_H

#include "lq_buffer.h"
#include "lq_command.h"
#include "lq_cursor.h"
#include "lq_limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LQ_ENTRY_HEADER   48 /* of version 1 */
#define LQ_ENTRY_HEADER_2 56
#define LQ_SEGMENT_HEADER 32

/* Largest encoded command: a FORCE_RELEASE with the longest name, reason and key. */
#define LQ_COMMAND_MAX (13 + 2 * LQ_NAME_MAX + LQ_KEY_MAX)

/* No command with a key of that length is longer than this; an EXPIRE or ADMIT, than the second. */
#define LQ_COMMAND_BYTES(key_len) (LQ_COMMAND_MAX - LQ_KEY_MAX + (size_t)(key_len))
#define LQ_EXPIRE_BYTES(key_len)  (11 + (size_t)(key_len))

enum lq_segment_kind {
    LQ_SEGMENT_ORIGIN = 1,
    LQ_SEGMENT_LEADER = 2,
};

/* What the header of a segment says. */
struct lq_segment {
    uint8_t kind; /* enum lq_segment_kind */
    struct lq_origin_id origin;
    uint64_t first_seq;
    uint32_t n_commands;
    uint32_t len; /* of the commands, in bytes */
};

/* ---- Writing. A segment is begun, filled, and complete at any time. */

/* A segment that is being filled. */
struct lq_segment_at {
    size_t position; /* where it begins in the buffer */
    size_t name_at;  /* where the latest name in it stands, behind its length; 0: there is none */
};

/* Begins a segment at the end of `out`. */
struct lq_segment_at lq_segment_begin(struct lq_buffer *out, enum lq_segment_kind kind,
                                      struct lq_origin_id origin, uint64_t first_seq);

/* Appends a command to the segment, which must be the last thing in `out`. The command must fit the
 * kind, and its seq the number of commands before it. */
void lq_segment_add(struct lq_buffer *out, struct lq_segment_at *at,
                    const struct lq_command *command);

/* Begins an entry at the end of `out`, which must be empty, in the form of that level. At level 1
 * caps.lease_ms is not written. */
void lq_entry_begin(struct lq_buffer *out, const struct lq_stamp *stamp, uint8_t level);

/* Counts a segment that was appended to the entry, whether begun there or copied. */
void lq_entry_count_segment(struct lq_buffer *out);

/* ---- Reading. All of it is for bytes that nobody has checked. */

/* Goes through the commands of one segment, or of all segments of an entry. */
struct lq_commands {
    struct lq_reader reader;
    struct lq_stamp stamp;     /* entries only */
    uint32_t segments_left;    /* after the present one */
    uint32_t commands_left;    /* of the present one */
    const uint8_t *end;        /* of the present one */
    struct lq_segment segment; /* the present one */
    const uint8_t *name;       /* the latest in the present one */
    uint8_t name_len;
    uint8_t level; /* that what was read so far belongs to */
};

enum lq_commands_next {
    LQ_COMMANDS_ONE, /* a command was read */
    LQ_COMMANDS_END, /* all were read, and nothing is left over */
    LQ_COMMANDS_BAD, /* the bytes are not a valid segment or entry */
};

/* Begins to read an entry; false when its header is not valid. The bytes must stay while commands
 * are read. */
bool lq_entry_open(struct lq_commands *ret_commands, const uint8_t *bytes, size_t len);

/* Begins to read exactly one segment; false when its header is not valid. `ret_commands->segment`
 * tells what it is. */
bool lq_segment_open(struct lq_commands *ret_commands, const uint8_t *bytes, size_t len);

/* Reads the next command; its key lies inside the bytes. */
enum lq_commands_next lq_commands_next(struct lq_commands *commands,
                                       struct lq_command *ret_command);

#endif
