/* A node stops when it learns that its data directory was rolled back to an old copy. The
 * `old-copy` file records this and prevents the node from starting again. Without the file, a
 * service manager would restart the node, which might then reach only peers that cannot detect the
 * rollback. Only the file's presence matters. Releases 0.1.0 and 0.2.0 ignore it. */
#include "lq_datadir.h"
#include "lq_datadir_impl.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

bool lq_datadir_mark_rolled_back(struct lq_datadir *dir, const char *reason)
{
    char line[LQ_DATADIR_TEXT];
    (void)snprintf(line, sizeof line, "%s\n", reason);
    return lq_datadir_write(dir, LQ_DATADIR_ROLLBACK_MARKER, line);
}

bool lq_datadir_is_rolled_back(struct lq_datadir *dir)
{
    struct stat status;
    if (fstatat(dir->fd, LQ_DATADIR_ROLLBACK_MARKER, &status, AT_SYMLINK_NOFOLLOW) != 0) {
        return false;
    }
    (void)lq_datadir_fail(
        dir,
        "the data directory of this node is an old copy, as an earlier start "
        "recorded in %s/" LQ_DATADIR_ROLLBACK_MARKER
        "; to rejoin, the node must be added under a new id, with an empty data directory",
        dir->path);
    return true;
}
