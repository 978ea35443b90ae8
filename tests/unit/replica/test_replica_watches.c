/* Tests watches with the cluster backend, above all on nodes that fall behind. */
#include "lq_replica_impl.h"
#include "lq_test.h"
#include "support/replica_fixture.h"

#define SNAPSHOT_ENTRIES 16

/* A node that stops applying entries ends its watches within this time. */
#define STALE_MS 3000

static struct lq_rig_client *holder, *observer;

/* Node 1 leads, and `holder` is its client. */
static void setup(void)
{
    set_up_stopped();
    nodes.options.snapshot_entries = SNAPSHOT_ENTRIES;
    nodes.options.trailing_entries = 4;
    form_under_node_1();
    lq_nodes_advance(&nodes, 500);
    holder = lq_nodes_connect(&nodes, 1);
}

LQ_FIXTURE(.setup = setup, .teardown = tear_down);

static void send(struct lq_rig_client *client, const char *script)
{
    lq_rig_send_text(client, "%s", script);
    lq_nodes_advance(&nodes, 12);
}

static void observe_at(uint32_t id)
{
    observer = lq_nodes_connect(&nodes, id);
    send(observer, "O 0 7 k");
    LQ_RECEIVES(observer, "O 7 0 '' '' k");
}

static void add_entries(struct lq_rig_client *client, int n)
{
    for (int i = 0; i < n; i++) {
        send(client, "W 0 other");
    }
}

static enum lq_nodes_fate no_entries_for_node_3(uint32_t from, uint32_t to,
                                                const struct lq_message *message)
{
    (void)from;
    return to == 3 && message->kind == LQ_MESSAGE_APPEND ? LQ_NODES_DROP : LQ_NODES_PASS;
}

/* The event is due within a few round trips. It must not wait for a heartbeat. */
LQ_LOOP_TEST(an_event_has_the_index_of_its_entry_and_adds_none, 0, 3)
{
    struct lq_frame event;
    uint64_t before;
    observe_at(1 + (uint32_t)_i);
    before = lq_nodes_status(&nodes, 1).last_index;
    send(holder, "V 0 1000 1 1 here k");
    ck_assert(lq_rig_next(observer, &event));
    ck_assert_uint_eq(event.revision, before + 1);
    ck_assert_uint_eq(lq_nodes_status(&nodes, 1).last_index, before + 1);
    ck_assert_uint_eq(event.instance, lq_nodes_status(&nodes, 1).instance);
    ck_assert_mem_eq(event.value, "here", 4);
    lq_nodes_advance(&nodes, 1100);
    LQ_RECEIVES(observer, "O 7 0 '' '' k");
}

LQ_TEST(the_first_event_awaits_a_lagging_node)
{
    nodes.filter = no_entries_for_node_3;
    send(holder, "A 0 9 1 k");
    observer = lq_nodes_connect(&nodes, 3);
    send(observer, "O 2 7 k");
    LQ_RECEIVES(observer, "");
    nodes.filter = NULL;
    lq_nodes_advance(&nodes, 500);
    LQ_RECEIVES(observer, "O 7 1 '' '' k");
}

LQ_TEST(a_snapshot_causes_one_event_in_each_watch)
{
    observe_at(3);
    send(observer, "O 1 8 j");
    LQ_RECEIVES(observer, "O 8 0 '' '' j");
    lq_nodes_partition(&nodes, 3, true);
    send(holder, "A 0 99 1 k");
    add_entries(holder, 4 * SNAPSHOT_ENTRIES);
    lq_nodes_partition(&nodes, 3, false);
    lq_nodes_advance(&nodes, 1000);
    LQ_RECEIVES(observer, "O 7 1 '' '' k; O 8 0 '' '' j");
    send(holder, "R 1 k");
    LQ_RECEIVES(observer, "O 7 0 '' '' k");
}

LQ_TEST(a_watch_survives_an_election)
{
    observe_at(3);
    lq_nodes_kill(&nodes, 1);
    lq_nodes_advance(&nodes, 1000);
    send(lq_nodes_connect(&nodes, 2), "A 0 9 1 k");
    LQ_RECEIVES(observer, "O 7 1 '' '' k");
}

LQ_LOOP_TEST(a_partition_ends_watches, 0, 2)
{
    uint32_t id = 1 + (uint32_t)_i;
    observe_at(id);
    lq_nodes_partition(&nodes, id, true);
    lq_nodes_advance(&nodes, STALE_MS);
    LQ_RECEIVES(observer, "F O 4 7 k");
}

/* A standby never campaigns, and its former leader still responds to its pings. */
LQ_TEST(a_standby_without_entries_ends_its_watches)
{
    while (lq_replica_change(replica_of(1), LQ_CHANGE_DEMOTE, 3, NULL) != LQ_CHANGE_DONE) {
        ck_assert_uint_lt(nodes.now_ms, 60000);
        lq_nodes_advance(&nodes, 10);
    }
    observe_at(3);
    nodes.is_cut[2][3] = nodes.is_cut[3][2] = true;
    lq_nodes_lead(&nodes, 2);
    send(holder, "A 0 99 1 k");
    lq_nodes_advance(&nodes, STALE_MS);
    LQ_RECEIVES(holder, "A 1 1 k");
    LQ_RECEIVES(observer, "F O 4 7 k");
}

/* The other nodes commit without this one, which stops applying once a snapshot is overdue. */
LQ_LOOP_TEST(a_node_with_a_stalled_disk_reports_a_change_or_ends_its_watches, 0, 2)
{
    uint32_t id = _i == 0 ? 1 : 3;
    struct lq_rig_client *client = lq_nodes_connect(&nodes, 2);
    struct lq_frame answer;
    observe_at(id);
    nodes.nodes[id].holds_disk = true;
    for (int i = 0; i < 8 * SNAPSHOT_ENTRIES && lq_nodes_holder(&nodes, 2, "k") == 0; i++) {
        struct lq_replica_status status = lq_nodes_status(&nodes, id);
        send(client, status.applied_index < status.commit_index ? "A 0 99 1 k" : "W 0 other");
    }
    ck_assert_uint_ne(lq_nodes_holder(&nodes, 2, "k"), 0);
    lq_nodes_advance(&nodes, STALE_MS);
    ck_assert(lq_rig_next(observer, &answer));
    ck_assert(answer.holders == 1 || answer.code == LQ_REASON_NO_LEADER);
}

LQ_TEST(a_restarted_quarantine_ends_watches_at_once)
{
    struct lq_table *table = replica_of(3)->table;
    struct lq_instance instance = *lq_table_instance(table);
    observe_at(3);
    instance.is_quarantined = true;
    lq_table_set_instance(table, &instance);
    send(observer, "P 1");
    LQ_RECEIVES(observer, "P 1; F O 6 7 k");
}
