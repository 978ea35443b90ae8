/* Snapshots in files and on pipes. A download to a pipe is buffered in an anonymous file in memory,
 * so that it can be verified as a whole and no writable directory is needed. Functions return 0 or
 * an errno value. */
#ifndef LQ_SNAPSHOT_STREAM_H
#define LQ_SNAPSHOT_STREAM_H

#include "lq_backup_verify.h"

/* Creates an empty buffer. The caller closes `*ret_fd`. */
int lq_snapshot_stream_buffer(int *ret_fd);

/* Reads the rest of `fd` into memory, and stores the verdict of lq_backup_read in `*ret_problem`.
 * Stops early in a file of another kind. */
int lq_snapshot_stream_verify(int fd, struct lq_backup *ret_backup, const char **ret_problem);

/* Writes the whole `buffer` to `to`, and syncs `to` if it is a regular file. */
int lq_snapshot_stream_write(int buffer, int to);

#endif
