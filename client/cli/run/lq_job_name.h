/* The holder name of a call with --once-per, such as "web-1/7349 nightly UTC+0900". The run's record keeps
 * it, so a later call can compare its own host, program and time zone with those of the latest run. */
#ifndef LQ_JOB_NAME_H
#define LQ_JOB_NAME_H

#include "lq_limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The room for the name without its zone. The server adds the client's identity and address, and then cuts
 * the name to LQ_NAME_MAX. */
#define LQ_JOB_NAME_MAX 120

/* Joins a name that the user has chosen to the host's. */
#define LQ_JOB_NAME_ON " on "

struct lq_job_name {
    char host[LQ_NAME_MAX + 1];    /* the whole name, unless that has the form "HOST/PID PROGRAM" */
    char program[LQ_NAME_MAX + 1]; /* empty if it has another form */
    bool has_offset;
    int32_t offset_s; /* east of UTC */
};

/* Appends the offset from UTC to `name`, which has room for `cap` bytes. */
void lq_job_name_add_zone(char *name, size_t cap, int32_t offset_s);

/* These parse a name as a client sends it, and as a record has it (lq_holder_name.h). Any text is valid. */
struct lq_job_name lq_job_name_parse(const char *name);
struct lq_job_name lq_job_name_parse_recorded(const char *name);

#endif
