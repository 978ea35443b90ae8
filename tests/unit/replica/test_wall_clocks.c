/* Tests the median of the members' wall clocks. The rig's wall clock stands still. */
#include "lq_test.h"
#include "replica_fixture.h"

#define MINUTE_MS INT64_C(60000)

LQ_FIXTURE(.setup = set_up_serving, .teardown = tear_down);

static struct lq_wall_clocks clocks_of(uint32_t id)
{
    return lq_replica_wall_clocks(replica_of(id),
                                  (nodes.wall_us + (uint64_t)nodes.nodes[id].wall_error_us) / 1000);
}

/* Returns the error of a node's median, in whole minutes. */
static int64_t error_of(uint32_t id)
{
    return (int64_t)(clocks_of(id).median_ms - nodes.wall_us / 1000) / MINUTE_MS;
}

static void set_error(uint32_t id, int64_t minutes)
{
    nodes.nodes[id].wall_error_us = minutes * MINUTE_MS * 1000;
    lq_nodes_advance(&nodes, 2000);
}

LQ_TEST(a_node_that_is_cut_off_still_knows_that_it_is_behind)
{
    set_error(3, -10);
    lq_nodes_partition(&nodes, 3, true);
    lq_nodes_advance(&nodes, 5000);
    ck_assert_uint_eq(clocks_of(3).n, 1);
    ck_assert_int_eq(error_of(3), 0);
}

LQ_TEST(the_old_reports_of_a_paused_machine_do_not_set_its_time_back)
{
    lq_nodes_partition(&nodes, 3, true);
    lq_nodes_advance(&nodes, 5000);
    nodes.wall_us += 20 * MINUTE_MS * 1000;
    ck_assert_int_eq(error_of(3), 0);
}

LQ_TEST(a_dead_node_that_was_ahead_is_outvoted)
{
    set_error(3, 10);
    lq_nodes_kill(&nodes, 3);
    lq_nodes_advance(&nodes, 5000);
    ck_assert_int_eq(error_of(1), 0);
    ck_assert_int_eq(error_of(2), 0);
}
