/* What the hosts of a job run say about their job's schedule, by docs/internals/protocol.md, "Due times". */
#include "sim_job_run.h"

#define HOME_OFFSET_S 3600

struct sim_job_schedule sim_job_schedule_draw(struct sim_job_run *run, uint64_t period_ms,
                                              enum sim_job_timing timing)
{
    /* The odd second moves the due times of most periods. The second zone is as near as daylight saving. */
    static const int32_t offsets_s[] = {HOME_OFFSET_S - 3 * 3600 - 1, HOME_OFFSET_S - 3600 - 1};
    struct sim *sim = run->sim;
    struct sim_job_schedule schedule = {
        .period_ms = period_ms, .timing = timing, .offset_s = HOME_OFFSET_S};
    schedule.is_old = sim_percent(sim, run->old_hosts_percent);
    schedule.is_never_overdue = sim_percent(sim, 8);
    schedule.grace_s = (uint32_t)sim_between(sim, 1, 7200);
    if (run->has_other_zones && sim_percent(sim, 40)) {
        schedule.offset_s = offsets_s[sim_percent(sim, 25)];
    }
    if (schedule.is_old && timing == SIM_JOB_AT && sim_percent(sim, 50)) {
        schedule.timing = SIM_JOB_PERIODS;
    }
    return schedule;
}

uint64_t sim_job_schedule_due_ms(const struct sim_job_schedule *schedule, uint64_t clock_ms)
{
    uint64_t local_ms = clock_ms + (uint64_t)(INT64_C(1000) * schedule->offset_s);
    return clock_ms - local_ms % schedule->period_ms;
}

struct lq_run_step sim_job_schedule_step(const struct sim_job_schedule *schedule, uint64_t clock_ms)
{
    uint64_t period_ms = schedule->period_ms, lead_ms = period_ms / 12, next_ms = 0;
    struct lq_run_step step = {.launched_ms = clock_ms, .is_long = !schedule->is_old};
    switch (schedule->timing) {
    case SIM_JOB_AT:
        step.launched_ms = sim_job_schedule_due_ms(schedule, clock_ms + lead_ms);
        step.from_ms = step.launched_ms - lead_ms;
        step.to_ms = step.from_ms + period_ms;
        next_ms = step.launched_ms + period_ms;
        break;
    case SIM_JOB_ANY:
        step.from_ms = clock_ms - period_ms * 3 / 4;
        step.to_ms = clock_ms + period_ms * 3 / 4;
        next_ms = clock_ms + 3 * period_ms;
        break;
    case SIM_JOB_PERIODS:
        step.from_ms = sim_job_schedule_due_ms(schedule, clock_ms);
        step.to_ms = step.from_ms + period_ms;
        break;
    }
    if (step.is_long) {
        step.schedule = (struct lq_run_schedule){
            .next_ms = schedule->is_never_overdue ? 0 : next_ms,
            .grace_s = schedule->grace_s,
            .offset_s = schedule->timing == SIM_JOB_ANY ? LQ_RUN_NO_OFFSET : schedule->offset_s};
    }
    return step;
}
