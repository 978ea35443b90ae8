/* Reads a finished snapshot file from the event loop of a running node. The snapshot stays readable
 * even if the node removes the file. Functions return 0 or an errno. */
#ifndef LQ_SNAPSHOT_READER_H
#define LQ_SNAPSHOT_READER_H

#include "lq_datadir.h"

struct lq_snapshot_reader {
    int fd;
    uint64_t index, len;
};

int lq_snapshot_reader_open(struct lq_snapshot_reader *ret_reader, const struct lq_datadir *dir,
                            uint64_t index, uint64_t term);

/* Reads 1 to `cap` bytes at an `offset` inside the file. Returns EAGAIN while the data is being
 * fetched from disk. Blocks only if the file system does not support non-blocking reads. */
int lq_snapshot_reader_read(const struct lq_snapshot_reader *reader, uint64_t offset,
                            void *ret_bytes, size_t cap, size_t *ret_len);

void lq_snapshot_reader_close(struct lq_snapshot_reader *reader);

#endif
