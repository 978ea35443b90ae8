/* Creates, locks, reads and writes the state file of `loquet fence`. */
#include "lq_fence_file.h"

#include "lq_atomic_file.h"
#include "lq_time.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#define HEAD        "loquet-fence 1 "
#define CHECKED_LEN (sizeof HEAD - 1 + 21)
#define LINE_LEN    (CHECKED_LEN + 17)

#define RETRY_MS 10 /* polling interval, because flock(2) has no timeout */

static void format(uint64_t token, char ret_line[LINE_LEN + 1])
{
    (void)snprintf(ret_line, CHECKED_LEN + 1, HEAD "%020" PRIu64 " ", token);
    (void)snprintf(ret_line + CHECKED_LEN, LINE_LEN - CHECKED_LEN + 1, "%016" PRIx64 "\n",
                   (uint64_t)XXH3_64bits(ret_line, CHECKED_LEN));
}

int lq_fence_read(int fd, uint64_t *ret_token)
{
    char line[LINE_LEN + 2] = "", expected[LINE_LEN + 1];
    ssize_t len = pread(fd, line, LINE_LEN + 1, 0);
    uint64_t token;

    if (len < 0) {
        return errno == ESPIPE ? EBADMSG : errno;
    }
    token = strtoull(line + strlen(HEAD), NULL, 10);
    format(token, expected);
    if (len != LINE_LEN || memcmp(line, expected, LINE_LEN) != 0) {
        return EBADMSG;
    }
    *ret_token = token;
    return 0;
}

int lq_fence_write(int fd, const char *path, uint64_t token)
{
    char line[LINE_LEN + 1];
    ssize_t len;

    format(token, line);
    len = pwrite(fd, line, LINE_LEN, 0);
    if (len != LINE_LEN) {
        return len < 0 ? errno : EIO;
    }
    return fdatasync(fd) == 0 ? lq_atomic_file_sync_name(path) : errno;
}

/* ---- Opening and locking. */

/* Creates the state file with token 0. It is not an error if another process created it first. */
static int create(const char *path)
{
    struct lq_atomic_file temp;
    char line[LINE_LEN + 1];
    mode_t mask = umask(0);
    int error;

    (void)umask(mask);
    error = lq_atomic_file_init(&temp, path);
    if (error != 0) {
        return error;
    }
    /* honor the umask, since several users may share the file */
    (void)fchmod(temp.fd, 0666 & ~mask);
    format(0, line);
    error = lq_atomic_file_add(&temp, line, LINE_LEN);
    error = error == 0 ? lq_atomic_file_create(&temp) : error;
    lq_atomic_file_done(&temp);
    return error == EEXIST ? 0 : error;
}

static int lock(int fd, int how, uint64_t until_ms)
{
    while (flock(fd, until_ms == LQ_NEVER ? how : how | LOCK_NB) != 0) {
        int error = errno;
        bool may_retry = error == EINTR || (error == EWOULDBLOCK && lq_time_now_ms() < until_ms);
        if (!may_retry) {
            return error;
        }
        (void)poll(NULL, 0, RETRY_MS);
    }
    return 0;
}

/* Returns true if the file was removed or replaced while we waited for flock(2). A lock on the old
 * file would exclude no other process. */
static bool was_replaced(int fd, const char *path)
{
    struct stat ours, named;
    return fstat(fd, &ours) != 0 || stat(path, &named) != 0 || ours.st_dev != named.st_dev ||
           ours.st_ino != named.st_ino;
}

int lq_fence_open(const char *path, int how, uint64_t until_ms, int *ret_fd)
{
    int error = 0;

    while (error == 0) {
        int fd;
        error = access(path, F_OK) != 0 && errno == ENOENT ? create(path) : 0;
        if (error != 0) {
            break;
        }
        fd = open(path, (how == LOCK_SH ? O_RDONLY : O_RDWR) | O_NOCTTY | O_NONBLOCK);
        if (fd < 0) {
            return errno;
        }
        error = lock(fd, how, until_ms);
        if (error == 0 && !was_replaced(fd, path)) {
            *ret_fd = fd;
            break;
        }
        (void)close(fd);
    }
    return error;
}
