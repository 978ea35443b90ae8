#include "lq_zone.h"

#include "lq_check.h"

#include <limits.h>
#include <regex.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

/* More than any offset, so a local time is less than this far from its Unix time. */
#define TWO_DAYS_S INT64_C(172800)

/* ---- The variable TZ. */

#define RULE_NAME   "([A-Za-z]{3,}|<[-+A-Za-z0-9]{3,}>)"
#define RULE_TIME   "[-+]?[0-9]{1,3}(:[0-9]{1,2}){0,2}"
#define RULE_CHANGE ",(J?[0-9]{1,3}|M[0-9]{1,2}\\.[1-5]\\.[0-6])(/" RULE_TIME ")?"

static bool is_posix_rule(const char *zone)
{
    regex_t rule;
    bool is_match;

    LQ_CHECK(regcomp(&rule,
                     "^" RULE_NAME RULE_TIME "(" RULE_NAME "(" RULE_TIME
                     ")?(" RULE_CHANGE RULE_CHANGE ")?)?$",
                     REG_EXTENDED | REG_NOSUB) == 0);
    is_match = regexec(&rule, zone, 0, NULL, 0) == 0;
    regfree(&rule);
    return is_match;
}

static bool is_zone_file(const char *zone)
{
    const char *folder = getenv("TZDIR");
    char path[PATH_MAX], magic[4];
    bool is_zone;
    FILE *file;

    folder = folder == NULL || folder[0] == '\0' ? "/usr/share/zoneinfo" : folder;
    (void)snprintf(path, sizeof path, "%s/%s", zone[0] == '/' ? "" : folder, zone);
    file = fopen(path, "re");
    if (file == NULL) {
        return false;
    }
    is_zone = fread(magic, sizeof magic, 1, file) == 1 && memcmp(magic, "TZif", sizeof magic) == 0;
    (void)fclose(file);
    return is_zone;
}

bool lq_zone_is_known(const char *zone)
{
    zone = zone == NULL ? "" : zone + (zone[0] == ':');
    return zone[0] == '\0' || strcmp(zone, "UTC") == 0 || strcmp(zone, "Etc/UTC") == 0 ||
           is_zone_file(zone) || is_posix_rule(zone);
}

char *lq_zone_enter(const char *zone)
{
    const char *own = getenv("TZ");
    char *copy = own == NULL ? NULL : strdup(own);

    LQ_CHECK((own == NULL) == (copy == NULL));
    LQ_CHECK(zone[0] == '\0' || setenv("TZ", zone, 1) == 0);
    tzset();
    return copy;
}

void lq_zone_leave(char *own)
{
    LQ_CHECK((own == NULL ? unsetenv("TZ") : setenv("TZ", own, 1)) == 0);
    free(own);
    tzset();
}

/* ---- Conversions. */

int32_t lq_zone_offset_s(int64_t at_s)
{
    time_t at = (time_t)at_s;
    struct tm parts;

    LQ_CHECK(localtime_r(&at, &parts) != NULL);
    return (int32_t)parts.tm_gmtoff;
}

int64_t lq_zone_first_instant(int64_t local_s)
{
    int32_t before_s = lq_zone_offset_s(local_s - TWO_DAYS_S);
    int32_t after_s = lq_zone_offset_s(local_s + TWO_DAYS_S);
    int64_t at_s = local_s - (before_s > after_s ? before_s : after_s);

    while (at_s + lq_zone_offset_s(at_s) < local_s) {
        at_s++;
    }
    return at_s;
}
