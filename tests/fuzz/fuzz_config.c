/* Fuzzes loquetd's configuration from the command line, the environment and a file. The
 * configuration must either be rejected with an error message, or be accepted with all values
 * within their limits.
 *
 * The input has three NUL-separated parts: flags, one per line; environment variables, one per line
 * and without the LOQUETD_ prefix; and the file contents, which may contain NULs. */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_option_parse.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);
const char *__lsan_default_suppressions(void);

#define LINES_MAX 24

/* libconfig leaks quoted strings on a parse error. The leak is harmless because loquetd then exits.
 */
const char *__lsan_default_suppressions(void)
{
    return "leak:libconfig\n";
}

/* Consumes the input up to the next NUL, or to the end, and returns the part's length. */
static size_t take_part(const uint8_t **bytes, size_t *len, const uint8_t **ret_part)
{
    const uint8_t *end = memchr(*bytes, '\0', *len);
    size_t part = end == NULL ? *len : (size_t)(end - *bytes);
    *ret_part = *bytes;
    *bytes += end == NULL ? part : part + 1;
    *len -= end == NULL ? part : part + 1;
    return part;
}

/* Splits `part` into lines, each stored with `prefix` in an exactly sized allocation. Returns the
 * number of lines. */
static size_t split(const uint8_t *part, size_t len, const char *prefix, char *words[LINES_MAX])
{
    size_t n = 0;
    while (len > 0 && n < LINES_MAX) {
        const uint8_t *end = memchr(part, '\n', len);
        size_t line = end == NULL ? len : (size_t)(end - part);
        words[n] = lq_malloc(strlen(prefix) + line + 1);
        memcpy(words[n], prefix, strlen(prefix));
        memcpy(words[n] + strlen(prefix), part, line);
        words[n++][strlen(prefix) + line] = '\0';
        part += end == NULL ? line : line + 1;
        len -= end == NULL ? line : line + 1;
    }
    return n;
}

static const void *field(const struct lq_config *config, const struct lq_option *option)
{
    return (const char *)config + option->offset;
}

static void check_option(const struct lq_config *config, const struct lq_option *option)
{
    struct lq_quota quota;
    uint64_t number;
    size_t room = option->kind == LQ_OPTION_LIST ? LQ_CONFIG_LIST
                  : option->kind == LQ_OPTION_ID ? LQ_CONFIG_ID
                                                 : LQ_CONFIG_TEXT;
    switch (option->kind) {
    case LQ_OPTION_NUMBER:
    case LQ_OPTION_BYTES:
    case LQ_OPTION_TIME:
        memcpy(&number, field(config, option), sizeof number);
        /* An option without a default, such as --reload, is 0 unless it is given. */
        LQ_CHECK((number >= option->min && number <= option->max) ||
                 (number == 0 && !lq_config_is_given(config, option->name) &&
                  option->initial[0] == '\0'));
        break;
    case LQ_OPTION_ADDRESS:
    case LQ_OPTION_TEXT:
    case LQ_OPTION_LIST:
    case LQ_OPTION_LEVEL:
    case LQ_OPTION_ID:
        LQ_CHECK(memchr(field(config, option), '\0', room) != NULL);
        break;
    case LQ_OPTION_QUOTA:
        quota = lq_config_quota(field(config, option));
        LQ_CHECK(lq_quota_is_valid(&quota));
        break;
    case LQ_OPTION_SWITCH:
        break;
    }
}

/* --help, --version and --reload start no server, so the other options need not fit together. */
static bool starts_server(const struct lq_config *config)
{
    return !config->help && !config->version && config->reload_pid == 0;
}

static void check_config(const struct lq_config *config)
{
    size_t n;
    const struct lq_option *options = lq_options(&n);
    for (size_t i = 0; i < n; i++) {
        check_option(config, &options[i]);
    }
    if (config->initial_members.n > 0 && starts_server(config)) {
        LQ_CHECK(config->node_id != 0);
        LQ_CHECK(lq_config_members_hash(config) != 0);
    }
    if (starts_server(config) && !lq_config_is_offline(config)) {
        LQ_CHECK(config->in_memory + config->durable + (config->node_id != 0) == 1);
        LQ_CHECK(config->in_memory == (config->data_dir[0] == '\0'));
    }
    (void)lq_config_cluster_id(config);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static struct lq_config config;
    static struct lq_config_error error;
    char path[64], *argv[LINES_MAX + 3] = {NULL}, *environment[LINES_MAX + 1] = {NULL};
    const uint8_t *part;
    size_t n_flags, n_variables, part_len;
    int fd = memfd_create("loquetd.conf", MFD_CLOEXEC);

    LQ_CHECK(fd >= 0);
    part_len = take_part(&bytes, &len, &part);
    n_flags = split(part, part_len, "", argv + 2);
    part_len = take_part(&bytes, &len, &part);
    n_variables = split(part, part_len, "LOQUETD_", environment);
    LQ_CHECK(write(fd, bytes, len) == (ssize_t)len);
    (void)snprintf(path, sizeof path, "--config=/proc/self/fd/%d", fd);
    argv[0] = argv[1] = path;

    memset(&error, 'x', sizeof error);
    if (lq_config_read(&config, (int)n_flags + 2, argv, environment, &error)) {
        check_config(&config);
    } else {
        LQ_CHECK(error.text[0] != '\0' && memchr(error.text, '\0', sizeof error.text) != NULL);
    }
    for (size_t i = 0; i < n_flags; i++) {
        lq_free(argv[2 + i]);
    }
    for (size_t i = 0; i < n_variables; i++) {
        lq_free(environment[i]);
    }
    (void)close(fd);
    return 0;
}
