/* Snapshots on pipes. A stream is buffered in an anonymous file in memory, so that it can be
 * verified as a whole and no writable directory is needed. Functions return 0 or an errno value. */
#ifndef LQ_SNAPSHOT_STREAM_H
#define LQ_SNAPSHOT_STREAM_H

/* Creates an empty buffer. The caller closes `*ret_fd`. */
int lq_snapshot_stream_buffer(int *ret_fd);

/* Reads `from` to its end into a new buffer. The caller closes `*ret_fd`. */
int lq_snapshot_stream_read(int from, int *ret_fd);

/* Writes the whole `buffer` to `to`, and syncs `to` if it is a regular file. */
int lq_snapshot_stream_write(int buffer, int to);

#endif
