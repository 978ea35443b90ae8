/* Tests the simulator's checks of watch events. The origin opens at entry 1, and the key is granted
 * at 2 and released at 4. */
#include "test_sim_rig.h"

LQ_FIXTURE(.setup = setup, .teardown = teardown);

static struct sim_watch watch;

static void report(uint64_t revision, uint16_t holders)
{
    sim_checks_watch_event(
        checks, &watch,
        &(struct lq_frame){.instance = 9, .revision = revision, .holders = holders});
}

static void watch_a_release(void)
{
    (void)hold(1);
    watch = (struct sim_watch){.node = 2, .key = 3};
    sim_checks_watch_sent(checks, &watch);
    apply(command_of(LQ_COMMAND_WHO, 0, 0));
    apply(command_of(LQ_COMMAND_RELEASE, 0, 1));
    apply(command_of(LQ_COMMAND_WHO, 0, 0));
}

static const struct {
    uint64_t first, second;
    uint16_t first_holders, second_holders;
    const char *error;
} event_pairs[] = {
    {3, 5, 1, 0, ""},
    {1, 5, 0, 0, "is older than the request"},
    {3, 4, 1, 1, "differs from the model"},
    {4, 3, 0, 1, "does not increase"},
    {4, 4, 0, 0, "does not increase"},
    {4, 5, 0, 0, "follows no change"},
    {3, 6, 1, 0, "is not part of"},
};

LQ_TABLE_TEST(checks_events, event_pairs)
{
    watch_a_release();
    report(event_pairs[_i].first, event_pairs[_i].first_holders);
    report(event_pairs[_i].second, event_pairs[_i].second_holders);
    if (event_pairs[_i].error[0] == '\0') {
        passes();
    } else {
        fails(event_pairs[_i].error);
    }
}

/* The nodes' timeouts were long during the first period, whatever the second is like. */
LQ_TEST(allows_late_event_across_two_periods_of_slow_disks)
{
    watch_a_release();
    report(3, 1);
    sim_checks_slow_commits(checks, 8 * SIM_S);
    sim_checks_watch_alive(checks, &watch, SIM_S);
    sim_checks_watch_alive(checks, &watch, 10 * SIM_S);
    sim_checks_slow_commits(checks, 100 * SIM_MS);
    sim_checks_watch_alive(checks, &watch, SIM_S);
    passes();
    sim.now_us += 100 * SIM_S;
    sim_checks_watch_alive(checks, &watch, 90 * SIM_S);
    fails("has left a watch");
}

LQ_TEST(detects_missing_event)
{
    watch_a_release();
    report(3, 1);
    sim_checks_watch_alive(checks, &watch, SIM_S);
    sim_checks_watch_alive(checks, &watch, 5 * SIM_S);
    passes();
    sim_checks_watch_alive(checks, &watch, SIM_MS);
    fails("has left a watch");
}
