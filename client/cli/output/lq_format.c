#include "lq_format.h"

#include "lq_duration.h"
#include "lq_safe_text.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#define KEY_COLUMNS   80
#define ITEMS_COLUMNS 340 /* fits the UUIDs of eight GPUs */

void lq_format_append(char *text, size_t cap, const char *format, ...)
{
    size_t len = strlen(text);
    va_list arguments;
    va_start(arguments, format);
    lq_text_format(text + len, cap - len, format, arguments);
    va_end(arguments);
}

__attribute__((format(printf, 1, 2))) static struct lq_format formatf(const char *format, ...)
{
    struct lq_format formatted;
    va_list arguments;
    va_start(arguments, format);
    lq_text_format(formatted.text, sizeof formatted.text, format, arguments);
    va_end(arguments);
    return formatted;
}

struct lq_format lq_format_text(const char *text)
{
    return formatf("%s", text);
}

struct lq_format lq_format_key(const char *key)
{
    char shown[LQ_TEXT_QUOTED_MAX];
    lq_text_escape(shown, sizeof shown, key);
    lq_text_shorten(shown, KEY_COLUMNS);
    return formatf("'%s'", shown);
}

struct lq_format lq_format_value(const struct lq_locks_json_value *value, size_t width)
{
    _Static_assert(LQ_VALUE_MAX <= LQ_KEY_MAX, "lq_text_quote accepts any value");
    char shown[LQ_TEXT_QUOTED_MAX] = "";
    if (value->len > 0 && value->is_base64) {
        lq_text_escape(shown, sizeof shown, value->bytes);
    } else if (value->len > 0) {
        lq_text_quote(shown, value->bytes, value->len);
    }
    lq_text_shorten(shown, width);
    return formatf("%s%s", value->is_base64 ? "(base64) " : "", shown);
}

struct lq_format lq_format_items(const json_t *items)
{
    char shown[2 * LQ_LIST_BYTES_MAX] = "";
    for (size_t i = 0; i < json_array_size(items); i++) {
        const char *item = json_string_value(json_array_get(items, i));
        const char *quote = strchr(item, ',') != NULL ? "'" : "";
        lq_format_append(shown, sizeof shown, "%s%s%s%s", i == 0 ? "" : ", ", quote, item, quote);
    }
    lq_text_shorten(shown, ITEMS_COLUMNS);
    return formatf("%s", shown);
}

struct lq_format lq_format_slot_numbers(const struct lq_locks_json_slots *slots)
{
    struct lq_format formatted = {""};
    for (size_t i = 0; i < slots->n; i++) {
        lq_format_append(formatted.text, sizeof formatted.text, "%s%d", i == 0 ? "" : ",",
                         slots->numbers[i]);
    }
    return slots->n > 0 ? formatted : formatf("-");
}

struct lq_format lq_format_slots(const struct lq_locks_json_slots *slots)
{
    struct lq_format formatted =
        formatf("slot%s %s", slots->n == 1 ? "" : "s", lq_format_slot_numbers(slots).text);
    return slots->items == NULL
               ? formatted
               : formatf("%s (%s)", formatted.text, lq_format_items(slots->items).text);
}

struct lq_format lq_format_number(uint64_t number)
{
    return number == LQ_LOCKS_JSON_NONE ? formatf("-") : formatf("%" PRIu64, number);
}

struct lq_format lq_format_count(uint64_t n, const char *noun)
{
    return formatf("%" PRIu64 " %s%s", n, noun, n == 1 ? "" : "s");
}

struct lq_format lq_format_duration(uint64_t ms)
{
    struct lq_format formatted = {"?"};
    if (ms < 100) {
        return formatf("%" PRIu64 " ms", ms);
    }
    if (ms != LQ_LOCKS_JSON_NONE) {
        lq_duration_approx(formatted.text, sizeof formatted.text, ms);
    }
    return formatted;
}

struct lq_format lq_format_span(uint64_t ms, uint64_t steady_ms)
{
    return ms != LQ_LOCKS_JSON_NONE && ms > steady_ms ? lq_format_age(LQ_LOCKS_JSON_NONE, ms)
                                                      : lq_format_duration(ms);
}

struct lq_format lq_format_age(uint64_t real_ms, uint64_t cluster_ms)
{
    return real_ms != LQ_LOCKS_JSON_NONE
               ? lq_format_duration(real_ms)
               : formatf("at least %s", lq_format_duration(cluster_ms).text);
}

struct lq_format lq_format_date(uint64_t wall_ms)
{
    struct lq_format date = {"?"};
    time_t at = (time_t)(wall_ms / 1000);
    struct tm local;

    if (localtime_r(&at, &local) != NULL) {
        (void)strftime(date.text, sizeof date.text, "%Y-%m-%d %H:%M:%S UTC%z", &local);
    }
    return date;
}

struct lq_format lq_format_lease(uint64_t ms)
{
    struct lq_format formatted = {"?"};
    if (ms != LQ_LOCKS_JSON_NONE) {
        lq_duration_text(formatted.text, sizeof formatted.text, ms);
    }
    return formatted;
}

struct lq_format lq_format_left(uint64_t ms)
{
    return ms == 0 ? formatf("over") : lq_format_duration(ms);
}

struct lq_format lq_format_client(const char *name, const char *unknown)
{
    const char *blank = strchr(name, ' ');
    if (blank == NULL) {
        return formatf("%s", name[0] == '\0' ? unknown : name);
    }
    return formatf("%s (%.*s)", blank + 1, (int)(blank - name), name);
}

struct lq_format lq_format_client_at(const char *name, const char *address, const char *unknown)
{
    const char *blank = strchr(name, ' ');
    if (address[0] == '\0') {
        return lq_format_client(name, unknown);
    }
    return blank == NULL
               ? formatf("%s at %s", name, address)
               : formatf("%s (%.*s at %s)", blank + 1, (int)(blank - name), name, address);
}

struct lq_format lq_format_node(const struct lq_locks_json_as_of *as_of)
{
    return as_of->node == LQ_LOCKS_JSON_NONE ? formatf("the server")
                                             : formatf("node %" PRIu64, as_of->node);
}

struct lq_format lq_format_as_of(const struct lq_locks_json_as_of *as_of, const char *address)
{
    if (as_of->node == LQ_LOCKS_JSON_NONE) {
        return formatf("as of index %" PRIu64 " on the in-memory server at %s", as_of->index,
                       address);
    }
    return formatf("as of index %" PRIu64 " on node %" PRIu64 " (%.20s) at %s", as_of->index,
                   as_of->node, as_of->role, address);
}

struct lq_format lq_format_outdated(const struct lq_locks_json_as_of *as_of)
{
    if (as_of->is_ready) {
        return (struct lq_format){""};
    }
    return formatf("this data may be stale because %s is not ready%s%s", lq_format_node(as_of).text,
                   as_of->not_ready[0] == '\0' ? "" : ": ", as_of->not_ready);
}
