/* Tests cluster time on a node with slow event loop iterations. */
#include "lq_test.h"
#include "replica_fixture.h"

LQ_FIXTURE(.setup = set_up_stopped, .teardown = tear_down);

/* A follower starts an event loop iteration and stalls for a second. It then reads a message that
 * the leader sent during the stall. The follower's estimate of the cluster time must not get ahead
 * of the leader's time. */
LQ_TEST(a_message_read_late_is_timed_when_it_is_read)
{
    uint32_t leader = lq_nodes_form(&nodes, 3), id = leader % 3 + 1;
    struct lq_replica *replica = replica_of(id);
    struct lq_replica_status status;
    struct lq_message ping = {.kind = LQ_MESSAGE_APPEND};
    uint64_t began_ms, read_ms;

    lq_nodes_advance(&nodes, 200);
    began_ms = lq_nodes_local_ms(&nodes, id);
    read_ms = began_ms + 1000;
    status = lq_nodes_status(&nodes, leader);
    ping.term = status.term;
    ping.prev_index = status.last_index;
    ping.prev_term = status.term;
    ping.time_ms = status.cluster_ms + 1000;

    lq_replica_wake(replica, began_ms);
    nodes.now_ms += 1000;
    lq_nodes_deliver(&nodes, leader, id, &ping);
    ck_assert_uint_eq(lq_replica_status(replica).cluster_ms, ping.time_ms);
    lq_replica_wake(replica, read_ms + 1000);
    ck_assert_uint_gt(lq_replica_status(replica).cluster_ms, ping.time_ms + 900);
    ck_assert_uint_lt(lq_replica_status(replica).cluster_ms, ping.time_ms + 1000);
    nodes.now_ms += 1000; /* catch up with that node's clock */
}
