#include "lq_due.h"

#include "lq_check.h"

#include <regex.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#define BLANK   "[ \t\r\n\f\v]"
#define WEEKDAY "(([a-z]+)" BLANK "+)?"
#define TIME    "([01]?[0-9]|2[0-3]):([0-5][0-9])"
#define ZONE    "(" BLANK "+(UTC|[a-z]+(/[-+_a-z0-9]+)+))?"

/* The groups of those patterns. */
enum { WEEKDAY_AT = 2, HOUR_AT, MINUTE_AT, ZONE_AT = 6, GROUPS };

static size_t len_of(regmatch_t group)
{
    return (size_t)(group.rm_eo - group.rm_so);
}

/* Returns the days since Thursday, or 7 if the word is no weekday. */
static uint32_t weekday_of(const char *word, size_t len)
{
    static const char *const names[] = {"thursday", "friday",  "saturday", "sunday",
                                        "monday",   "tuesday", "wednesday"};
    uint32_t day = 0;

    while (day < 7 &&
           (strncasecmp(word, names[day], len) != 0 || (len != 3 && len != strlen(names[day])))) {
        day++;
    }
    return day;
}

bool lq_due_parse(const char *text, struct lq_due *ret_due)
{
    regmatch_t groups[GROUPS];
    struct lq_due due = {.is_given = true};
    uint32_t day = 0;
    regex_t syntax;
    bool is_match;

    LQ_CHECK(regcomp(&syntax, "^" BLANK "*" WEEKDAY TIME ZONE BLANK "*$",
                     REG_EXTENDED | REG_ICASE) == 0);
    is_match = regexec(&syntax, text, GROUPS, groups, 0) == 0;
    regfree(&syntax);
    due.has_weekday = is_match && len_of(groups[WEEKDAY_AT]) > 0;
    if (due.has_weekday) {
        day = weekday_of(text + groups[WEEKDAY_AT].rm_so, len_of(groups[WEEKDAY_AT]));
    }
    if (!is_match || day == 7 || len_of(groups[ZONE_AT]) > LQ_DUE_ZONE_MAX) {
        return false;
    }
    due.phase_s = day * LQ_DAY_S +
                  3600 * (uint32_t)strtoul(text + groups[HOUR_AT].rm_so, NULL, 10) +
                  60 * (uint32_t)strtoul(text + groups[MINUTE_AT].rm_so, NULL, 10);
    if (len_of(groups[ZONE_AT]) > 0) {
        const char *zone = text + groups[ZONE_AT].rm_so;
        size_t len = len_of(groups[ZONE_AT]);

        memcpy(due.zone, memchr(zone, '/', len) != NULL ? zone : "UTC", len);
    }
    *ret_due = due;
    return true;
}

bool lq_due_fits(const struct lq_due *due, uint32_t period_s)
{
    return due->has_weekday ? period_s == LQ_WEEK_S : period_s > 0 && LQ_DAY_S % period_s == 0;
}
