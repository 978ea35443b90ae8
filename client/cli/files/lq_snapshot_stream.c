/* Copies snapshots between files or pipes and memory. */
#include "lq_snapshot_stream.h"

#include "lq_snapshot_download.h"
#include "lq_snapshot_format.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHUNK_LEN 65536

/* After a failed read or write, waits until `fd` is ready and returns 0 if the call can be
 * repeated. An inherited descriptor may be non-blocking. */
static int await_retry(int fd, short events)
{
    struct pollfd wanted = {.fd = fd, .events = events};
    if (errno != EAGAIN && errno != EINTR) {
        return errno;
    }
    (void)poll(&wanted, 1, -1);
    return 0;
}

static int write_all(int fd, const char *bytes, size_t len)
{
    int error = 0;
    for (size_t at = 0; at < len && error == 0;) {
        ssize_t n = write(fd, bytes + at, len - at);
        if (n > 0) {
            at += (size_t)n;
        } else {
            error = n == 0 ? EIO : await_retry(fd, POLLOUT);
        }
    }
    return error;
}

static int copy(int from, int to)
{
    static char chunk[CHUNK_LEN];
    int error = 0;
    while (error == 0) {
        ssize_t n = read(from, chunk, sizeof chunk);
        if (n == 0) {
            break;
        }
        error = n < 0 ? await_retry(from, POLLIN) : write_all(to, chunk, (size_t)n);
    }
    return error;
}

/* Returns a file without a name, in memory unless a sandbox denies that. Returns -1 on failure. */
static int open_unnamed(void)
{
    int fd = memfd_create("loquet-snapshot", MFD_CLOEXEC);
    char path[] = "/tmp/loquet-snapshot-XXXXXX";

    if (fd < 0 && (errno == ENOSYS || errno == EPERM)) {
        fd = mkostemp(path, O_CLOEXEC);
        if (fd >= 0) {
            (void)unlink(path);
        }
    }
    return fd;
}

int lq_snapshot_stream_buffer(int *ret_fd)
{
    int fd = open_unnamed(), error;
    (void)signal(SIGXFSZ, SIG_IGN); /* the write then fails, which gives a better message */
    if (fd < 0) {
        return errno;
    }
    /* With O_APPEND, writing starts over after the buffer has been truncated. */
    if (fcntl(fd, F_SETFL, O_APPEND) != 0) {
        error = errno;
        (void)close(fd);
        return error;
    }
    *ret_fd = fd;
    return 0;
}

/* Not an lq_buffer, because a file that does not fit in memory must give a message, not an abort. */
struct contents {
    uint8_t *bytes;
    size_t len, cap;
};

static int grow(struct contents *contents)
{
    size_t cap = contents->cap + contents->cap / 4 + CHUNK_LEN;
    uint8_t *bytes;

    if (contents->len > LQ_SNAPSHOT_FILE_MAX) {
        return EFBIG;
    }
    bytes = realloc(contents->bytes, cap);
    if (bytes == NULL) {
        return ENOMEM;
    }
    *contents = (struct contents){bytes, contents->len, cap};
    return 0;
}

/* Reads instead of mapping, because a read error in a mapping raises SIGBUS. */
int lq_snapshot_stream_verify(int fd, struct lq_backup *ret_backup, const char **ret_problem)
{
    struct contents file = {0};
    int error = grow(&file);

    while (error == 0 && !lq_snapfile_is_foreign(file.bytes, file.len)) {
        ssize_t n = read(fd, file.bytes + file.len, file.cap - file.len);
        if (n == 0) {
            break;
        }
        if (n < 0) {
            error = await_retry(fd, POLLIN);
        } else {
            file.len += (size_t)n;
            error = file.len == file.cap ? grow(&file) : 0;
        }
    }
    if (error == 0) {
        *ret_problem = lq_backup_read(file.bytes, file.len, ret_backup);
    }
    free(file.bytes);
    return error;
}

int lq_snapshot_stream_write(int buffer, int to)
{
    struct stat info;
    int error = lseek(buffer, 0, SEEK_SET) == 0 ? copy(buffer, to) : errno;
    if (error == 0 && fstat(to, &info) == 0 && S_ISREG(info.st_mode) && fsync(to) != 0) {
        return errno;
    }
    return error;
}
