/* Parses and formats human-readable durations, such as "1h 30m". */
#include "lq_duration.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#define BLANKS  " \t\r\n"
#define DIGITS  "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"

#define SECOND_MS 1000
#define MINUTE_MS (60 * SECOND_MS)
#define HOUR_MS   (60 * MINUTE_MS)
#define DAY_MS    (24 * HOUR_MS)

/* ---- Parsing. */

/* Accepted unit names. Names longer than two letters also accept a plural "s". */
static const struct {
    const char *name;
    uint32_t ms;
} units[] = {
    {"ms", 1},         {"msec", 1},        {"millisecond", 1},
    {"s", SECOND_MS},  {"sec", SECOND_MS}, {"second", SECOND_MS},
    {"m", MINUTE_MS},  {"min", MINUTE_MS}, {"minute", MINUTE_MS},
    {"h", HOUR_MS},    {"hr", HOUR_MS},    {"hrs", HOUR_MS},
    {"hour", HOUR_MS}, {"d", DAY_MS},      {"day", DAY_MS},
};

/* Returns the length of the named unit in milliseconds, or 0 if the name is unknown. */
static uint32_t find_unit(const char *name, size_t len)
{
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        size_t own = strlen(units[i].name);
        bool is_plural = own > 2 && len == own + 1 && (name[own] == 's' || name[own] == 'S');
        if ((len == own || is_plural) && strncasecmp(name, units[i].name, own) == 0) {
            return units[i].ms;
        }
    }
    return 0;
}

/* Converts the integer part of a number to milliseconds, saturating at LQ_DURATION_MAX_MS. */
static uint64_t read_whole(const char *digits, size_t len, uint64_t per_unit)
{
    uint64_t value = 0;
    for (size_t i = 0; i < len; i++) {
        value = 10 * value + (uint64_t)(digits[i] - '0') * per_unit;
        if (value >= LQ_DURATION_MAX_MS / 16) {
            return LQ_DURATION_MAX_MS;
        }
    }
    return value;
}

/* Converts the fractional part of a number to milliseconds, rounding up. Working from the last
 * digit to the first keeps the result exact for any number of digits. */
static uint64_t read_fraction(const char *digits, size_t len, uint64_t per_unit)
{
    uint64_t value = 0;
    bool is_more = false;
    for (size_t i = len; i > 0; i--) {
        value += (uint64_t)(digits[i - 1] - '0') * per_unit;
        is_more = is_more || value % 10 != 0;
        value /= 10;
    }
    return value + is_more;
}

/* One component of a duration: a number with an optional unit. */
struct part {
    uint64_t ms;
    uint32_t unit_ms; /* 0 if no unit was given */
};

/* Parses the component at `at`. Returns the start of the next component, or NULL on a syntax error.
 */
static const char *read_part(const char *at, struct part *ret_part)
{
    const char *whole = at, *fraction, *unit;
    size_t n_whole = strspn(at, DIGITS), n_fraction = 0, n_letters;
    uint64_t per_unit;

    at += n_whole;
    fraction = at + 1;
    if (*at == '.' || *at == ',') {
        n_fraction = strspn(fraction, DIGITS);
        if (*at == ',' && n_fraction == 3) {
            return NULL;
        }
        at = fraction + n_fraction;
    }
    unit = at + strspn(at, BLANKS);
    n_letters = strspn(unit, LETTERS);
    ret_part->unit_ms = find_unit(unit, n_letters);
    bool has_unknown_unit = n_letters > 0 && ret_part->unit_ms == 0;
    if (n_whole + n_fraction == 0 || has_unknown_unit) {
        return NULL;
    }
    per_unit = n_letters == 0 ? SECOND_MS : ret_part->unit_ms;
    ret_part->ms =
        read_whole(whole, n_whole, per_unit) + read_fraction(fraction, n_fraction, per_unit);
    return unit + n_letters + strspn(unit + n_letters, BLANKS);
}

bool lq_duration_parse(const char *text, uint64_t max_ms, uint64_t *ret_ms)
{
    const char *at = text + strspn(text, BLANKS);
    uint32_t unit_ms = UINT32_MAX; /* unit of the previous component */
    uint64_t sum_ms = 0;

    at += *at == '+';
    do {
        struct part part;
        bool is_first = unit_ms == UINT32_MAX;
        at = read_part(at, &part);
        if (at == NULL || part.unit_ms >= unit_ms || (part.unit_ms == 0 && !is_first)) {
            return false;
        }
        /* Remember this unit, because the next component must have a smaller one. A number without
         * a unit has a `unit_ms` of 0, so no component can follow it. */
        unit_ms = part.unit_ms;
        sum_ms += part.ms;
        if (sum_ms > max_ms) {
            return false;
        }
    } while (*at != '\0');
    *ret_ms = sum_ms;
    return true;
}

/* ---- Formatting. */

/* Durations up to this length are printed in seconds: the longest lease of a basic frame. */
#define SECONDS_MS (255 * SECOND_MS)

/* Appends formatted text, preceded by a space if `text` is not empty. */
__attribute__((format(printf, 3, 4))) static void append(char *text, size_t cap, const char *format,
                                                         ...)
{
    size_t len = strlen(text);
    va_list arguments;

    if (len > 0 && len + 1 < cap) {
        text[len++] = ' ';
    }
    va_start(arguments, format);
    (void)vsnprintf(text + len, cap - len, format, arguments);
    va_end(arguments);
}

/* Appends `ms` as seconds, without trailing zeros. */
static void append_seconds(char *text, size_t cap, uint64_t ms)
{
    char decimals[8];
    int len = snprintf(decimals, sizeof decimals, ".%03" PRIu64, ms % SECOND_MS);

    while (len > 0 && (decimals[len - 1] == '0' || decimals[len - 1] == '.')) {
        len--;
    }
    append(text, cap, "%" PRIu64 "%.*s s", ms / SECOND_MS, len, decimals);
}

/* Formats the duration `ms`. A duration of at most `seconds_ms` is written in seconds only. A
 * longer one is written in days, hours, minutes and seconds, omitting the components that are zero.
 */
static void write_units(char *ret_text, size_t cap, uint64_t ms, uint64_t seconds_ms)
{
    static const struct {
        const char *name;
        uint64_t ms;
    } longer[] = {{"d", DAY_MS}, {"h", HOUR_MS}, {"min", MINUTE_MS}};

    ret_text[0] = '\0';
    for (size_t i = 0; i < sizeof longer / sizeof *longer && ms > seconds_ms; i++) {
        if (ms >= longer[i].ms) {
            append(ret_text, cap, "%" PRIu64 " %s", ms / longer[i].ms, longer[i].name);
            ms %= longer[i].ms;
            seconds_ms = 0;
        }
    }
    if (ms > 0 || ret_text[0] == '\0') {
        append_seconds(ret_text, cap, ms);
    }
}

void lq_duration_text(char *ret_text, size_t cap, uint64_t ms)
{
    write_units(ret_text, cap, ms, SECONDS_MS);
}

void lq_duration_approx(char *ret_text, size_t cap, uint64_t ms)
{
    uint64_t step_ms = ms >= DAY_MS           ? HOUR_MS
                       : ms >= 2 * MINUTE_MS  ? MINUTE_MS
                       : ms >= 10 * SECOND_MS ? SECOND_MS
                                              : 100;
    write_units(ret_text, cap, ms - ms % step_ms, 2 * MINUTE_MS - 1);
}
