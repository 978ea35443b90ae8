/* Tests --at and --once-per, from their text to the step. The zones are POSIX rules, so the tests need no tzdata. */
#include "lq_period.h"
#include "lq_test.h"
#include "lq_zone.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#define HOUR 3600
#define DAY  86400

#define PARIS     "CET-1CEST,M3.5.0,M10.5.0/3"           /* in 2026: March 29 and October 25 */
#define HAVANA    "CST5CDT,M3.2.0/0,M11.1.0/1"           /* skips and repeats midnight */
#define SANTIAGO  "<-04>4<-03>,M9.1.6/24,M4.1.6/24"      /* repeats the hour before midnight */
#define LORD_HOWE "<+1030>-10:30<+11>-11,M10.1.0,M4.1.0" /* shifts by half an hour */

static const char *const rules[][2] = {
    {"America/Havana", HAVANA},
    {"America/Los_Angeles", "PST8PDT,M3.2.0,M11.1.0"},
    {"America/New_York", "EST5EDT,M3.2.0,M11.1.0"},
    {"Asia/Kathmandu", "<+0545>-5:45"},
    {"Australia/Lord_Howe", LORD_HOWE},
    {"Europe/Berlin", PARIS},
    {"Europe/London", "GMT0BST,M3.5.0/1,M10.5.0"},
    {"Pacific/Auckland", "NZST-12NZDT,M9.5.0,M4.1.0/3"},
};

LQ_FIXTURE(.timeout_s = 60);

/* Returns why the command refuses a schedule, or NULL. Replaces the zone's name with its rule. */
static const char *read_schedule(const char *at, uint32_t period_s,
                                 struct lq_calendar *ret_calendar)
{
    static struct lq_calendar_problem problem;
    struct lq_due due;
    const char *refusal = lq_due_parse(at, &due);

    if (refusal != NULL) {
        return refusal;
    }
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        if (strcmp(due.zone, rules[i][0]) == 0) {
            (void)snprintf(due.zone, sizeof due.zone, "%s", rules[i][1]);
        }
    }
    if (!lq_zone_is_known(due.zone)) {
        return "unknown"; /* test_run_once_typed.py checks the command's own message */
    }
    return lq_calendar_init(ret_calendar, &due, period_s, &problem) ? NULL : problem.text;
}

/* Also makes `zone` that of the process. */
static struct lq_calendar calendar_of(const char *at, uint32_t period_s, const char *zone)
{
    struct lq_calendar calendar;

    ck_assert_int_eq(setenv("TZ", zone, 1), 0);
    ck_assert_ptr_null(read_schedule(at, period_s, &calendar));
    return calendar;
}

/* Returns the step as a server reads it. */
static struct lq_run_step step_at(const struct lq_calendar *calendar, uint64_t call_ms)
{
    struct lq_run_step step = lq_period_step(calendar, call_ms);
    uint8_t bytes[LQ_RUN_LONG_STEP_BYTES];

    ck_assert(lq_run_step_decode(bytes, lq_run_step_encode(&step, bytes), &step) && step.is_long);
    return step;
}

static uint64_t take_time(char **at)
{
    struct tm parts = {0};

    *at = strptime(*at, " %Y-%m-%dT%H:%M:%SZ", &parts);
    ck_assert_ptr_nonnull(*at);
    return 1000 * (uint64_t)timegm(&parts);
}

static uint64_t utc_ms(const char *text)
{
    char copy[32], *at = copy;

    (void)snprintf(copy, sizeof copy, "%s", text);
    return take_time(&at);
}

/* ---- The table that all clients share. */

static void check_step(const char *at, const struct lq_calendar *calendar, char *columns)
{
    char *rest = columns;
    uint64_t call_ms = take_time(&rest), due_ms = take_time(&rest), next_ms = take_time(&rest);
    uint64_t lead_ms = 1000 * strtoull(rest, &rest, 10);
    long offset_s = strtol(rest, &rest, 10);
    uint64_t to_ms = next_ms - lead_ms > due_ms ? next_ms - lead_ms : due_ms + 1;
    struct lq_run_step step = step_at(calendar, call_ms);

    ck_assert_msg(*rest == '\0' && step.launched_ms == due_ms && step.from_ms == due_ms - lead_ms &&
                      step.to_ms == to_ms && step.schedule.next_ms == next_ms &&
                      step.schedule.offset_s == offset_s,
                  "%s:%s", at, columns);
}

