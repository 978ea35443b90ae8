/* The record is a line with the number of revocations, followed by their sorted ids. */
#include "lq_revocation_record.h"

#include "lq_buffer.h"
#include "lq_option_parse.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define RECORD    "revocations"
#define TEMPORARY "revocations.new"

#define COUNT_FORMAT "%020zu\n"
#define COUNT_BYTES  21

/* Returns the record, which the caller frees. It is empty if it is missing or unreadable. */
static struct lq_buffer read_record(const struct lq_config *config)
{
    char path[LQ_CONFIG_TEXT + sizeof RECORD];
    struct lq_buffer record = {0};
    struct stat status;
    int fd;
    (void)snprintf(path, sizeof path, "%s/" RECORD, config->data_dir);
    fd = config->data_dir[0] == '\0' ? -1
                                     : open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);
    if (fd < 0) {
        return record;
    }
    if (fstat(fd, &status) == 0 && status.st_size >= COUNT_BYTES) {
        size_t len = (size_t)status.st_size;
        if (read(fd, lq_buffer_extend(&record, len), len) != status.st_size ||
            record.bytes[COUNT_BYTES - 1] != '\n') {
            record.len = 0;
        }
    }
    (void)close(fd);
    return record;
}

static size_t count_of(const struct lq_buffer *record)
{
    return record->len == 0 ? 0 : strtoul((const char *)record->bytes, NULL, 10);
}

size_t lq_revocation_record_count(const struct lq_config *config)
{
    struct lq_buffer record = read_record(config);
    size_t n = count_of(&record);
    lq_buffer_done(&record);
    return n;
}

bool lq_revocation_record_restore(const struct lq_config *config, struct lq_trust_store *trust)
{
    struct lq_buffer record = read_record(config);
    bool has_added = record.len > 0 && config->revoked[0] != '\0' &&
                     lq_trust_store_keep_revocations(
                         trust, (const struct lq_cert_id *)(record.bytes + COUNT_BYTES),
                         (record.len - COUNT_BYTES) / sizeof(struct lq_cert_id), count_of(&record));
    lq_buffer_done(&record);
    return has_added;
}

static bool is_recorded(const struct lq_config *config, const struct lq_trust_store *trust)
{
    struct lq_buffer record = read_record(config);
    size_t len = trust->n_revoked * sizeof *trust->revoked;
    bool is_same = record.len == 0
                       ? len == 0
                       : len > 0 && record.len == COUNT_BYTES + len &&
                             memcmp(record.bytes + COUNT_BYTES, trust->revoked, len) == 0;
    lq_buffer_done(&record);
    return is_same;
}

static bool replace(int dir_fd, const struct lq_trust_store *trust)
{
    int fd = openat(dir_fd, TEMPORARY, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC | O_NOFOLLOW, 0600);
    size_t len = trust->n_revoked * sizeof *trust->revoked;
    bool is_written;
    if (fd < 0) {
        return false;
    }
    errno = ENOSPC; /* a short write does not set errno */
    is_written = dprintf(fd, COUNT_FORMAT, trust->n_revocations) == COUNT_BYTES &&
                 write(fd, trust->revoked, len) == (ssize_t)len && fsync(fd) == 0;
    (void)close(fd);
    return is_written && renameat(dir_fd, TEMPORARY, dir_fd, RECORD) == 0;
}

int lq_revocation_record_write(const struct lq_config *config, const struct lq_trust_store *trust)
{
    int dir_fd, error;
    bool is_done;
    if (config->data_dir[0] == '\0' || is_recorded(config, trust)) {
        return 0;
    }
    dir_fd = open(config->data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir_fd < 0) {
        return errno;
    }
    is_done = trust->n_revoked == 0 ? unlinkat(dir_fd, RECORD, 0) == 0 : replace(dir_fd, trust);
    error = is_done && fsync(dir_fd) == 0 ? 0 : errno;
    (void)close(dir_fd);
    return error;
}

bool lq_revocation_record_check(const struct lq_config *config, const struct lq_trust_store *trust,
                                size_t n_before, struct lq_config_error *ret_error)
{
    return !trust->is_revoked_empty || n_before == 0 ||
           lq_config_fail(
               ret_error,
               "--revoked %s: the file is empty; to lift all revocations, write a line "
               "that begins with # and reload. Otherwise restore the file, which had %zu",
               config->revoked, n_before);
}
