/* Tests the periods of --once-per. The zones are POSIX rules, so the tests need no tzdata. */
#include "lq_period.h"
#include "lq_test.h"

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

#define LONDON "GMT0BST,M3.5.0/1,M10.5.0"

static const struct lq_due midnight; /* no --at */

static uint64_t utc_ms(const char *text)
{
    struct tm parts = {0};
    ck_assert_ptr_nonnull(strptime(text, "%Y-%m-%d %H:%M:%S", &parts));
    return 1000 * (uint64_t)timegm(&parts);
}

static struct lq_run_step step_at(const char *zone, uint32_t period_s, uint64_t at_ms)
{
    uint8_t bytes[LQ_RUN_LONG_STEP_BYTES];
    struct lq_run_step step;

    ck_assert_int_eq(setenv("TZ", zone, 1), 0);
    step = lq_period_step(period_s, &midnight, at_ms);
    ck_assert(lq_run_step_decode(bytes, lq_run_step_encode(&step, bytes), &step));
    ck_assert_uint_eq(step.launched_ms, at_ms);
    return step;
}

/* All times are in UTC. The window's bounds are given without their lead of 5 s. */
static void expect(const char *zone, uint32_t period_s, const char *at, const char *from,
                   const char *to)
{
    struct lq_run_step step = step_at(zone, period_s, utc_ms(at));
    ck_assert_uint_eq(step.from_ms, utc_ms(from) - 5000);
    ck_assert_uint_eq(step.to_ms, utc_ms(to) - 5000);
}

LQ_TEST(periods_follow_local_time)
{
    expect("UTC0", DAY, "2026-01-10 02:00:00", "2026-01-10 00:00:00", "2026-01-11 00:00:00");
    expect("JST-9", DAY, "2026-01-10 16:00:00", "2026-01-10 15:00:00", "2026-01-11 15:00:00");
    expect("PST8", DAY, "2026-01-10 02:00:00", "2026-01-09 08:00:00", "2026-01-10 08:00:00");
    expect("IST-5:30", HOUR, "2026-01-10 02:00:00", "2026-01-10 01:30:00", "2026-01-10 02:30:00");
}

LQ_TEST(periods_begin_early)
{
    uint64_t midnight_ms = utc_ms("2026-01-10 00:00:00");
    ck_assert_uint_eq(step_at("UTC0", DAY, midnight_ms - 5000).from_ms, midnight_ms - 5000);
    ck_assert_uint_eq(step_at("UTC0", DAY, midnight_ms - 5001).to_ms, midnight_ms - 5000);
    ck_assert_uint_eq(step_at("UTC0", 6, midnight_ms - 500).from_ms, midnight_ms - 500);
    ck_assert_uint_eq(step_at("UTC0", 6, midnight_ms - 501).to_ms, midnight_ms - 500);
}

LQ_TEST(long_periods_stretch_and_shrink_with_daylight_saving)
{
    expect(PARIS, DAY, "2026-03-29 12:00:00", "2026-03-28 23:00:00", "2026-03-29 22:00:00");
    expect(PARIS, DAY, "2026-10-25 12:00:00", "2026-10-24 22:00:00", "2026-10-25 23:00:00");
    expect(PARIS, 2 * HOUR, "2026-03-29 01:00:00", "2026-03-29 01:00:00", "2026-03-29 02:00:00");
    expect(PARIS, 2 * HOUR, "2026-10-25 01:30:00", "2026-10-25 00:00:00", "2026-10-25 03:00:00");
    expect(HAVANA, DAY, "2026-11-01 05:30:00", "2026-11-01 04:00:00", "2026-11-02 05:00:00");
}

LQ_TEST(repeated_hour_counts_twice_for_short_periods)
{
    expect(PARIS, HOUR, "2026-10-25 00:30:00", "2026-10-25 00:00:00", "2026-10-25 01:00:00");
    expect(PARIS, HOUR, "2026-10-25 01:30:00", "2026-10-25 01:00:00", "2026-10-25 02:00:00");
}

/* Returns false if the command refuses the value. Otherwise it replaces the zone's name with its rule. */
static bool parse_due(const char *at, uint32_t period_s, struct lq_due *ret_due)
{
    static const char *const rules[][2] = {
        {"Europe/London", LONDON}, {"America/Havana", HAVANA}, {"Australia/Lord_Howe", LORD_HOWE}};

    if (!lq_due_parse(at, ret_due)) {
        return false;
    }
    for (size_t i = 0; i < sizeof rules / sizeof *rules; i++) {
        if (strcmp(ret_due->zone, rules[i][0]) == 0) {
            (void)snprintf(ret_due->zone, sizeof ret_due->zone, "%s", rules[i][1]);
        }
    }
    return lq_due_fits(ret_due, period_s) && lq_period_is_known_zone(ret_due->zone);
}

