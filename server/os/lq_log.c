/* Formats log lines and writes them to standard error. */
#include "lq_log.h"

#include "lq_check.h"
#include "lq_clock.h"
#include "lq_secret.h"

#include <inttypes.h>
#include <poll.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* A line is limited to the size that a pipe writes atomically. Each value is limited so that a lock
 * key and three client names always fit in one line, even after escaping. */
#define LINE_MAX_BYTES  4096
#define VALUE_MAX_BYTES 1280

static _Atomic enum lq_log_level lowest = LQ_LOG_INFO;

static const char *const names[] = {"debug", "info", "warn", "error"};

void lq_log_set_level(enum lq_log_level level)
{
    lowest = level;
}

int lq_log_level_of(const char *name)
{
    for (int i = 0; i < (int)(sizeof names / sizeof *names); i++) {
        if (strcmp(name, names[i]) == 0) {
            return i;
        }
    }
    return -1;
}

/* A line being formatted. Text beyond `cap` is truncated. */
struct line {
    char *bytes;
    size_t len, cap;
};

static void put_char(struct line *line, char c)
{
    if (line->len < line->cap) {
        line->bytes[line->len++] = c;
    }
}

static void put(struct line *line, const char *text)
{
    for (; *text != '\0'; text++) {
        put_char(line, *text);
    }
}

static bool is_plain(char c)
{
    return c > ' ' && c < 0x7f && c != '"' && c != '=' && c != '\\';
}

static bool needs_quotes(const char *text, size_t len)
{
    size_t i = 0;
    while (i < len && is_plain(text[i])) {
        i++;
    }
    return len == 0 || i < len;
}

/* Appends a value, quoted, escaped and redacted. If `len` is 0, `text` is NUL-terminated. */
static void put_value(struct line *line, const char *text, size_t len)
{
    const char *end = text + (len == 0 ? strlen(text) : len);
    size_t start = line->len, full = start + VALUE_MAX_BYTES;
    const char *quote = needs_quotes(text, (size_t)(end - text)) ? "\"" : "";
    char escaped[8];
    put(line, quote);
    for (; text < end && line->len < full; text++) {
        if (*text == '"' || *text == '\\') {
            put_char(line, '\\');
            put_char(line, *text);
        } else if (is_plain(*text) || *text == ' ' || *text == '=') {
            put_char(line, *text);
        } else {
            (void)snprintf(escaped, sizeof escaped, "\\x%02x", (unsigned)(unsigned char)*text);
            put(line, escaped);
        }
    }
    line->len = start + lq_secret_redact(line->bytes + start, line->len - start);
    put(line, text < end ? "..." : "");
    put(line, quote);
}

static void put_time(struct line *line, uint64_t wall_us)
{
    char text[64];
    struct tm utc;
    time_t seconds = (time_t)(wall_us / 1000000);
    LQ_CHECK(gmtime_r(&seconds, &utc) != NULL);
    LQ_CHECK(strftime(text, sizeof text, "ts=%Y-%m-%dT%H:%M:%S", &utc) > 0);
    put(line, text);
    (void)snprintf(text, sizeof text, ".%03uZ", (unsigned)(wall_us / 1000 % 1000));
    put(line, text);
}

unsigned lq_log_format(char *ret_line, unsigned cap, uint64_t wall_us, enum lq_log_level level,
                       const char *msg, const struct lq_log_field *fields)
{
    struct line line = {.bytes = ret_line, .cap = cap - 1};
    char number[24];
    put_time(&line, wall_us);
    put(&line, " level=");
    put(&line, names[level]);
    put(&line, " msg=");
    put_value(&line, msg, 0);
    for (; fields->key != NULL; fields++) {
        put_char(&line, ' ');
        put(&line, fields->key);
        put_char(&line, '=');
        (void)snprintf(number, sizeof number, "%" PRIu64, fields->number);
        put_value(&line, fields->text == NULL ? number : fields->text,
                  fields->text == NULL ? 0 : fields->number);
    }
    line.cap = cap;
    put_char(&line, '\n');
    return (unsigned)line.len;
}

/* Returns true if a line can be written without blocking. A stalled reader, such as a terminal
 * whose output is paused, must not block the server. */
static bool is_writable(void)
{
    struct pollfd output = {.fd = STDERR_FILENO, .events = POLLOUT};
    return poll(&output, 1, 0) > 0;
}

static void write_line(enum lq_log_level level, const char *msg, const struct lq_log_field *fields)
{
    char line[LINE_MAX_BYTES];
    unsigned len = lq_log_format(line, sizeof line, lq_clock_wall_us(), level, msg, fields);
    /* Ignore errors: there is nowhere left to report them. */
    if (write(STDERR_FILENO, line, len) < 0) {
        return;
    }
}

void lq_log_write(enum lq_log_level level, const char *msg, const struct lq_log_field *fields)
{
    static uint64_t n_lost;
    if (level < lowest) {
        return;
    }
    if (n_lost > 0 && is_writable()) {
        const struct lq_log_field lost[] = {LQ_NUMBER("lines", n_lost), {.key = NULL}};
        write_line(LQ_LOG_WARN, "lines of this log were lost, since nobody read it", lost);
        n_lost = 0;
    }
    if (is_writable()) {
        write_line(level, msg, fields);
    } else {
        n_lost++;
    }
}
