/* The local due times of a job, from its --at and its period (docs/internals/protocol.md, "Due times"). A
 * local time is a number of seconds since 1970 on the zone's calendar, so no zone plays a part. No I/O. */
#ifndef LQ_CALENDAR_H
#define LQ_CALENDAR_H

#include "lq_due.h"

struct lq_calendar {
    struct lq_due
        due; /* each span is due every period from its first time, and ends on a due time */
    uint32_t period_s;
};

/* Why a period and a value of --at do not make a schedule. */
struct lq_calendar_problem {
    char text[320];
};

/* `period_s` is from 1 to LQ_DUE_PERIOD_MAX_S. Returns false if the schedule is refused. */
bool lq_calendar_init(struct lq_calendar *ret_calendar, const struct lq_due *due, uint32_t period_s,
                      struct lq_calendar_problem *ret_problem);

/* These return the latest due time that is not after `local_s`, and the first one that is after it. The
 * calendar must not be that of `any`. */
int64_t lq_calendar_latest(const struct lq_calendar *calendar, int64_t local_s);
int64_t lq_calendar_next(const struct lq_calendar *calendar, int64_t local_s);

#endif