static const char *take_time(const char *text, uint64_t *ret_ms)
{
    struct tm parts = {0};

    text = strptime(text, " %Y-%m-%dT%H:%M:%SZ", &parts);
    ck_assert_ptr_nonnull(text);
    *ret_ms = 1000 * (uint64_t)timegm(&parts);
    return text;
}

static void check_row(char *row)
{
    char *rest = strrchr(row, '"');
    uint32_t period_s;
    uint64_t call_ms, due_ms, next_ms, lead_ms;
    struct lq_due due;
    struct lq_run_step step;

    *rest = '\0';
    period_s = (uint32_t)strtoul(rest + 1, &rest, 10);
    ck_assert_msg(parse_due(row + 1, period_s, &due) == (*rest != '\n'), "%s %u", row, period_s);
    if (*rest != '\n') {
        lead_ms =
            1000 *
            strtoull(take_time(take_time(take_time(rest, &call_ms), &due_ms), &next_ms), NULL, 10);
        step = lq_period_step(period_s, &due, call_ms);
        ck_assert_msg(step.launched_ms == due_ms && step.from_ms == due_ms - lead_ms &&
                          step.to_ms == next_ms - lead_ms,
                      "%s%s", row, rest);
    }
}

LQ_TEST(due_times_are_those_of_the_shared_table)
{
    FILE *table = fopen(LQ_SOURCE_DIR "/tests/clients/due_times.txt", "re");
    char row[200];
    int n_rows = 0;

    ck_assert(table != NULL && setenv("TZ", "JST-9", 1) == 0);
    while (fgets(row, sizeof row, table) != NULL) {
        if (row[0] == '"') {
            check_row(row);
            n_rows++;
        }
    }
    ck_assert(fclose(table) == 0 && n_rows > 50);
    ck_assert_str_eq(getenv("TZ"), "JST-9");
}

static bool is_late(uint32_t period_s, const char *run, const char *call)
{
    struct lq_run_step step = step_at("UTC0", period_s, utc_ms(call));
    return lq_period_is_late_for(period_s, &step, utc_ms(run));
}

LQ_TEST(call_is_late_for_a_run_within_the_slack)
{
    ck_assert(is_late(DAY, "2026-01-09 23:59:00", "2026-01-10 00:04:00"));
    ck_assert(!is_late(DAY, "2026-01-09 23:59:00", "2026-01-10 00:04:01"));
    ck_assert(is_late(HOUR, "2026-01-10 10:59:00", "2026-01-10 11:01:00"));
    ck_assert(!is_late(HOUR, "2026-01-10 10:59:00", "2026-01-10 11:01:01"));
    ck_assert(!is_late(60, "2026-01-10 10:59:00", "2026-01-10 11:00:00"));
    ck_assert(!is_late(DAY, "2026-01-10 00:00:00", "2026-01-10 00:00:10"));
}

/* The run's zone is `hours` east of UTC. */
static bool repeats(uint32_t period_s, const char *run, int hours, const char *call,
                    const char *zone)
{
    struct lq_run_step step = step_at(zone, period_s, utc_ms(call));
    return lq_period_repeats_other_zone(period_s, &step, utc_ms(run), hours * HOUR);
}

LQ_TEST(same_local_time_in_another_zone_repeats_the_run)
{
    ck_assert(repeats(DAY, "2026-01-10 02:00:00", 0, "2026-01-10 07:05:00", "EST5"));
    ck_assert(repeats(DAY, "2026-01-10 02:00:00", 0, "2026-01-10 06:55:00", "EST5"));
    ck_assert(repeats(DAY, "2026-01-09 15:00:00", 9, "2026-01-10 10:00:00", "HST10"));
    ck_assert(repeats(HOUR, "2026-01-10 02:00:00", 0, "2026-01-10 02:30:00", "IST-5:30"));
}

LQ_TEST(other_calls_in_another_zone_do_not)
{
    ck_assert(!repeats(DAY, "2026-01-10 02:00:00", 0, "2026-01-10 07:05:01", "EST5"));
    ck_assert(!repeats(DAY, "2026-01-10 02:00:00", 0, "2026-01-11 02:00:00", "EST5"));
    ck_assert(!repeats(DAY, "2026-01-10 02:00:00", 0, "2026-01-11 07:00:00", "EST5"));
    ck_assert(!repeats(DAY, "2026-01-10 01:00:00", 1, "2026-01-10 02:00:00", "UTC0"));
    ck_assert(!repeats(HOUR, "2026-01-10 02:58:00", 0, "2026-01-10 03:00:00", "EST5"));
}

