/* Maintains a directory of the newest snapshots. Functions return 0 or an errno value. */
#ifndef LQ_SNAPSHOT_RETENTION_H
#define LQ_SNAPSHOT_RETENTION_H

#include "lq_backup_verify.h"

#include <limits.h>

/* Creates `folder` if it is missing, and writes a timestamped path inside it to `ret_path`. */
int lq_retention_name(const char *folder, char ret_path[PATH_MAX]);

/* These two guard existing backups against `fresh`, a snapshot that may be of the wrong cluster.
 *
 * A file may be replaced unless it is unreadable, or a snapshot of another cluster. A folder with
 * timestamped snapshots needs one of the same cluster, or of one that it may be restored from. */
bool lq_retention_may_replace(const char *path, const struct lq_backup *fresh);
bool lq_retention_may_add(const char *folder, const struct lq_backup *fresh);

struct lq_retention_pruned {
    size_t n_removed;
    size_t n_foreign; /* snapshots of other cluster instances, which were kept */
};

/* Removes the oldest timestamped snapshots until `keep` remain. The file `saved` is never removed,
 * even if other files have later timestamps.
 *
 * Snapshots whose cluster instance id differs from that of `saved` are neither counted nor removed.
 * A cluster that is created after a disaster has a new id, so its backups cannot evict the ones
 * needed for recovery.
 *
 * Abandoned temporary files are also removed, but are not counted. */
int lq_retention_prune(const char *folder, const char *saved, uint32_t keep,
                       struct lq_retention_pruned *ret_pruned);

#endif
