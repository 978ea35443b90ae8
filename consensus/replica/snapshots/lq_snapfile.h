/* The snapshot file format: a log position, the configuration, and the LZ4-compressed table state
 * (lq_snapshot.h). A file is written incrementally as the table is serialized, and read
 * incrementally as a table is built. Numbers are big-endian.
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
#include "lq_cursor.h"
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

/* The largest piece of a file that a reader requests. */
#define LQ_SNAPFILE_PIECE ((size_t)256 * 1024)

/* A file of `len` bytes. It is either in memory at `bytes`, or `read` supplies it in pieces. */
struct lq_snapfile_input {
    const uint8_t *bytes;
    uint64_t len;
    /* Returns the `len` bytes at `offset`, valid until the next call, or NULL on failure. */
    const uint8_t *(*read)(void *context, uint64_t offset, size_t len);
    void *context;
};

struct lq_snapfile_reader {
    struct lq_snapfile_input input;
    enum lq_snapfile_fault fault;
    /* These three are valid unless there is a fault. */
    struct lq_snapfile_head head;
    uint64_t check;     /* the file's checksum */
    uint64_t state_len; /* the size of the decompressed state */
    /* The rest is private. */
    struct LZ4F_dctx_s *decompressor;
    struct lq_reader piece; /* the unused rest of the latest piece of the LZ4 frame */
    uint64_t next_offset, n_made;
    bool has_ended;
};

/* Verifies a file's header and checksum, and sets `fault`. The decompressed size may exceed neither
 * `state_max` nor the length in the file's trailer. No allocation is based on unverified input. */
void lq_snapfile_open(struct lq_snapfile_reader *ret_reader, struct lq_snapfile_input input,
                      uint64_t state_max);

/* Appends up to LQ_SNAPFILE_PIECE more bytes of the table state to `state`. Returns false once the
 * state has ended or there is a fault. */
bool lq_snapfile_next(struct lq_snapfile_reader *reader, struct lq_buffer *state);

/* Verifies the unread rest of the state, releases the reader's memory, and returns `fault`. */
enum lq_snapfile_fault lq_snapfile_close(struct lq_snapfile_reader *reader);

/* Reads a whole file at once. Stores its header in `ret_head`, its checksum in `ret_check`, and the
 * table state in `state`, which must be empty. */
enum lq_snapfile_fault lq_snapfile_read(const uint8_t *bytes, size_t len, uint64_t state_max,
                                        struct lq_snapfile_head *ret_head, struct lq_buffer *state,
                                        uint64_t *ret_check);

#endif
