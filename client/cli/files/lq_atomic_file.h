/* Atomic file creation. The data is written to a temporary file in the target directory, and the
 * file is then synced and renamed. A handler for SIGTERM, SIGINT, SIGHUP and SIGQUIT removes the
 * temporary file. The handler knows only one path, so a process can have only one such file at a
 * time. Functions return 0 or an errno value. */
#ifndef LQ_ATOMIC_FILE_H
#define LQ_ATOMIC_FILE_H

#include <stddef.h>

/* Prefix of the temporary name, which ends in six random characters. */
#define LQ_ATOMIC_FILE_PREFIX ".loquet-draft-"

struct lq_atomic_file {
    const char *path; /* the final path; owned by the caller */
    int fd;
};

/* Creates an empty temporary file with mode 0600. On success, the caller must call
 * lq_atomic_file_done. */
int lq_atomic_file_init(struct lq_atomic_file *temp, const char *path);

int lq_atomic_file_add(const struct lq_atomic_file *temp, const void *bytes, size_t len);
int lq_atomic_file_clear(const struct lq_atomic_file *temp);

/* Sync the file and move it to its final path. If that path exists, lq_atomic_file_replace overwrites
 * it and lq_atomic_file_create fails with EEXIST. */
int lq_atomic_file_replace(const struct lq_atomic_file *temp);
int lq_atomic_file_create(const struct lq_atomic_file *temp);

/* Closes the file, and removes it unless it was moved to its final path. */
void lq_atomic_file_done(struct lq_atomic_file *temp);

/* Syncs the directory that contains `path`, making its directory entry durable. Succeeds
 * without effect if the file system cannot sync directories. */
int lq_atomic_file_sync_name(const char *path);

#endif