static void check_row(char *row)
{
    char *at = row + 1, *rest = strrchr(row, '"');
    struct lq_calendar calendar;
    const char *refusal;

    *rest = '\0';
    refusal = read_schedule(at, (uint32_t)strtoul(rest + 1, &rest, 10), &calendar);
    rest += strspn(rest, " ");
    if (strncmp(rest, "refused ", strlen("refused ")) == 0) {
        rest += strlen("refused");
        rest += strspn(rest, " ");
        ck_assert_msg(refusal != NULL && strstr(refusal, rest) != NULL, "%s: %s", at, rest);
    } else {
        ck_assert_msg(refusal == NULL, "%s: %s", at, refusal);
        check_step(at, &calendar, rest);
    }
}

LQ_TEST(due_times_and_refusals_are_those_of_the_shared_table)
{
    FILE *table = fopen(LQ_SOURCE_DIR "/tests/clients/due_times.txt", "re");
    char row[500];
    int n_rows = 0;

    ck_assert(table != NULL && setenv("TZ", "JST-9", 1) == 0 &&
              setenv("TZDIR", "/dev/null", 1) == 0);
    while (fgets(row, sizeof row, table) != NULL) {
        row[strcspn(row, "\n")] = '\0';
        if (row[0] == '"') {
            check_row(row);
            n_rows++;
        }
    }
    ck_assert(fclose(table) == 0 && n_rows > 400);
    ck_assert_str_eq(getenv("TZ"), "JST-9");
}

/* ---- What the table leaves out. */

LQ_TEST(schedule_without_a_zone_follows_the_process)
{
    struct lq_calendar calendar = calendar_of("Sun 02:00", DAY, "JST-9");
    struct lq_run_step step = step_at(&calendar, utc_ms("2026-01-10T18:00:00Z"));

    ck_assert_uint_eq(step.launched_ms, utc_ms("2026-01-10T17:00:00Z"));
    ck_assert_int_eq(step.schedule.offset_s, 9 * HOUR);
}

LQ_TEST(any_dates_a_run_by_its_call)
{
    struct lq_calendar calendar = calendar_of(" ANY\n", 420, "JST-9");
    uint64_t call_ms = utc_ms("2026-01-10T18:00:00Z") + 7;
    struct lq_run_step step = step_at(&calendar, call_ms);

    ck_assert(step.launched_ms == call_ms && step.from_ms == call_ms - 315000 &&
              step.to_ms == call_ms + 315000);
    ck_assert(step.schedule.next_ms == call_ms + 1260000 &&
              step.schedule.offset_s == LQ_RUN_NO_OFFSET);
}

LQ_TEST(period_may_be_as_long_as_the_gap_that_its_refusal_names)
{
    static const struct {
        const char *at, *gap;
        uint32_t gap_s;
    } schedules[] = {{"09:00,17:30", "than 8 h 30 min,", 8 * HOUR + 1800},
                     {"00:30,23:30", "than 1 h,", HOUR},
                     {"Mon,Thu 02:00", "than 3 d,", 3 * DAY},
                     {"1st 02:00", "than 28 d,", 28 * DAY},
                     {"Oct 1st 02:00", "than 365 d,", 365 * DAY}};
    struct lq_calendar calendar;

    for (size_t i = 0; i < sizeof schedules / sizeof *schedules; i++) {
        const char *refusal = read_schedule(schedules[i].at, schedules[i].gap_s + 1, &calendar);

        ck_assert_msg(refusal != NULL && strstr(refusal, schedules[i].gap) != NULL, "%s",
                      schedules[i].at);
        ck_assert_ptr_null(read_schedule(schedules[i].at, schedules[i].gap_s, &calendar));
    }
}

LQ_TEST(longest_list_of_times_fits)
{
    char at[LQ_DUE_TEXT_MAX + 1] = "";
    struct lq_calendar calendar;

    for (int i = 0; i < LQ_DUE_SPANS_MAX; i++) {
        (void)snprintf(at + strlen(at), sizeof at - strlen(at), "%s0:%02d", i == 0 ? "" : ",", i);
    }
    calendar = calendar_of(at, 60, "UTC");
    ck_assert_uint_eq(step_at(&calendar, utc_ms("2026-01-10T12:00:00Z")).launched_ms,
                      utc_ms("2026-01-10T00:39:00Z"));
}

