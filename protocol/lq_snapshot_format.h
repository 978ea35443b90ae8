/* The parts of the snapshot file format that both the server and the command line decode. The
 * server's lq_snapfile.h (file), lq_members.h (member list) and lq_snapshot.h (table state) show
 * the complete layouts.
 *
 * These functions only split bytes into fields. The caller checks `reader->failed`, the checksums
 * and the values. */
#ifndef LQ_SNAPSHOT_FORMAT_H
#define LQ_SNAPSHOT_FORMAT_H

#include "lq_cursor.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

/* ---- File header and trailer. */

#define LQ_SNAPFILE_MAGIC_BYTES    "LQSN"
#define LQ_SNAPFILE_MAGIC_LEN      4U
#define LQ_SNAPFILE_FORMAT_VERSION 1
#define LQ_SNAPFILE_RESERVED_LEN   3U
#define LQ_SNAPFILE_HEADER_LEN     44U /* without the member list and the checksum */
#define LQ_SNAPFILE_CHECKSUM_LEN   8U
#define LQ_SNAPFILE_TRAILER_LEN    16U

/* A snapshot file header as read, not yet validated. Its pointers point into the input, and are
 * NULL if the input is too short. */
struct lq_snapfile_raw_header {
    const uint8_t *magic;
    uint8_t version;
    const uint8_t *reserved;
    uint64_t cluster, index, term, members_index;
    uint32_t members_len;
    const uint8_t *members;
    uint64_t checksum; /* covers the first LQ_SNAPFILE_HEADER_LEN + `members_len` bytes */
};

struct lq_snapfile_trailer {
    uint64_t state_len; /* size of the table state after decompression */
    uint64_t checksum;  /* covers every byte of the file before this field */
};

/* Returns true if these first bytes show that a file is no snapshot. A reader should then stop,
 * because the file may be a whole disk image. */
static inline bool lq_snapfile_is_foreign(const void *start, size_t len)
{
    return len >= LQ_SNAPFILE_MAGIC_LEN &&
           memcmp(start, LQ_SNAPFILE_MAGIC_BYTES, LQ_SNAPFILE_MAGIC_LEN) != 0;
}

static inline struct lq_snapfile_raw_header lq_snapfile_decode_header(struct lq_reader *reader)
{
    struct lq_snapfile_raw_header header;
    header.magic = lq_read_bytes(reader, LQ_SNAPFILE_MAGIC_LEN);
    header.version = lq_read_u8(reader);
    header.reserved = lq_read_bytes(reader, LQ_SNAPFILE_RESERVED_LEN);
    header.cluster = lq_read_u64(reader);
    header.index = lq_read_u64(reader);
    header.term = lq_read_u64(reader);
    header.members_index = lq_read_u64(reader);
    header.members_len = lq_read_u32(reader);
    header.members = lq_read_bytes(reader, header.members_len);
    header.checksum = lq_read_u64(reader);
    return header;
}

/* Decodes the trailer of a whole file. `len` must be at least LQ_SNAPFILE_TRAILER_LEN. */
static inline struct lq_snapfile_trailer lq_snapfile_decode_trailer(const uint8_t *file, size_t len)
{
    struct lq_reader reader =
        lq_reader_of(file + len - LQ_SNAPFILE_TRAILER_LEN, LQ_SNAPFILE_TRAILER_LEN);
    struct lq_snapfile_trailer trailer;
    trailer.state_len = lq_read_u64(&reader);
    trailer.checksum = lq_read_u64(&reader);
    return trailer;
}

/* ---- Member list. */

#define LQ_MEMBERS_FORMAT 1

/* ---- Header of the table state. */

#define LQ_SNAPSHOT_VERSION_MAX  2
#define LQ_SNAPSHOT_RESERVED_LEN 6U
#define LQ_SNAPSHOT_HEADER_LEN   36 /* size in bytes */

/* From LQ_LEVEL_INSTANCE on, the header is followed by a record that identifies the cluster
 * instance. Creating or restoring a cluster starts a new instance. */
struct lq_snapshot_header {
    uint8_t version;
    uint8_t level;           /* feature level; format version 1 stores 0, which means level 1 */
    const uint8_t *reserved; /* points into the bytes being read */
    uint64_t time_ms, last_token;
    uint32_t n_origins;
    uint64_t n_locks;
};

static inline struct lq_snapshot_header lq_snapshot_decode_header(struct lq_reader *reader)
{
    struct lq_snapshot_header header;
    header.version = lq_read_u8(reader);
    header.level = lq_read_u8(reader);
    header.reserved = lq_read_bytes(reader, LQ_SNAPSHOT_RESERVED_LEN);
    header.time_ms = lq_read_u64(reader);
    header.last_token = lq_read_u64(reader);
    header.n_origins = lq_read_u32(reader);
    header.n_locks = lq_read_u64(reader);
    return header;
}

#endif
