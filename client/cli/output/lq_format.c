#include "lq_format.h"

#include "lq_duration.h"
#include "lq_safe_text.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#define KEY_COLUMNS 80
#define PART_MAX    2048 /* of bytes that are added at once */

__attribute__((format(printf, 3, 0))) static void write_part(char *ret_text, size_t cap,
                                                             const char *format, va_list arguments)
{
    char part[PART_MAX];
    (void)vsnprintf(part, sizeof part, format, arguments);
    lq_text_show(ret_text, cap, part);
}

void lq_format_add(char *text, size_t cap, const char *format, ...)
{
    size_t len = strlen(text);
    va_list arguments;
    va_start(arguments, format);
    write_part(text + len, cap - len, format, arguments);
    va_end(arguments);
}

__attribute__((format(printf, 1, 2))) static struct lq_format make(const char *format, ...)
{
    struct lq_format words;
    va_list arguments;
    va_start(arguments, format);
    write_part(words.text, sizeof words.text, format, arguments);
    va_end(arguments);
    return words;
}

struct lq_format lq_format_text(const char *text)
{
    return make("%s", text);
}

struct lq_format lq_format_key(const char *key)
{
    char shown[LQ_TEXT_QUOTED_MAX];
    lq_text_show(shown, sizeof shown, key);
    lq_text_shorten(shown, KEY_COLUMNS);
    return make("'%s'", shown);
}

struct lq_format lq_format_number(uint64_t number)
{
    return number == LQ_LOCKS_JSON_NONE ? make("-") : make("%" PRIu64, number);
}

struct lq_format lq_format_count(uint64_t n, const char *noun)
{
    return make("%" PRIu64 " %s%s", n, noun, n == 1 ? "" : "s");
}

struct lq_format lq_format_span(uint64_t ms)
{
    struct lq_format words = {"?"};
    if (ms < 100) {
        return make("%" PRIu64 " ms", ms);
    }
    if (ms != LQ_LOCKS_JSON_NONE) {
        lq_duration_about(words.text, sizeof words.text, ms);
    }
    return words;
}

struct lq_format lq_format_lease(uint64_t ms)
{
    struct lq_format words = {"?"};
    if (ms != LQ_LOCKS_JSON_NONE) {
        lq_duration_text(words.text, sizeof words.text, ms);
    }
    return words;
}

struct lq_format lq_format_left(uint64_t ms)
{
    return ms == 0 ? make("over") : lq_format_span(ms);
}

struct lq_format lq_format_who(const char *name, const char *unknown)
{
    const char *blank = strchr(name, ' ');
    if (blank == NULL) {
        return make("%s", name[0] == '\0' ? unknown : name);
    }
    return make("%s (%.*s)", blank + 1, (int)(blank - name), name);
}

struct lq_format lq_format_node(const struct lq_locks_json_as_of *as_of)
{
    return as_of->node == LQ_LOCKS_JSON_NONE ? make("the server")
                                             : make("node %" PRIu64, as_of->node);
}

struct lq_format lq_format_as_of(const struct lq_locks_json_as_of *as_of, const char *address)
{
    if (as_of->node == LQ_LOCKS_JSON_NONE) {
        return make("as of index %" PRIu64 " on the single server at %s", as_of->index, address);
    }
    return make("as of index %" PRIu64 " on node %" PRIu64 " (%.20s) at %s", as_of->index,
                as_of->node, as_of->role, address);
}

struct lq_format lq_format_outdated(const struct lq_locks_json_as_of *as_of)
{
    if (as_of->is_ready) {
        return (struct lq_format){""};
    }
    return make("this may be outdated, as %s is not ready%s%s", lq_format_node(as_of).text,
                as_of->not_ready[0] == '\0' ? "" : ": ", as_of->not_ready);
}
