/* Names and prunes the snapshot files in a backup directory. */
#include "lq_snapshot_retention.h"

#include "lq_atomic_file.h"
#include "lq_check.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define TWO          "[0-9][0-9]"
#define SAVED        "loquet-" TWO TWO TWO TWO "T" TWO TWO TWO "." TWO "[0-9]Z.snapshot"
#define TEMP_PATTERN LQ_ATOMIC_FILE_PREFIX "??????"

/* A temporary file counts as abandoned after this many seconds without a change. This is longer
 * than the maximum value of --wait. */
#define ABANDONED_S ((time_t)25 * 3600)

int lq_retention_name(const char *folder, char ret_path[PATH_MAX])
{
    int error = mkdir(folder, 0700) == 0 ? lq_atomic_file_sync_name(folder) : errno;
    struct timespec now;
    struct tm utc;
    char stamp[32];

    if (error != 0 && error != EEXIST) {
        return error;
    }
    LQ_CHECK(clock_gettime(CLOCK_REALTIME, &now) == 0 && gmtime_r(&now.tv_sec, &utc) != NULL);
    LQ_CHECK(strftime(stamp, sizeof stamp, "%Y%m%dT%H%M%S", &utc) > 0);
    return snprintf(ret_path, PATH_MAX, "%s%sloquet-%s.%03ldZ.snapshot", folder,
                    folder[strlen(folder) - 1] == '/' ? "" : "/", stamp,
                    now.tv_nsec / 1000000) < PATH_MAX
               ? 0
               : ENAMETOOLONG;
}

struct pruning {
    int fd;                 /* the directory */
    const char *saved;      /* file name of the new snapshot */
    uint32_t room;          /* how many more old snapshots to keep */
    struct lq_backup fresh; /* its header; each creation or restore gets a new instance ID */
    struct lq_retention_pruned counts;
    int error; /* the last errno value, or 0 */
};

/* Reads the header of a snapshot. The instance ID is "" if the file has none. Returns 0, EIO if
 * reading fails, or the errno value of opening. */
static int read_header(int folder_fd, const char *name, struct lq_backup *ret_backup)
{
    int fd = openat(folder_fd, name, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    static uint8_t bytes[LQ_BACKUP_HEADER_MAX];
    size_t len = 0;
    ssize_t n;

    ret_backup->instance_id[0] = '\0';
    if (fd < 0) {
        return errno;
    }
    while ((n = pread(fd, bytes + len, sizeof bytes - len, (off_t)len)) > 0) {
        len += (size_t)n;
    }
    (void)close(fd);
    if (n < 0) {
        return EIO;
    }
    (void)lq_backup_read_header(bytes, len, ret_backup);
    return 0;
}

bool lq_retention_may_replace(const char *path, const struct lq_backup *fresh)
{
    struct lq_backup old;
    int error = read_header(AT_FDCWD, path, &old);

    return error != 0 ? error == ENOENT
                      : old.instance_id[0] == '\0' ||
                            lq_backup_relate(&old, fresh) == LQ_BACKUP_SAME_CLUSTER;
}

bool lq_retention_may_add(const char *folder, const struct lq_backup *fresh)
{
    int fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct dirent **entries = NULL;
    bool has_any = false, has_related = false;

    if (fd < 0) {
        return true; /* saving reports the error */
    }
    for (int n = scandirat(fd, ".", &entries, NULL, alphasort); n-- > 0;) {
        struct lq_backup old;
        if (!has_related && fnmatch(SAVED, entries[n]->d_name, 0) == 0 &&
            read_header(fd, entries[n]->d_name, &old) == 0 && old.instance_id[0] != '\0') {
            has_any = true;
            has_related = lq_backup_relate(&old, fresh) != LQ_BACKUP_UNRELATED;
        }
        free(entries[n]);
    }
    free(entries);
    (void)close(fd);
    return has_related || !has_any;
}

/* Returns true if the file has a cluster instance id that differs from that of the new snapshot, or
 * if the file is unreadable. */
static bool is_foreign(const struct pruning *pruning, const char *name)
{
    struct lq_backup old;
    return read_header(pruning->fd, name, &old) != 0 ||
           (old.instance_id[0] != '\0' && strcmp(old.instance_id, pruning->fresh.instance_id) != 0);
}

static void prune_entry(struct pruning *pruning, const char *name)
{
    bool is_temp = fnmatch(TEMP_PATTERN, name, 0) == 0;
    struct stat info;
    bool is_candidate =
        (is_temp || fnmatch(SAVED, name, 0) == 0) && strcmp(name, pruning->saved) != 0 &&
        fstatat(pruning->fd, name, &info, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(info.st_mode) &&
        (!is_temp || info.st_mtime <= time(NULL) - ABANDONED_S);

    if (!is_candidate) {
        return;
    }
    if (!is_temp && is_foreign(pruning, name)) {
        pruning->counts.n_foreign++;
    } else if (!is_temp && pruning->room > 0) {
        pruning->room--;
    } else if (unlinkat(pruning->fd, name, 0) == 0) {
        pruning->counts.n_removed += !is_temp;
    } else if (errno != ENOENT) {
        pruning->error = errno;
    }
}

int lq_retention_prune(const char *folder, const char *saved, uint32_t keep,
                       struct lq_retention_pruned *ret_pruned)
{
    struct pruning pruning = {.fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC),
                              .saved = basename(saved),
                              .room = keep - 1};
    struct dirent **entries = NULL;
    int n = 0, error;

    if (pruning.fd < 0) {
        return errno;
    }
    /* The lock keeps two concurrent saves from removing each other's files. */
    (void)flock(pruning.fd, LOCK_EX);
    error = read_header(pruning.fd, pruning.saved, &pruning.fresh);
    if (error == EIO) {
        pruning.error = error;
    } else if (error == 0) {
        n = scandirat(pruning.fd, ".", &entries, NULL, alphasort);
        pruning.error = n < 0 ? errno : 0;
    }
    while (n-- > 0) { /* newest first */
        prune_entry(&pruning, entries[n]->d_name);
        free(entries[n]);
    }
    free(entries);
    (void)close(pruning.fd);
    *ret_pruned = pruning.counts;
    return pruning.error;
}
