/* Writes the data directory of a recovered cluster. If the target does not exist, the files are
 * written to a sibling directory PATH.XXXXXX, which is renamed once everything is durable. An
 * existing target may be a mount point, so it is filled in place. In both cases the identity is
 * written last, because no node starts on a directory that has data but no identity. */
#include "lq_datadir.h"
#include "lq_datadir_impl.h"
#include "lq_file.h"
#include "lq_offline_commands_impl.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool write_file(struct lq_datadir *dir, const char *name, const struct lq_buffer *bytes)
{
    int fd = -1;
    int error = lq_file_open(dir->fd, name, O_WRONLY | O_CREAT | O_TRUNC, &fd);
    if (error == 0) {
        error = lq_file_write(fd, bytes->bytes, bytes->len, 0);
    }
    if (error == 0) {
        error = lq_file_sync(fd);
    }
    lq_file_close(&fd);
    return error == 0 || lq_datadir_fail_file(dir, name, "write", error);
}

bool lq_offline_fill(struct lq_datadir *dir, const struct lq_disaster_recovery_options *options,
                     const struct lq_disaster_recovery *recovered)
{
    char snapshot[LQ_DATADIR_NAME], segment[LQ_DATADIR_NAME];
    int error;
    lq_datadir_snapshot_name(recovered->index, recovered->term, snapshot);
    lq_datadir_segment_name(1, segment);
    if (!lq_datadir_write_creation(dir, &(struct lq_datadir_creation){0}) ||
        !lq_datadir_write_rejoin(dir, &(struct lq_datadir_rejoin){0}) ||
        !write_file(dir, snapshot, &recovered->snapshot) ||
        !write_file(dir, segment, &recovered->segment)) {
        return false;
    }
    error = lq_file_sync(dir->fd);
    return error == 0 ? lq_datadir_write_identity(dir, options->cluster, options->node)
                      : lq_datadir_fail_file(dir, "", "sync", error);
}

static bool refuse_occupied(struct lq_datadir *dir, const char *to)
{
    return lq_datadir_fail(dir,
                           "%s: already exists and is not an empty directory; use a path that does "
                           "not exist, or an empty directory",
                           to);
}

/* Renames the directory to `to` and syncs its parent. */
static bool rename_into_place(struct lq_datadir *dir, const char *to)
{
    int fd = -1;
    int error = rename(dir->path, to) == 0 ? 0 : errno;
    if (error == ENOTEMPTY || error == EEXIST || error == ENOTDIR) {
        return refuse_occupied(dir, to);
    }
    if (error == 0) {
        /* `to` fits in dir->path, because it is shorter than the temporary path stored there. */
        (void)snprintf(dir->path, sizeof dir->path, "%s", to);
        error = lq_file_open(dir->fd, "..", O_RDONLY | O_DIRECTORY, &fd);
    }
    if (error == 0) {
        error = lq_file_sync(fd);
        lq_file_close(&fd);
    }
    return error == 0 ||
           lq_datadir_fail(dir, "%s: cannot rename the new directory to this path: %s", to,
                           strerror(error));
}

static bool is_written_here(const struct lq_datadir_file *file)
{
    return file->kind == LQ_DATADIR_IS_SEGMENT || file->kind == LQ_DATADIR_IS_SNAPSHOT ||
           file->kind == LQ_DATADIR_IS_UNFINISHED || strcmp(file->name, LQ_DATADIR_IDENTITY) == 0 ||
           strcmp(file->name, LQ_DATADIR_LOCK) == 0;
}

static void remove_all(struct lq_datadir *dir)
{
    struct lq_datadir_files files;
    char text[LQ_DATADIR_TEXT]; /* preserves the original error message */
    memcpy(text, dir->text, sizeof text);
    if (lq_datadir_list(dir, &files)) {
        for (size_t i = 0; i < files.n; i++) {
            if (is_written_here(&files.items[i])) {
                (void)lq_file_remove(dir->fd, files.items[i].name);
            }
        }
    }
    lq_datadir_files_done(&files);
    memcpy(dir->text, text, sizeof text);
}

/* Builds a mkdtemp template from `to`, without trailing slashes. Returns false if the template does
 * not fit in `room` bytes. */
static bool sibling_template(const char *to, size_t room, char *ret_path)
{
    size_t len = strlen(to);
    while (len > 1 && to[len - 1] == '/') {
        len--;
    }
    if (len == 0 || len + sizeof ".XXXXXX" > room) {
        return false;
    }
    memcpy(ret_path, to, len);
    memcpy(ret_path + len, ".XXXXXX", sizeof ".XXXXXX");
    return true;
}

static bool write_via_sibling(const char *to, const struct lq_disaster_recovery_options *options,
                              const struct lq_disaster_recovery *recovered, FILE *out)
{
    struct lq_datadir dir;
    char path[sizeof dir.path];
    bool is_done;
    if (!sibling_template(to, sizeof path, path)) {
        (void)fprintf(out, "the path of the new directory must be 1 to %zu bytes long\n",
                      sizeof path - sizeof ".XXXXXX");
        return false;
    }
    if (mkdtemp(path) == NULL) {
        (void)fprintf(out, "%s: cannot create a temporary directory next to this path: %s\n", to,
                      strerror(errno));
        return false;
    }
    is_done = lq_datadir_open(&dir, path);
    if (is_done) {
        is_done = lq_offline_fill(&dir, options, recovered) && rename_into_place(&dir, to);
        if (!is_done) {
            remove_all(&dir);
            (void)rmdir(dir.path);
        }
        lq_datadir_close(&dir);
    } else {
        (void)rmdir(path);
    }
    if (!is_done) {
        (void)fprintf(out, "%s\n", dir.text);
    }
    return is_done;
}

static bool write_in_place(const char *to, const struct lq_disaster_recovery_options *options,
                           const struct lq_disaster_recovery *recovered, FILE *out)
{
    struct lq_datadir dir;
    bool is_done = lq_datadir_open(&dir, to);
    if (is_done) {
        is_done = dir.has_identity ? refuse_occupied(&dir, to)
                                   : lq_offline_fill(&dir, options, recovered);
        if (!is_done && !dir.has_identity) {
            remove_all(&dir);
        }
        lq_datadir_close(&dir);
    }
    if (!is_done) {
        (void)fprintf(out, "%s\n", dir.text);
    }
    return is_done;
}

bool lq_offline_write(const char *to, const struct lq_disaster_recovery_options *options,
                      const struct lq_disaster_recovery *recovered, FILE *out)
{
    struct lq_datadir dir;
    bool is_open, is_empty;
    if (access(to, F_OK) != 0) {
        return write_via_sibling(to, options, recovered, out);
    }
    /* The lock file of a node that was waiting for `loquet cluster init` does not count as data. */
    is_open = lq_datadir_open_read_only(&dir, to);
    is_empty = is_open && !dir.has_identity;
    lq_datadir_close(&dir);
    if (is_empty) {
        return write_in_place(to, options, recovered, out);
    }
    if (!is_open) {
        (void)fprintf(out, "%s\n", dir.text);
    }
    (void)refuse_occupied(&dir, to);
    (void)fprintf(out, "%s\n", dir.text);
    return false;
}
