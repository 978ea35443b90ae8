#include "lq_revocation_record.h"

#include "lq_option_parse.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define RECORD    "revocations"
#define TEMPORARY "revocations.new"

size_t lq_revocation_record_read(const struct lq_config *config)
{
    char path[LQ_CONFIG_TEXT + sizeof RECORD], text[24] = "";
    ssize_t len;
    int fd;
    (void)snprintf(path, sizeof path, "%s/" RECORD, config->data_dir);
    fd = config->data_dir[0] == '\0' ? -1
                                     : open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0) {
        return 0;
    }
    len = read(fd, text, sizeof text - 1);
    (void)close(fd);
    return len > 0 ? strtoul(text, NULL, 10) : 0;
}

static bool replace(int dir_fd, size_t n)
{
    int fd = openat(dir_fd, TEMPORARY, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    bool is_written = fd >= 0 && dprintf(fd, "%zu\n", n) > 0 && fsync(fd) == 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    return is_written && renameat(dir_fd, TEMPORARY, dir_fd, RECORD) == 0;
}

int lq_revocation_record_write(const struct lq_config *config, size_t n)
{
    int dir_fd, error;
    if (config->data_dir[0] == '\0' || lq_revocation_record_read(config) == n) {
        return 0;
    }
    dir_fd = open(config->data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir_fd < 0) {
        return errno;
    }
    error = (n == 0 ? unlinkat(dir_fd, RECORD, 0) == 0 : replace(dir_fd, n)) && fsync(dir_fd) == 0
                ? 0
                : errno;
    (void)close(dir_fd);
    return error;
}

bool lq_revocation_record_check(const struct lq_config *config, const struct lq_trust_store *trust,
                                size_t n_before, struct lq_config_error *ret_error)
{
    return !trust->is_revoked_empty || n_before == 0 ||
           lq_config_fail(ret_error,
                          "--revoked %s: the file is empty; to lift all revocations, write a line "
                          "that begins with #. Otherwise restore the file, which had %zu",
                          config->revoked, n_before);
}
