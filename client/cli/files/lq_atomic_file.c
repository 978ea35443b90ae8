/* Creates a file atomically, by writing a temporary file and renaming it. */
#include "lq_atomic_file.h"

#include "lq_check.h"
#include "lq_exit.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const int signals[] = {SIGTERM, SIGINT, SIGHUP, SIGQUIT, SIGXFSZ};

#define N_SIGNALS (sizeof signals / sizeof *signals)

static char temp_path[PATH_MAX];
static struct sigaction before[N_SIGNALS];

static void on_signal(int number)
{
    /* Ignore SIGXFSZ: the write then fails, which gives a better error message. */
    if (number != SIGXFSZ) {
        (void)unlink(temp_path);
        _exit(LQ_EXIT_SIGNAL + number);
    }
}

static void catch_signals(void)
{
    for (size_t i = 0; i < N_SIGNALS; i++) {
        LQ_CHECK(sigaction(signals[i], NULL, &before[i]) == 0);
        LQ_CHECK(before[i].sa_handler == SIG_IGN || signal(signals[i], on_signal) != SIG_ERR);
    }
}

static void restore_signals(void)
{
    for (size_t i = 0; i < N_SIGNALS; i++) {
        LQ_CHECK(sigaction(signals[i], &before[i], NULL) == 0);
    }
}

int lq_atomic_file_init(struct lq_atomic_file *temp, const char *path)
{
    const char *slash = strrchr(path, '/');
    int folder_len = slash == NULL ? 0 : (int)(slash + 1 - path), error = 0;

    if (snprintf(temp_path, PATH_MAX, "%.*s" LQ_ATOMIC_FILE_PREFIX "XXXXXX", folder_len, path) >=
        PATH_MAX) {
        return ENAMETOOLONG;
    }
    catch_signals();
    *temp = (struct lq_atomic_file){.path = path, .fd = mkostemp(temp_path, O_CLOEXEC | O_APPEND)};
    if (temp->fd < 0) {
        error = errno;
        restore_signals();
    }
    return error;
}

int lq_atomic_file_add(const struct lq_atomic_file *temp, const void *bytes, size_t len)
{
    for (size_t at = 0; at < len;) {
        ssize_t n = write(temp->fd, (const char *)bytes + at, len - at);
        if (n <= 0) {
            return n < 0 ? errno : EIO;
        }
        at += (size_t)n;
    }
    return 0;
}

int lq_atomic_file_clear(const struct lq_atomic_file *temp)
{
    return ftruncate(temp->fd, 0) == 0 ? 0 : errno;
}

int lq_atomic_file_sync_name(const char *path)
{
    char real[PATH_MAX];
    int fd, error;

    if (realpath(path, real) == NULL) {
        return errno;
    }
    fd = open(dirname(real), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) {
        return errno;
    }
    /* EINVAL: directory sync is unsupported */
    error = fsync(fd) == 0 || errno == EINVAL ? 0 : errno;
    (void)close(fd);
    return error;
}

int lq_atomic_file_replace(const struct lq_atomic_file *temp)
{
    if (fsync(temp->fd) != 0 || rename(temp_path, temp->path) != 0) {
        return errno;
    }
    return lq_atomic_file_sync_name(temp->path);
}

/* Tries renameat2(2) first and falls back to link(2). Both are needed, because some file systems
 * lack RENAME_NOREPLACE and others lack hard links. */
int lq_atomic_file_create(const struct lq_atomic_file *temp)
{
    if (fsync(temp->fd) != 0 ||
        (renameat2(AT_FDCWD, temp_path, AT_FDCWD, temp->path, RENAME_NOREPLACE) != 0 &&
         (errno == EEXIST || link(temp_path, temp->path) != 0))) {
        return errno;
    }
    return lq_atomic_file_sync_name(temp->path);
}

void lq_atomic_file_done(struct lq_atomic_file *temp)
{
    (void)close(temp->fd);
    temp->fd = -1;
    (void)unlink(temp_path);
    restore_signals();
}
