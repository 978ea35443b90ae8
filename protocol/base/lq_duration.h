/* Parsing and formatting of human-readable durations, such as 90, 1.5, 30s, 10m or 2h, for the
 * options and configuration files of loquetd and loquet. This module does no I/O. */
#ifndef LQ_DURATION_H
#define LQ_DURATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The value at which lq_duration_parse saturates. It exceeds any meaningful duration, and the sum of
 * two such values does not overflow. */
#define LQ_DURATION_MAX_MS (UINT64_C(1) << 62)

/* A buffer size that is sufficient for any formatted duration. */
#define LQ_DURATION_TEXT_MAX 64

/* Parses a duration into milliseconds, rounding up. Returns false if `text` is invalid or the
 * duration exceeds `max_ms`.
 *
 * A number without a unit means seconds. The units are ms, s, m, h and d, or words such as min and
 * minutes. They are case-insensitive and may follow a space. Several components may be combined,
 * largest unit first ("1h 30m"). Surrounding whitespace, a leading plus sign, and forms such as
 * ".5" and "5." are accepted. A comma acts as a decimal point unless exactly three digits follow,
 * because "1,500" is ambiguous. */
bool lq_duration_parse(const char *text, uint64_t max_ms, uint64_t *ret_ms);

/* Formats a duration exactly: "1.5 s", "200 s", "16 min 40 s", "2 h". lq_duration_parse can parse
 * the result. */
void lq_duration_text(char *ret_text, size_t cap, uint64_t ms);

/* Formats a duration approximately, rounding down: "0.3 s", "45 s", "12 min", "2 h 5 min", "3 d 4
 * h". */
void lq_duration_approx(char *ret_text, size_t cap, uint64_t ms);

#endif
