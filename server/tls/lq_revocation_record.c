/* The record is a line with the number of revocations, followed by their sorted ids. */
#include "lq_revocation_record.h"

#include "lq_file.h"
#include "lq_option_parse.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#define RECORD    "revocations"
#define TEMPORARY "revocations.new"

#define COUNT_FORMAT "%020zu\n"
#define COUNT_BYTES  21

/* Returns the record, which the caller frees. It is empty if it is missing or unreadable. */
static struct lq_buffer read_record(const struct lq_config *config)
{
    char path[LQ_CONFIG_TEXT + sizeof RECORD];
    struct lq_buffer record = {0};
    int fd = -1;
    (void)snprintf(path, sizeof path, "%s/" RECORD, config->data_dir);
    if (config->data_dir[0] == '\0' || lq_file_open(AT_FDCWD, path, O_RDONLY, &fd) != 0 ||
        lq_file_read_all(fd, SIZE_MAX, &record) != 0 || record.len < COUNT_BYTES ||
        record.bytes[COUNT_BYTES - 1] != '\n' || record.bytes[0] != '0') {
        record.len = 0;
    }
    lq_file_close(&fd);
    return record;
}

static size_t count_of(const struct lq_buffer *record)
{
    return record->len == 0 ? 0 : strtoul((const char *)record->bytes, NULL, 10);
}

bool lq_revocation_record_exists(const struct lq_config *config)
{
    struct lq_buffer record = read_record(config);
    bool exists = record.len > 0;
    lq_buffer_done(&record);
    return exists;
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

bool lq_revocation_record_is_enforced(const struct lq_config *config,
                                      const struct lq_trust_store *trust)
{
    struct lq_buffer record = read_record(config);
    bool is_enforced =
        record.len == 0 ||
        lq_trust_store_revokes_all(trust, (const struct lq_cert_id *)(record.bytes + COUNT_BYTES),
                                   (record.len - COUNT_BYTES) / sizeof(struct lq_cert_id));
    lq_buffer_done(&record);
    return is_enforced;
}

static bool is_recorded(const struct lq_config *config, const struct lq_trust_store *trust)
{
    struct lq_buffer record = read_record(config);
    size_t len = trust->n_revoked * sizeof *trust->revoked;
    bool is_same =
        record.len == 0
            ? config->revoked[0] == '\0'
            : config->revoked[0] != '\0' && record.len == COUNT_BYTES + len &&
                  (len == 0 || memcmp(record.bytes + COUNT_BYTES, trust->revoked, len) == 0);
    lq_buffer_done(&record);
    return is_same;
}

/* Returns whether the record's first line is zeros, as after damage. */
static bool is_zeroed(int dir_fd)
{
    static const uint8_t zeros[COUNT_BYTES];
    uint8_t line[COUNT_BYTES];
    size_t len = 0;
    int fd = -1;
    bool is_read = lq_file_open(dir_fd, RECORD, O_RDONLY, &fd) == 0 &&
                   lq_file_read(fd, line, sizeof line, 0, &len) == 0;
    lq_file_close(&fd);
    return is_read && memcmp(line, zeros, len) == 0;
}

/* Returns whether another file has the record's name, such as the --revoked file itself. */
static bool is_foreign(const struct lq_config *config, int dir_fd)
{
    struct stat status;
    return fstatat(dir_fd, RECORD, &status, AT_SYMLINK_NOFOLLOW) == 0 && status.st_size > 0 &&
           !lq_revocation_record_exists(config) && !is_zeroed(dir_fd);
}

int lq_revocation_record_write(const struct lq_config *config, const struct lq_trust_store *trust)
{
    struct lq_buffer record = {0};
    int dir_fd, error;
    if (config->data_dir[0] == '\0' || is_recorded(config, trust)) {
        return 0;
    }
    dir_fd = open(config->data_dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir_fd < 0) {
        return errno;
    }
    if (config->revoked[0] == '\0') {
        error = lq_file_remove(dir_fd, RECORD);
        error = error != 0 ? error : lq_file_sync(dir_fd);
    } else if (is_foreign(config, dir_fd)) {
        error = EEXIST;
    } else {
        char count[COUNT_BYTES + 1];
        (void)snprintf(count, sizeof count, COUNT_FORMAT, trust->n_revocations);
        lq_buffer_add(&record, count, COUNT_BYTES);
        lq_buffer_add(&record, trust->revoked, trust->n_revoked * sizeof *trust->revoked);
        error = lq_file_replace(dir_fd, RECORD, TEMPORARY, record.bytes, record.len);
    }
    lq_buffer_done(&record);
    lq_file_close(&dir_fd);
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
