#include "lq_pool_file.h"

#include "lq_libc.h"
#include "lq_mem.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* Twice what the largest pool takes. Memory that a smaller file does not fill is never touched. */
#define FILE_MAX_BYTES ((size_t)32 << 20)

static const char *read_all(int fd, struct lq_pool_option *ret_pool)
{
    uint8_t *bytes = lq_malloc(FILE_MAX_BYTES + 1);
    const char *problem;
    size_t len = 0;
    ssize_t n;

    do {
        n = read(fd, bytes + len, FILE_MAX_BYTES + 1 - len);
        len += n > 0 ? (size_t)n : 0;
    } while (len <= FILE_MAX_BYTES && (n > 0 || (n < 0 && errno == EINTR)));
    problem = n < 0                  ? lq_libc_error_text(errno)
              : len > FILE_MAX_BYTES ? "the file is larger than 32 MiB"
                                     : lq_pool_option_parse_file(bytes, len, ret_pool);
    lq_free(bytes);
    return problem;
}

const char *lq_pool_file_read(const char *path, struct lq_pool_option *ret_pool)
{
    const char *problem;
    int fd;

    if (strcmp(path, "-") == 0) {
        return read_all(STDIN_FILENO, ret_pool);
    }
    fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return lq_libc_error_text(errno);
    }
    problem = read_all(fd, ret_pool);
    (void)close(fd);
    return problem;
}
