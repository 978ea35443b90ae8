/* Converts between Unix time and local time (lq_calendar.h), with the C library's time zones. */
#ifndef LQ_ZONE_H
#define LQ_ZONE_H

#include <stdbool.h>
#include <stdint.h>

/* Returns true if the C library understands `zone`, the value of TZ or NULL. Otherwise it would silently
 * use UTC, as it does for "Europe/Paris" in a container without tzdata. */
bool lq_zone_is_known(const char *zone);

/* Makes the functions below use `zone`, or if that is empty, the zone of the process. Pass the result to
 * lq_zone_leave, which frees it and restores TZ, because the job inherits that variable. */
char *lq_zone_enter(const char *zone);
void lq_zone_leave(char *own);

/* Returns how far the zone is ahead of UTC at a Unix time. */
int32_t lq_zone_offset_s(int64_t at_s);

/* Returns when the zone's clocks first reach or pass a local time, which they may skip or repeat. */
int64_t lq_zone_first_instant(int64_t local_s);

#endif
