/* Tests that job runs reach every verdict, and every event of enum sim_job_event. Otherwise their
 * checks could pass for lack of cases. */
#include "lq_test.h"
#include "sim_job_run.h"

#include <inttypes.h>
#include <stdio.h>

static bool has_seen_all(const struct sim_job_counts *counts)
{
    const uint64_t *finish = counts->verdicts[LQ_STEP_FINISH];
    const uint64_t *forget = counts->verdicts[LQ_STEP_FORGET];
    for (size_t verdict = 0; verdict <= LQ_VERDICT_FULL; verdict++) {
        if (counts->verdicts[LQ_STEP_BEGIN][verdict] +
                counts->verdicts[LQ_STEP_TAKE_OVER][verdict] ==
            0) {
            return false;
        }
    }
    for (size_t event = 0; event < SIM_N_JOB_EVENTS; event++) {
        if (counts->events[event] == 0) {
            return false;
        }
    }
    return finish[LQ_VERDICT_OK] > 0 && finish[LQ_VERDICT_NOT_HOLDER] > 0 &&
           forget[LQ_VERDICT_OK] > 0 && forget[LQ_VERDICT_NOT_HOLDER] > 0 &&
           forget[LQ_VERDICT_NO_RECORD] > 0;
}

static void add_counts(struct sim_job_counts *sum, const struct sim_job_counts *counts)
{
    for (size_t kind = LQ_STEP_BEGIN; kind <= LQ_STEP_FORGET; kind++) {
        for (size_t verdict = 0; verdict <= LQ_VERDICT_NO_RECORD; verdict++) {
            sum->verdicts[kind][verdict] += counts->verdicts[kind][verdict];
        }
    }
    for (size_t event = 0; event < SIM_N_JOB_EVENTS; event++) {
        sum->events[event] += counts->events[event];
    }
}

static void print_counts(const char *name, const uint64_t *counts, size_t n)
{
    printf("%s:", name);
    for (size_t i = 0; i < n; i++) {
        printf(" %" PRIu64, counts[i]);
    }
    printf("\n");
}

/* No timeout, because the run time depends on LQ_SEEDS. */
LQ_FIXTURE(.timeout_s = LQ_NO_TIMEOUT);

/* LQ_SEEDS sets a minimum number of runs. */
LQ_TEST(job_runs_reach_every_verdict_and_event)
{
    static const char *const kinds[] = {NULL, "begin", "take-over", "finish", "forget"};
    struct sim_options options = {
        .seed = lq_test_seed(), .seconds = 60, .scenario = SIM_JOB_SCENARIO};
    uint64_t n = 0, n_min = lq_test_number("LQ_SEEDS", 1);
    struct sim_job_counts sum = {0};
    for (; n < n_min || (!has_seen_all(&sum) && n < 1000); n++, options.seed++) {
        struct sim_result result = sim_run(&options);
        ck_assert_msg(!result.has_failed, "seed %" PRIu64 " failed", options.seed);
        add_counts(&sum, &result.jobs);
    }
    print_counts("job runs", &n, 1);
    for (size_t kind = LQ_STEP_BEGIN; kind <= LQ_STEP_FORGET; kind++) {
        print_counts(kinds[kind], sum.verdicts[kind], LQ_VERDICT_NO_RECORD + 1);
    }
    print_counts("events", sum.events, SIM_N_JOB_EVENTS);
    ck_assert(has_seen_all(&sum));
}
