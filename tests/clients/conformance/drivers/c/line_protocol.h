/* Parses and writes the lines of the driver protocol (tests/clients/conformance/README.md). */
#ifndef LQ_LINE_PROTOCOL_H
#define LQ_LINE_PROTOCOL_H

#include <stddef.h>
#include <stdint.h>

#define LQ_LINE_FIELDS 16

struct lq_field {
    const char *name;
    const char *value; /* NUL-terminated; may also contain embedded NULs */
    size_t len;
};

struct lq_line {
    const char *number;
    const char *verb;
    struct lq_field fields[LQ_LINE_FIELDS];
    size_t n_fields;
};

/* Parses `text` in place, so `line` points into `text`. Exits if `text` is not a command. */
void lq_line_parse(struct lq_line *line, char *text);

/* Returns the field `name`. Its value is NULL if the line has no such field. */
struct lq_field lq_line_field(const struct lq_line *line, const char *name);

/* Returns the field `name` as a number, or 0 if the line has no such field. */
uint64_t lq_line_number(const struct lq_line *line, const char *name);

/* Writes one line: the formatted arguments, followed by `text` with escapes. Thread-safe. */
__attribute__((format(printf, 2, 3))) void lq_line_write(const char *text, const char *format, ...);

/* Like lq_line_write, but leaves the line open. Hold the lock of stdout until it is complete. */
__attribute__((format(printf, 2, 3))) void lq_line_add(const char *text, const char *format, ...);

/* Prints `what` to stderr and exits with status 1. */
_Noreturn void lq_line_die(const char *what);

#endif
