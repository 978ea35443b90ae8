/* Structured logging to standard error in logfmt: ts=... level=... msg=..., then further fields.
 * Each line is written with one system call, so that the output of several processes does not
 * interleave. */
#ifndef LQ_LOG_H
#define LQ_LOG_H

#include <stddef.h>
#include <stdint.h>

enum lq_log_level {
    LQ_LOG_DEBUG,
    LQ_LOG_INFO,
    LQ_LOG_WARN,
    LQ_LOG_ERROR,
};

/* A log field, built with LQ_TEXT or LQ_NUMBER. A NULL `key` terminates a list of fields. */
struct lq_log_field {
    const char *key;
    const char *text; /* NULL if the value is `number` */
    /* the value if `text` is NULL; otherwise the length of `text`, or 0 if it is NUL-terminated */
    uint64_t number;
};

#define LQ_TEXT(name, value)                                                                       \
    (struct lq_log_field)                                                                          \
    {                                                                                              \
        .key = (name), .text = (value)                                                             \
    }
#define LQ_NUMBER(name, value)                                                                     \
    (struct lq_log_field)                                                                          \
    {                                                                                              \
        .key = (name), .number = (value)                                                           \
    }

/* Returns a text field that may contain arbitrary bytes, such as a lock key. */
static inline struct lq_log_field lq_log_bytes(const char *name, const uint8_t *bytes, size_t len)
{
    return (struct lq_log_field){
        .key = name, .text = len == 0 ? "" : (const char *)bytes, .number = len};
}

/* Logs `msg` with at least one field, for example lq_log(LQ_LOG_INFO, "listening",
 * LQ_TEXT("address", a)). Values that contain spaces, quotes or bytes outside printable ASCII are
 * quoted and escaped. An overlong value is truncated with "...", and a line is truncated at 4 KiB.
 * Secrets are redacted (lq_secret.h). */
#define lq_log(level, msg, ...)                                                                    \
    lq_log_write(level, msg, (const struct lq_log_field[]){__VA_ARGS__, {.key = NULL}})

void lq_log_write(enum lq_log_level level, const char *msg, const struct lq_log_field *fields);

/* Sets the lowest level that is logged. The default is INFO. */
void lq_log_set_level(enum lq_log_level level);

/* Returns the log level called `name`, or -1 if there is none. */
int lq_log_level_of(const char *name);

/* Formats a line, including its newline, into `ret_line` and returns its length. Exposed for tests.
 */
unsigned lq_log_format(char *ret_line, unsigned cap, uint64_t wall_us, enum lq_log_level level,
                       const char *msg, const struct lq_log_field *fields);

#endif