/* Otherwise two hosts could disagree on whether their calls belong together. */
LQ_TEST(windows_partition_a_year)
{
    static const char *const zones[] = {PARIS, HAVANA, SANTIAGO, LORD_HOWE};
    static const struct {
        const char *at;
        uint32_t period_s;
    } schedules[] = {{"00:00", 80 * 60},
                     {"00:00", 2 * HOUR},
                     {"00:00", DAY},
                     {"Sat-Sun 00:15,02:30,23:30", 1800}};
    uint64_t end_ms = utc_ms("2027-01-01T00:00:00Z");

    for (size_t i = 0; i < 16; i++) {
        struct lq_calendar calendar =
            calendar_of(schedules[i % 4].at, schedules[i % 4].period_s, zones[i / 4]);
        struct lq_run_step step = step_at(&calendar, utc_ms("2026-01-01T00:00:00Z"));
        bool is_partition = true;

        while (is_partition && step.to_ms < end_ms) {
            uint64_t from_ms = step.to_ms;

            step = lq_period_step(&calendar, from_ms);
            is_partition = step.from_ms == from_ms && step.to_ms > from_ms;
            for (uint64_t back_ms = 1; back_ms < step.to_ms - from_ms; back_ms += 1700000) {
                struct lq_run_step same = lq_period_step(&calendar, step.to_ms - back_ms);
                is_partition = is_partition && same.from_ms == from_ms && same.to_ms == step.to_ms;
            }
        }
        ck_assert_msg(is_partition, "%s, %u s, at %llu", zones[i / 4], calendar.period_s,
                      (unsigned long long)step.launched_ms);
    }
}

LQ_TEST(host_without_a_clock_has_a_valid_window)
{
    struct lq_calendar calendar = calendar_of("00:00", DAY, "PST8");

    ck_assert_uint_eq(step_at(&calendar, 1).to_ms, 8 * HOUR * 1000 - 300000);
    calendar = calendar_of("Feb 29th 00:00", DAY, "JST-9");
    ck_assert_uint_eq(step_at(&calendar, 1).from_ms, 0);
    calendar = calendar_of("any", LQ_DUE_PERIOD_MAX_S, "UTC");
    ck_assert_uint_eq(step_at(&calendar, 1).from_ms, 0);
}

/* ---- Known zones. */

LQ_TEST(zones_without_tzdata)
{
    static const char *const known[] = {"",     ":",       "UTC", ":UTC",   "Etc/UTC",
                                        "UTC0", "EST5EDT", PARIS, SANTIAGO, LORD_HOWE};
    static const char *const unknown[] = {
        "Europe/Paris", ":Europe/Paris",    "CET", "Etc/GMT+5", "utc", "UTC ", "+2",
        "UTC0\r",       "CET-1CEST,M3.5.0", "/",   "/dev/null"};

    ck_assert_int_eq(setenv("TZDIR", "/dev/null", 1), 0);
    ck_assert(lq_zone_is_known(NULL));
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        ck_assert_msg(lq_zone_is_known(known[i]), "%s", known[i]);
    }
    for (size_t i = 0; i < sizeof unknown / sizeof *unknown; i++) {
        ck_assert_msg(!lq_zone_is_known(unknown[i]), "%s", unknown[i]);
    }
}

LQ_TEST(zone_files)
{
    char path[] = ":/tmp/lq-zone_XXXXXX";
    int fd = mkstemp(path + 1);
    bool is_empty_known = lq_zone_is_known(path), are_all_known;

    ck_assert_int_eq(write(fd, "TZif2", 5), 5);
    ck_assert_int_eq(setenv("TZDIR", "/tmp", 1), 0);
    are_all_known =
        lq_zone_is_known(path) && lq_zone_is_known(path + 1) && lq_zone_is_known(path + 6);
    ck_assert(close(fd) == 0 && unlink(path + 1) == 0);
    ck_assert(!is_empty_known && are_all_known);
}
