/* Log lines in logfmt on standard error: ts=... level=... msg=... and fields. One line per event,
 * written with one system call, so that lines of several processes do not mix. */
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

/* One field; made by LQ_TEXT or LQ_NUMBER. `key` NULL ends a list. */
struct lq_log_field {
    const char *key;
    const char *text; /* NULL: `number` counts */
    uint64_t number;  /* with a text: its length, or 0 if it ends with a NUL */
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

/* A text that may hold any bytes, such as a key. */
static inline struct lq_log_field lq_log_bytes(const char *name, const uint8_t *bytes, size_t len)
{
    return (struct lq_log_field){
        .key = name, .text = len == 0 ? "" : (const char *)bytes, .number = len};
}

/* Logs `msg` with at least one field: lq_log(LQ_LOG_INFO, "listening", LQ_TEXT("address", a)).
 * Values with blanks, quotes or bytes outside printable ASCII are quoted and escaped; one that gets
 * too long by that ends in "...", and a line is cut at 4 KiB. */
#define lq_log(level, msg, ...)                                                                    \
    lq_log_write(level, msg, (const struct lq_log_field[]){__VA_ARGS__, {.key = NULL}})

void lq_log_write(enum lq_log_level level, const char *msg, const struct lq_log_field *fields);

/* Lines below this level are dropped; INFO at the start. */
void lq_log_set_level(enum lq_log_level level);

/* The level of that name, or -1. */
int lq_log_level_of(const char *name);

/* Formats a line with its line feed into `ret_line` and returns its length; for lq_log_write and
 * for tests. */
unsigned lq_log_format(char *ret_line, unsigned cap, uint64_t wall_us, enum lq_log_level level,
                       const char *msg, const struct lq_log_field *fields);

#endif
