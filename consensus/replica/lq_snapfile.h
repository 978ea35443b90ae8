/* The snapshot file format: a log position, the configuration, and the LZ4-compressed table state
 * (lq_snapshot.h). A file is written incrementally as the table is serialized, and is read as a
 * whole. Numbers are big-endian.
 *
 *   header    magic "LQSN" | version u8 = 1 | reserved u8[3] = 0 | cluster u64 | index u64
 *             | term u64 | members_index u64 | members: len u32, bytes (lq_members.h)
 *             | checksum u64 of the preceding header bytes
 *   state     one LZ4 frame, with a content checksum
 *   trailer   uncompressed length u64 of the state | checksum u64 of all preceding bytes
 *
 * Checksums are 64-bit XXH3. */
#ifndef LQ_SNAPFILE_H
#define LQ_SNAPFILE_H

#include "lq_buffer.h"
#include "lq_members.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* A lower bound on the file size. Anything shorter cannot hold a header and a trailer. */
#define LQ_SNAPFILE_MIN 64

struct lq_snapfile_head {
    uint64_t cluster;
    uint64_t index, term;   /* the last entry that the snapshot includes */
    uint64_t members_index; /* index of the configuration entry for `members` */
    struct lq_members members;
};

/* ---- Writing. */

struct lq_snapfile_writer;

/* Starts a file and appends its header to `out`. Never returns NULL. */
struct lq_snapfile_writer *lq_snapfile_begin(const struct lq_snapfile_head *head,
                                             struct lq_buffer *out);

/* Compresses a piece of the state, and appends any finished output to `out`. */
void lq_snapfile_add(struct lq_snapfile_writer *writer, const uint8_t *state, size_t len,
                     struct lq_buffer *out);

/* Appends the rest of the file to `out`, and stores the file size in `ret_total`. The file ends
 * with an 8-byte checksum that identifies the whole file. Stores that checksum in `ret_check`. */
void lq_snapfile_end(struct lq_snapfile_writer *writer, struct lq_buffer *out, uint64_t *ret_total,
                     uint64_t *ret_check);

/* Frees the writer, finished or not; accepts NULL. */
void lq_snapfile_free(struct lq_snapfile_writer *writer);

/* ---- Reading. The input is untrusted. */

enum lq_snapfile_fault {
    LQ_SNAPFILE_OK = 0,
    LQ_SNAPFILE_SHORT = 1,
    LQ_SNAPFILE_MAGIC = 2,
    LQ_SNAPFILE_VERSION = 3,
    LQ_SNAPFILE_HEADER = 4,
    LQ_SNAPFILE_CHECKSUM = 5,
    LQ_SNAPFILE_STATE = 6,
};

/* Returns an error message for the operator. */
const char *lq_snapfile_fault_text(enum lq_snapfile_fault fault);

/* Reads a whole file. Stores its header in `ret_head` and its checksum in `ret_check`. Decompresses
 * the table state into `state`, which must be empty. The decompressed size may exceed neither
 * `state_max` nor the length in the file's trailer. No allocation is based on unverified input. */
enum lq_snapfile_fault lq_snapfile_read(const uint8_t *bytes, size_t len, uint64_t state_max,
                                        struct lq_snapfile_head *ret_head, struct lq_buffer *state,
                                        uint64_t *ret_check);

#endif
