/* Tests runs through the log, mostly on a follower. */
#include "lq_replica_impl.h"
#include "lq_table_runs.h"
#include "lq_test.h"
#include "support/replica_fixture.h"

static void ask(struct lq_rig_client *client, const char *requests, const char *responses)
{
    lq_rig_send_text(client, "%s", requests);
    lq_nodes_advance(&nodes, 50);
    LQ_RECEIVES(client, responses);
}

static struct lq_rig_client *holder_at(uint32_t node)
{
    struct lq_rig_client *client = lq_nodes_connect(&nodes, node);
    ask(client, "I web; A 0 200 1 key", "A 1 1 key");
    return client;
}

static size_t n_records(uint32_t node)
{
    return lq_table_count_runs(replica_of(node)->table);
}

LQ_FIXTURE(.setup = set_up_serving, .teardown = tear_down, .timeout_s = 60);

/* The leader's outcome has only the verdict. */
LQ_TEST(a_lagging_follower_answers_from_its_own_table)
{
    struct lq_rig_client *holder = holder_at(3), *client = lq_nodes_connect(&nodes, 2);
    nodes.filter = no_entries_to_two;
    ask(holder, "r 1 2 begin 5500 key", "r 2 ok, 5500 0 1 256 '? web' key");
    ask(client, "r 0 3 begin 5600 key; A 0 60 4 other", "A 2 4 other");
    ask(holder, "r 1 5 finish 5500 0 key", "r 5 ok, 5500 5500 1 0 '? web' key");
    nodes.filter = NULL;
    lq_nodes_advance(&nodes, 300);
    LQ_RECEIVES(client, "r 3 not holder, 5500 0 1 256 '? web' key");
    ask(client, "r 0 6 begin 5600 key", "r 6 succeeded, 5500 5500 1 0 '? web' key");
}

/* FAILED would promise that the step had no effect, but it is in the leader's table. */
LQ_TEST(a_run_that_times_out_has_an_unknown_outcome)
{
    struct lq_rig_client *client = holder_at(2);
    nodes.filter = no_entries_to_two;
    ask(client, "r 1 2 begin 5500 key", "");
    lq_nodes_advance(&nodes, 15000);
    ck_assert_uint_eq(n_records(1), 1);
    LQ_RECEIVES(client, "");
    ck_assert_int_eq(client->end, LQ_RIG_ABORTED);
    ask(lq_nodes_connect(&nodes, 3), "r 1 3 begin 5500 key", "r 3 ok, 5500 0 1 256 '? web' key");
}

LQ_TEST(an_isolated_leader_starts_no_run)
{
    struct lq_rig_client *client = holder_at(1);
    lq_nodes_partition(&nodes, 1, true);
    lq_rig_send_text(client, "r 1 2 begin 5500 key");
    lq_nodes_advance(&nodes, 15000);
    LQ_RECEIVES(client, "");
    ck_assert_int_eq(client->end, LQ_RIG_ABORTED);
    ck_assert(n_records(1) == 0 && n_records(2) == 0);
}

LQ_TEST(a_run_that_was_never_submitted_is_refused)
{
    struct lq_rig_client *client = holder_at(2);
    lq_nodes_partition(&nodes, 2, true);
    lq_nodes_advance(&nodes, 3000);
    lq_rig_send_text(client, "r 1 2 begin 5500 key");
    lq_nodes_advance(&nodes, 10100);
    LQ_RECEIVES(client, "F r 4 2 key");
    lq_nodes_partition(&nodes, 2, false);
    lq_nodes_advance(&nodes, 3000);
    ck_assert_uint_eq(n_records(1), 0);
}

LQ_TEST(a_step_survives_the_death_of_the_leader)
{
    struct lq_rig_client *client = holder_at(2);
    lq_rig_send_text(client, "r 1 2 begin 5500 key");
    lq_nodes_kill(&nodes, 1);
    lq_nodes_advance(&nodes, 3000);
    LQ_RECEIVES(client, "r 2 ok, 5500 0 1 256 '? web' key");
}

LQ_TEST(every_node_reports_the_instance_of_the_cluster)
{
    for (uint32_t id = 1; id <= 3; id++) {
        struct lq_rig_client *client = lq_nodes_connect(&nodes, id);
        struct lq_frame answer;
        lq_rig_send_text(client, "r 0 2 begin 5500 key");
        lq_nodes_advance(&nodes, 50);
        ck_assert(lq_rig_next(client, &answer) && answer.op == LQ_OP_RUN);
        ck_assert_uint_eq(answer.instance, lq_table_instance(replica_of(1)->table)->id);
    }
}

LQ_FIXTURE(.setup = set_up_stopped, .teardown = tear_down, .timeout_s = 60);

LQ_LOOP_TEST(records_survive_a_restart_of_all_nodes, 0, 2)
{
    nodes.options.snapshot_entries = _i == 0 ? nodes.options.snapshot_entries : 20;
    form_under_node_1();
    ask(holder_at(2), "r 1 2 begin 5500 key; r 1 3 finish 5500 0 key",
        "r 2 ok, 5500 0 1 256 '? web' key; r 3 ok, 5500 5500 1 0 '? web' key");
    append_entries(60);
    for (uint32_t id = 1; id <= 3; id++) {
        lq_nodes_kill(&nodes, id);
    }
    form_under_node_1();
    ask(lq_nodes_connect(&nodes, 3), "r 0 4 begin 5600 key",
        "r 4 succeeded, 5500 5500 1 0 '? web' key");
}

LQ_TEST(a_cluster_with_an_earlier_release_refuses_runs)
{
    nodes.nodes[3].level_max = 5;
    form_under_node_1();
    ask(holder_at(2), "r 1 2 begin 5500 key", "F r 3 2 key");
}
