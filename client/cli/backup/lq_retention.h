/* Snapshot files on a disk, and a folder that keeps the latest few. Functions return 0 or the errno
 * value. */
#ifndef LQ_RETENTION_H
#define LQ_RETENTION_H

#include "lq_backup_verify.h"

#include <limits.h>

/* Checks an open, regular file: `ret_fault` is what lq_backup_read returns. */
int lq_retention_check(int fd, struct lq_backup *ret_backup, const char **ret_problem);

/* Makes the folder if it is missing, and names a file in it by the present time. */
int lq_retention_name(const char *folder, char ret_path[PATH_MAX]);

struct lq_retention_pruned {
    size_t n_removed;
    size_t n_foreign; /* snapshots of other cluster instances, which stay */
};

/* Removes the oldest files with such names until `keep` are left; never the one at `saved`, whatever
 * the clock said of the others. Only snapshots of the same instance count: those of a cluster that was
 * created after a disaster must not push out the ones that could restore it. Also removes drafts that
 * were left behind long ago, which are not counted. */
int lq_retention_prune(const char *folder, const char *saved, uint32_t keep,
                       struct lq_retention_pruned *ret_pruned);

#endif
