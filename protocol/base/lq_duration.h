/* Lengths of time as people write them, in options and configuration files of loquetd and loquet:
 * seconds, perhaps with a unit (90, 1.5, 30s, 10m, 2h). Pure. */
#ifndef LQ_DURATION_H
#define LQ_DURATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Longer than anybody means: what lq_duration_read makes of anything that is longer still. Sums of
 * two fit. */
#define LQ_DURATION_MAX_MS (UINT64_C(1) << 62)

/* Room for any text that is written here. */
#define LQ_DURATION_TEXT_MAX 64

/* Reads one into milliseconds, rounded up; false when it is none, or longer than `max_ms`. A number
 * without a unit is seconds. Units are ms, s, m, h and d, or words (min, minutes), in any case and
 * after a blank, too; there may be several, the longest first ("1h 30m"). Also ignored are blanks
 * around it, a plus before it, and that nothing stands on one side of the point. A comma is taken
 * for a point unless three digits follow: "1,500" may mean either. */
bool lq_duration_read(const char *text, uint64_t max_ms, uint64_t *ret_ms);

/* Writes one as it is: "1.5 s", "200 s", "16 min 40 s", "2 h". The text can be read again. */
void lq_duration_text(char *ret_text, size_t cap, uint64_t ms);

/* Writes about how long something lasts, rounded down: "0.3 s", "45 s", "12 min", "2 h 5 min",
 * "3 d 4 h". */
void lq_duration_about(char *ret_text, size_t cap, uint64_t ms);

#endif