LQ_TEST(next_night_in_a_zone_further_east_is_no_repeat)
{
    ck_assert(!repeats(DAY, "2026-01-10 02:00:00", 0, "2026-01-11 01:00:00", PARIS));
}

LQ_TEST(daylight_saving_is_no_other_zone)
{
    ck_assert(!repeats(DAY, "2026-03-28 03:00:00", 1, "2026-03-29 02:00:00", PARIS));
    ck_assert(!repeats(DAY, "2026-10-24 02:00:00", 2, "2026-10-25 03:00:00", PARIS));
    /* The attempt whose name the record has took over after the change. */
    ck_assert(!repeats(DAY, "2026-03-28 22:00:00", 2, "2026-03-29 22:00:00", PARIS));
}

LQ_FIXTURE(.timeout_s = 60);

/* Otherwise two hosts could disagree on whether their calls belong together. */
LQ_TEST(long_periods_partition_a_year)
{
    static const char *const zones[] = {PARIS, HAVANA, SANTIAGO, LORD_HOWE};
    static const uint32_t periods[] = {80 * 60, 2 * HOUR, DAY};
    uint64_t end_ms = utc_ms("2027-01-01 00:00:00");

    for (size_t i = 0; i < 12; i++) {
        uint32_t period_s = periods[i % 3];
        struct lq_run_step step = step_at(zones[i / 3], period_s, utc_ms("2026-01-01 00:00:00"));
        bool is_partition = true;
        while (is_partition && step.to_ms < end_ms) {
            uint64_t from_ms = step.to_ms;
            step = lq_period_step(period_s, &midnight, from_ms);
            is_partition = step.from_ms == from_ms && step.to_ms > from_ms;
            for (uint64_t back_ms = 1; back_ms < step.to_ms - from_ms; back_ms += 1700000) {
                struct lq_run_step same = lq_period_step(period_s, &midnight, step.to_ms - back_ms);
                is_partition = is_partition && same.from_ms == from_ms && same.to_ms == step.to_ms;
            }
        }
        ck_assert_msg(is_partition, "%s, %u s, at %llu", zones[i / 3], period_s,
                      (unsigned long long)step.launched_ms);
    }
}

LQ_TEST(host_without_a_clock_has_a_valid_window)
{
    ck_assert_uint_eq(step_at("JST-9", DAY, 1).from_ms, 0);
    ck_assert_uint_eq(step_at("PST8", DAY, 1).to_ms, 8 * HOUR * 1000 - 5000);
}

LQ_TEST(zones_without_tzdata)
{
    static const char *const known[] = {"",     ":",       "UTC", ":UTC",   "Etc/UTC",
                                        "UTC0", "EST5EDT", PARIS, SANTIAGO, LORD_HOWE};
    static const char *const unknown[] = {
        "Europe/Paris", ":Europe/Paris",    "CET", "Etc/GMT+5", "utc", "UTC ", "+2",
        "UTC0\r",       "CET-1CEST,M3.5.0", "/",   "/dev/null"};

    ck_assert_int_eq(setenv("TZDIR", "/dev/null", 1), 0);
    ck_assert(lq_period_is_known_zone(NULL));
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        ck_assert_msg(lq_period_is_known_zone(known[i]), "%s", known[i]);
    }
    for (size_t i = 0; i < sizeof unknown / sizeof *unknown; i++) {
        ck_assert_msg(!lq_period_is_known_zone(unknown[i]), "%s", unknown[i]);
    }
}

LQ_TEST(zone_files)
{
    char path[] = ":/tmp/lq-zone_XXXXXX";
    int fd = mkstemp(path + 1);
    bool is_empty_known = lq_period_is_known_zone(path), are_all_known;

    ck_assert_int_eq(write(fd, "TZif2", 5), 5);
    ck_assert_int_eq(setenv("TZDIR", "/tmp", 1), 0);
    are_all_known = lq_period_is_known_zone(path) && lq_period_is_known_zone(path + 1) &&
                    lq_period_is_known_zone(path + 6);
    ck_assert(close(fd) == 0 && unlink(path + 1) == 0);
    ck_assert(!is_empty_known && are_all_known);
}
