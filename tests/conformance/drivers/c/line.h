/* The lines that a driver reads and writes: docs/writing-a-client.md. */
#ifndef LQ_LINE_H
#define LQ_LINE_H

#include <stddef.h>
#include <stdint.h>

#define LQ_LINE_FIELDS 16

struct lq_field {
    const char *name;
    const char *value; /* ends with a zero, and may contain others */
    size_t len;
};

struct lq_line {
    const char *number;
    const char *verb;
    struct lq_field fields[LQ_LINE_FIELDS];
    size_t n_fields;
};

/* Takes `text` apart in place; the line points into it. Ends the program if it is no command. */
void lq_line_parse(struct lq_line *line, char *text);

/* A field. Its value is NULL if the line has none of that name. */
struct lq_field lq_line_field(const struct lq_line *line, const char *name);

/* The value of a field as a number; 0 if there is none. */
uint64_t lq_line_number(const struct lq_line *line, const char *name);

/* Writes one line: the format, and behind it `text`, escaped. From any thread. */
__attribute__((format(printf, 2, 3))) void lq_line_write(const char *text, const char *format, ...);

/* Ends the program with a message. */
_Noreturn void lq_line_die(const char *what);

#endif
