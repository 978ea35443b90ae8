#include "lq_calendar.h"

#include "lq_check.h"
#include "lq_duration.h"

#include <stdio.h>
#include <time.h>

/* The days since 1970 on which 2021 and 2029 begin. Gaps are measured in fixed years, so that a schedule is
 * accepted always or never. These have two leap days, and begin on every weekday. */
#define FIRST_DAY 18628
#define END_DAY   21550

/* ---- Days, counted from 1970. */

static int64_t day_of(int64_t local_s)
{
    return local_s / LQ_DAY_S - (local_s % LQ_DAY_S < 0);
}

static struct tm date_of(int64_t day)
{
    time_t noon = (time_t)(day * LQ_DAY_S + LQ_DAY_S / 2);
    struct tm date;

    LQ_CHECK(gmtime_r(&noon, &date) != NULL);
    return date;
}

static bool allows(uint32_t set, int bit)
{
    return set == 0 || (set >> bit & 1) != 0;
}

/* Dates and weekdays repeat, so a day that has matched once is followed and preceded by others. */
static bool has_day(const struct lq_due *due, int64_t day)
{
    struct tm date = date_of(day);
    uint32_t dates = due->days[LQ_DUE_DATES];

    return allows(due->days[LQ_DUE_MONTHS], date.tm_mon) &&
           allows(due->days[LQ_DUE_WEEKDAYS], date.tm_wday) &&
           (allows(dates, date.tm_mday - 1) ||
            ((dates & LQ_DUE_LAST_DATE) != 0 && date_of(day + 1).tm_mday == 1));
}

/* Returns how many days apart the nearest two matching days are, or 0 if fewer than two match. */
static int64_t fewest_days_apart(const struct lq_due *due)
{
    int64_t previous = 0, fewest = 0;

    for (int64_t day = FIRST_DAY; day < END_DAY && fewest != 1; day++) {
        if (has_day(due, day)) {
            bool is_nearer = previous != 0 && (fewest == 0 || day - previous < fewest);

            fewest = is_nearer ? day - previous : fewest;
            previous = day;
        }
    }
    return fewest;
}

/* ---- Checking a schedule. */

static bool repeats_around_the_clock(const struct lq_due *due, int32_t period_s)
{
    return due->n_spans == 1 && !due->spans[0].is_range && period_s < LQ_DAY_S;
}

static bool is_ascending(const struct lq_due *due)
{
    for (size_t i = 0; i < due->n_spans; i++) {
        if (due->spans[i].last_s < due->spans[i].first_s ||
            (i > 0 && due->spans[i].first_s <= due->spans[i - 1].last_s)) {
            return false;
        }
    }
    return true;
}

static bool has_short_range(const struct lq_due *due, int32_t period_s)
{
    for (size_t i = 0; i < due->n_spans; i++) {
        if (due->spans[i].is_range && due->spans[i].last_s - due->spans[i].first_s < period_s) {
            return true;
        }
    }
    return false;
}

/* Returns the first cause for a refusal, apart from the gaps, or NULL. */
static const char *find_fault(const struct lq_due *due, int32_t period_s, int64_t days_apart)
{
    uint32_t dates = due->days[LQ_DUE_DATES];

    if (due->days[LQ_DUE_WEEKDAYS] != 0 && dates != 0 && __builtin_popcount(dates) < 7) {
        return "a day must match every word of --at, so a weekday needs at least seven dates. The "
               "first Monday is '1st-7th Mon'";
    }
    if (repeats_around_the_clock(due, period_s) && dates != 0) {
        return "a single time in --at repeats every period, so the job would be due all day on its "
               "dates. A monthly job has --once-per 1d. To repeat it, write a range, as in "
               "'1st 00:00-23:59'";
    }
    if (repeats_around_the_clock(due, period_s) && LQ_DAY_S % period_s != 0) {
        return "a single time in --at repeats every period, so --once-per must divide a day. List "
               "the times instead, or for an interval timer, write --at any";
    }
    if (!is_ascending(due)) {
        return "the times in --at must be in ascending order. Split a range at midnight, as in "
               "00:00-06:00,22:00-23:59";
    }
    if (has_short_range(due, period_s)) {
        return "a range in --at is shorter than --once-per. A range is due at its start and then "
               "every period, so shorten the period, or name a single time";
    }
    return days_apart == 0 ? "the days in --at hardly ever come. A day must match every word, so "
                             "check the months and dates"
                           : NULL;
}

