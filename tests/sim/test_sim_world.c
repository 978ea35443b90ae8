/* Tests that the simulated world is realistic, so that simulator bugs are not blamed on the nodes.
 */
#include "lq_test.h"
#include "sim_world.h"

static struct sim *sim;

static void setup(void)
{
    struct sim_options options = {.seed = lq_test_seed(), .n_nodes = 3, .seconds = 60};
    sim = sim_new(&options);
}

/* Like setup, but without rolling upgrades, which restart nodes. */
static void setup_uniform(void)
{
    struct sim_options options = {
        .is_uniform = true, .seed = lq_test_seed(), .n_nodes = 3, .seconds = 60};
    sim = sim_new(&options);
}

static void teardown(void)
{
    sim_free(sim);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown);

/* ---- Peer connections. */

/* Returns whether both nodes have accepted the same connection. */
static bool are_linked(uint32_t a, uint32_t b)
{
    const struct sim_path *there = &sim->network.paths[a][b], *back = &sim->network.paths[b][a];
    return there->linked != 0 && there->linked == back->linked &&
           there->linked == there->connection && back->linked == back->connection;
}

static void run_until_linked(uint32_t a, uint32_t b)
{
    uint64_t latest_us = sim->now_us + 30 * SIM_S;
    while (!are_linked(a, b)) {
        ck_assert_uint_lt(sim->now_us, latest_us);
        sim_run_until(sim, sim->now_us + 10 * SIM_MS);
    }
}

/* Closes the connection between two nodes, and runs until a new one is established but its HELLO
 * messages have not arrived. */
static void run_until_redialed(uint32_t a, uint32_t b)
{
    uint64_t latest_us = sim->now_us + 30 * SIM_S, old;
    run_until_linked(a, b);
    old = sim->network.paths[a][b].connection;
    sim_network_close(sim, a, b);
    while (sim->network.paths[a][b].connection <= old) {
        ck_assert_uint_lt(sim->now_us, latest_us);
        sim_run_until(sim, sim->now_us + 1);
    }
    ck_assert(!are_linked(a, b));
}

/* If a HELLO were lost, only one end would consider the link up, and neither would redial. */
LQ_TEST(hello_on_blocked_path_is_delayed_not_lost)
{
    for (int round = 0; round < 4; round++) {
        sim->network.drops_blocked = round % 2 == 0;
        run_until_redialed(1, 2);
        sim_network_block(sim, 1, 2, true);
        sim_run_until(sim, sim->now_us + (round < 2 ? 1 : 20) * SIM_S);
        ck_assert(!are_linked(1, 2));
        sim_network_block(sim, 1, 2, false);
        run_until_linked(1, 2);
    }
    ck_assert(!sim_has_failed(sim));
}

/* ---- Lost disks. */

static void run_briefly(void)
{
    ck_assert_uint_lt(sim->now_us, sim->calm_us);
    sim_run_until(sim, sim->now_us + 10 * SIM_MS);
}

static void change_role(uint32_t node, enum sim_goal_kind kind)
{
    sim_operator_want(sim, &(struct sim_goal){.kind = kind, .node = node});
    while (sim->faults.n_goals > 0) {
        run_briefly();
    }
}

LQ_FIXTURE(.setup = setup_uniform, .teardown = teardown);

/* A paused leader still lists three voters after its successor has demoted it. Losing a voter's disk
 * now would leave the cluster without a quorum forever. */
LQ_TEST(no_disk_is_lost_while_the_leader_is_stale)
{
    uint32_t deposed, successor, third;

    sim_operator_start(sim);
    do { /* a disk may be lost only once the log is long enough */
        change_role(3, SIM_GOAL_STANDBY);
        change_role(3, SIM_GOAL_VOTER);
        sim_run_until(sim, sim->now_us + SIM_S);
    } while ((deposed = sim_leader(sim)) == 0 || !sim_operator_can_lose(sim, deposed));

    sim_node_pause(&sim->nodes[deposed]);
    while ((successor = sim_leader(sim)) == deposed) {
        run_briefly();
    }
    third = 1 + 2 + 3 - deposed - successor;
    change_role(deposed, SIM_GOAL_STANDBY);
    sim_network_block(sim, successor, third, true);
    sim_network_block(sim, third, successor, true);
    while (sim_leader(sim) != deposed) { /* the successor steps down for lack of a quorum */
        run_briefly();
    }
    ck_assert(!sim_operator_can_lose(sim, third));
}

/* ---- Coverage. */

LQ_FIXTURE(.timeout_s = 300);

LQ_TEST(some_watches_outlive_the_installation_of_a_snapshot)
{
    struct sim_options options = {
        .seed = lq_test_seed(), .n_nodes = 3, .seconds = 60, .profile = "outrun"};
    struct sim_result result = {0};
    for (int n = 0; result.n_watched_installs == 0; n++, options.seed++) {
        ck_assert_int_lt(n, 200);
        result = sim_run(&options);
        ck_assert(!result.has_failed);
    }
}
