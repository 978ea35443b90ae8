#include "lq_job_name.h"

#include "lq_holder_name.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DIGITS   "0123456789"
#define ZONE_LEN (sizeof " UTC+0900" - 1)

void lq_job_name_add_zone(char *name, size_t cap, int32_t offset_s)
{
    size_t len = strlen(name);
    int minutes = abs(offset_s) / 60;

    (void)snprintf(name + len, cap - len, " UTC%c%02d%02d", offset_s < 0 ? '-' : '+', minutes / 60,
                   minutes % 60);
}

/* Moves the zone from the end of `host` to the offset. */
static void split_zone(struct lq_job_name *name)
{
    size_t len = strlen(name->host);
    char *zone = name->host + (len < ZONE_LEN ? len : len - ZONE_LEN);

    name->has_offset = (strncmp(zone, " UTC+", 5) == 0 || strncmp(zone, " UTC-", 5) == 0) &&
                       strspn(zone + 5, DIGITS) == 4;
    if (name->has_offset) {
        int32_t number = (int32_t)strtol(zone + 4, NULL, 10);

        name->offset_s = number / 100 * 3600 + number % 100 * 60;
        *zone = '\0';
    }
}

/* Removes "/PID" from `host`, and moves what follows it to `program`. */
static void split_program(struct lq_job_name *name)
{
    char *slash = strchr(name->host, '/');
    size_t n_digits = slash == NULL ? 0 : strspn(slash + 1, DIGITS);
    const char *rest = n_digits == 0 ? NULL : slash + 1 + n_digits;

    if (rest != NULL && (*rest == ' ' || *rest == '\0')) {
        (void)snprintf(name->program, sizeof name->program, "%s", rest + (*rest == ' '));
        *slash = '\0';
    }
}

static struct lq_job_name parse(const char *text, size_t len)
{
    struct lq_job_name name = {0};

    (void)lq_name_sanitize((const uint8_t *)text, len, (uint8_t *)name.host); /* as servers do */
    split_zone(&name);
    if (strstr(name.host, LQ_JOB_NAME_ON) == NULL) {
        split_program(&name);
    }
    return name;
}

struct lq_job_name lq_job_name_parse(const char *name)
{
    return parse(name, strlen(name));
}

struct lq_job_name lq_job_name_parse_recorded(const char *name)
{
    size_t len = lq_name_len_without_address((const uint8_t *)name, strlen(name));
    size_t known_len = lq_name_known_len((const uint8_t *)name, len);

    return parse(name + known_len, len - known_len);
}
