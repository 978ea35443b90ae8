/* Fuzzes --at. An input is "PERIOD CALL AT", with the period and the call's Unix time in seconds. Each accepted
 * schedule must give a step that a server accepts, whose window contains the call and its due time, and whose
 * local due times are at least a period apart. */
#include "lq_check.h"
#include "lq_mem.h"
#include "lq_period.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

#define CALL_MAX_S UINT64_C(7258118400) /* the year 2200 */

/* Rules stand in for the names of zones, so that an input means the same on every machine. They skip and repeat
 * 02:00, midnight, and half an hour. */
static void choose_rule(struct lq_due *due)
{
    static const char *const rules[] = {"UTC0", "CET-1CEST,M3.5.0,M10.5.0/3",
                                        "CST5CDT,M3.2.0/0,M11.1.0/1",
                                        "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0"};
    size_t len = strlen(due->zone);

    LQ_CHECK(len <= LQ_DUE_ZONE_MAX && due->zone[0] != '/' && strchr(due->zone, '.') == NULL);
    (void)snprintf(due->zone, sizeof due->zone, "%s", rules[len % 4]);
}

static void check_calendar(const struct lq_calendar *calendar, int64_t local_s)
{
    int64_t latest_s = lq_calendar_latest(calendar, local_s);
    int64_t next_s = lq_calendar_next(calendar, local_s);

    LQ_CHECK(latest_s <= local_s && local_s < next_s && next_s - latest_s >= calendar->period_s);
    LQ_CHECK(lq_calendar_next(calendar, latest_s) == next_s);
    LQ_CHECK(lq_calendar_latest(calendar, next_s - 1) == latest_s);
}

static void check_step(const struct lq_calendar *calendar, uint64_t call_ms)
{
    struct lq_run_step step = lq_period_step(calendar, call_ms);
    uint8_t bytes[LQ_RUN_LONG_STEP_BYTES];

    LQ_CHECK(lq_run_step_decode(bytes, lq_run_step_encode(&step, bytes), &step));
    LQ_CHECK(step.from_ms <= step.launched_ms && step.launched_ms < step.to_ms);
    LQ_CHECK(step.from_ms <= call_ms && call_ms < step.to_ms);
    LQ_CHECK(step.schedule.next_ms >= step.to_ms);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    char *text = lq_malloc(len + 1), *at;
    struct lq_calendar_problem problem;
    struct lq_calendar calendar;
    struct lq_due due;
    uint32_t period_s;
    uint64_t call_s;

    memcpy(text, bytes, len);
    text[len] = '\0';
    period_s = 1 + (uint32_t)((strtoull(text, &at, 10) - 1) % (uint64_t)LQ_DUE_PERIOD_MAX_S);
    call_s = strtoull(at, &at, 10) % CALL_MAX_S;
    if (lq_due_parse(at, &due) == NULL) {
        choose_rule(&due);
        if (lq_calendar_init(&calendar, &due, period_s, &problem)) {
            check_step(&calendar, 1000 * call_s + 1);
            if (!due.is_any) {
                check_calendar(&calendar, (int64_t)call_s);
            }
        }
    }
    lq_free(text);
    return 0;
}
