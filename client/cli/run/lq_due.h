/* The value of --at: when the runs of a job are due (docs/internals/protocol.md, "Due times"). */
#ifndef LQ_DUE_H
#define LQ_DUE_H

#include <stdbool.h>
#include <stdint.h>

#define LQ_DAY_S  86400
#define LQ_WEEK_S (7 * LQ_DAY_S)

/* Twice the longest name in the tz database. */
#define LQ_DUE_ZONE_MAX 64

/* If it is zeroed, periods count from midnight in the zone of the process. */
struct lq_due {
    bool is_given, has_weekday;
    uint32_t phase_s; /* since midnight, or with a weekday since Thursday's, when 1970 began */
    char zone[LQ_DUE_ZONE_MAX + 1]; /* empty for that of the process */
};

/* Returns false if `text` has another form. The zone may still be unknown. */
bool lq_due_parse(const char *text, struct lq_due *ret_due);

/* Returns true if every due time can begin a period of this length. */
bool lq_due_fits(const struct lq_due *due, uint32_t period_s);

#endif