/* Makes every span end on a due time. */
static void align_spans(struct lq_due *due, int32_t period_s)
{
    if (repeats_around_the_clock(due, period_s)) {
        due->spans[0].first_s %= period_s;
        due->spans[0].last_s = LQ_DAY_S - 1;
    }
    for (size_t i = 0; i < due->n_spans; i++) {
        due->spans[i].last_s -= (due->spans[i].last_s - due->spans[i].first_s) % period_s;
    }
}

/* Leaves out the gaps within a span, which are one period long. */
static int64_t shortest_gap_s(const struct lq_due *due, int64_t days_apart)
{
    int64_t shortest_s =
        days_apart * LQ_DAY_S + due->spans[0].first_s - due->spans[due->n_spans - 1].last_s;

    for (size_t i = 1; i < due->n_spans; i++) {
        int64_t gap_s = due->spans[i].first_s - due->spans[i - 1].last_s;

        shortest_s = gap_s < shortest_s ? gap_s : shortest_s;
    }
    return shortest_s;
}

static bool fit(struct lq_due *due, int32_t period_s, struct lq_calendar_problem *ret_problem)
{
    int64_t days_apart = fewest_days_apart(due), gap_s;
    const char *fault = find_fault(due, period_s, days_apart);
    char gap[LQ_DURATION_TEXT_MAX];

    if (fault != NULL) {
        (void)snprintf(ret_problem->text, sizeof ret_problem->text, "%s", fault);
        return false;
    }
    align_spans(due, period_s);
    gap_s = shortest_gap_s(due, days_apart);
    if (gap_s >= period_s) {
        return true;
    }
    lq_duration_text(gap, sizeof gap, 1000 * (uint64_t)gap_s);
    (void)snprintf(ret_problem->text, sizeof ret_problem->text,
                   "--once-per cannot be longer than %s, the shortest gap between the due times of "
                   "--at. A weekly or monthly job names its day in --at, as in 'Mon 02:00' or "
                   "'1st 02:00'",
                   gap);
    return false;
}

bool lq_calendar_init(struct lq_calendar *ret_calendar, const struct lq_due *due, uint32_t period_s,
                      struct lq_calendar_problem *ret_problem)
{
    struct lq_calendar calendar = {.due = *due, .period_s = period_s};

    LQ_CHECK(due->is_given && period_s > 0 && period_s <= LQ_DUE_PERIOD_MAX_S);
    if (!due->is_any && !fit(&calendar.due, (int32_t)period_s, ret_problem)) {
        return false;
    }
    *ret_calendar = calendar;
    return true;
}

/* ---- Finding due times. */

int64_t lq_calendar_latest(const struct lq_calendar *calendar, int64_t local_s)
{
    const struct lq_due *due = &calendar->due;

    LQ_CHECK(due->n_spans > 0);
    for (int64_t day = day_of(local_s);; day--) {
        for (size_t i = has_day(due, day) ? due->n_spans : 0; i > 0; i--) {
            int64_t first_s = day * LQ_DAY_S + due->spans[i - 1].first_s;
            int64_t last_s = day * LQ_DAY_S + due->spans[i - 1].last_s;

            if (local_s >= first_s) {
                return local_s >= last_s ? last_s
                                         : local_s - (local_s - first_s) % calendar->period_s;
            }
        }
    }
}

int64_t lq_calendar_next(const struct lq_calendar *calendar, int64_t local_s)
{
    const struct lq_due *due = &calendar->due;
    int64_t period_s = calendar->period_s;

    LQ_CHECK(due->n_spans > 0);
    for (int64_t day = day_of(local_s);; day++) {
        for (size_t i = has_day(due, day) ? 0 : due->n_spans; i < due->n_spans; i++) {
            int64_t first_s = day * LQ_DAY_S + due->spans[i].first_s;
            int64_t last_s = day * LQ_DAY_S + due->spans[i].last_s;

            if (local_s < last_s) {
                return local_s < first_s ? first_s
                                         : local_s - (local_s - first_s) % period_s + period_s;
            }
        }
    }
}
