/* Parses and writes the text lines that a C test driver exchanges with the conformance suite. */
#include "line_protocol.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void lq_line_die(const char *what)
{
    (void)fprintf(stderr, "lq_conformance: %s\n", what);
    _Exit(1);
}

/* Decodes %XX escapes in place. Returns the new length. */
static size_t unescape(char *value)
{
    size_t len = 0;

    for (const char *at = value; *at != '\0'; at++) {
        if (at[0] == '%' && at[1] != '\0' && at[2] != '\0') {
            const char digits[] = {at[1], at[2], '\0'};
            value[len++] = (char)strtoul(digits, NULL, 16);
            at += 2;
        } else {
            value[len++] = *at;
        }
    }
    value[len] = '\0';
    return len;
}

/* Decodes hexadecimal digits in place. Returns the new length. */
static size_t unhex(char *value)
{
    size_t len = unescape(value) / 2;

    for (size_t i = 0; i < len; i++) {
        const char digits[] = {value[2 * i], value[2 * i + 1], '\0'};
        value[i] = (char)strtoul(digits, NULL, 16);
    }
    value[len] = '\0';
    return len;
}

void lq_line_parse(struct lq_line *line, char *text)
{
    text[strcspn(text, "\n")] = '\0';
    line->number = strsep(&text, " ");
    line->verb = strsep(&text, " ");
    line->n_fields = 0;
    if (line->verb == NULL) {
        lq_line_die("a line without a command");
    }
    while (text != NULL) {
        char *value = strsep(&text, " ");
        const char *name = strsep(&value, "=");
        if (value == NULL || line->n_fields == LQ_LINE_FIELDS) {
            lq_line_die("a field without a value, or too many fields");
        }
        line->fields[line->n_fields++] = (struct lq_field){
            name, value, strcmp(name, "value") == 0 ? unhex(value) : unescape(value)};
    }
}

struct lq_field lq_line_field(const struct lq_line *line, const char *name)
{
    for (size_t i = 0; i < line->n_fields; i++) {
        if (strcmp(line->fields[i].name, name) == 0) {
            return line->fields[i];
        }
    }
    return (struct lq_field){.name = name};
}

uint64_t lq_line_number(const struct lq_line *line, const char *name)
{
    const char *value = lq_line_field(line, name).value;
    return value == NULL ? 0 : strtoull(value, NULL, 10);
}

static void put_escaped(const char *text)
{
    for (const unsigned char *at = (const unsigned char *)text; *at != '\0'; at++) {
        (void)printf(*at <= ' ' || *at == '%' || *at > '~' ? "%%%02X" : "%c", *at);
    }
}

void lq_line_add(const char *text, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    put_escaped(text);
}

void lq_line_write(const char *text, const char *format, ...)
{
    va_list arguments;

    flockfile(stdout);
    va_start(arguments, format);
    (void)vprintf(format, arguments);
    va_end(arguments);
    put_escaped(text);
    (void)putchar('\n');
    (void)fflush(stdout);
    funlockfile(stdout);
}
