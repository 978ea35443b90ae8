/* A serving cluster of three nodes whose sync times the test sets. Node 1 is the first leader. */
#ifndef LQ_REPLICA_SLOW_DISKS_FIXTURE_H
#define LQ_REPLICA_SLOW_DISKS_FIXTURE_H

#include "replica_disk.h"
#include "replica_fixture.h"

#define N_NODES 3

static struct lq_rig_client *client;
static uint64_t sync_ms[N_NODES + 1], waited_ms[N_NODES + 1];
static unsigned n_keys;

#define HUNG UINT64_MAX /* a sync time */

static const uint64_t slow_ms[] = {300, 1000, 2000};

static inline void setup(void)
{
    lq_nodes_init(&nodes, N_NODES);
    (void)lq_nodes_form(&nodes, N_NODES);
    lq_nodes_lead(&nodes, 1);
    lq_nodes_advance(&nodes, 1000);
    client = lq_nodes_connect(&nodes, 1);
    for (uint32_t id = 1; id <= N_NODES; id++) {
        sync_ms[id] = waited_ms[id] = 0;
    }
}

/* Completes the node's queued disk operations once they have waited for its sync time. */
static inline void run_disk(uint32_t id)
{
    struct lq_nodes_node *node = &nodes.nodes[id];
    node->holds_disk = sync_ms[id] != 0;
    waited_ms[id] = node->n_pending > 0 ? waited_ms[id] + 1 : 0;
    if (node->holds_disk && waited_ms[id] >= sync_ms[id]) {
        waited_ms[id] = 0;
        lq_replica_wake(node->replica, lq_nodes_local_ms(&nodes, id));
        lq_nodes_run_disk(&nodes, node);
    }
}

static inline void advance(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i++) {
        for (uint32_t id = 1; id <= N_NODES; id++) {
            run_disk(id);
        }
        lq_nodes_advance(&nodes, 1);
    }
}

/* Advances time while the client locks a new key every 100 ms. */
static inline void work(uint64_t ms)
{
    for (uint64_t i = 0; i < ms; i += 100) {
        n_keys++;
        lq_rig_send_text(client, "A 0 255 %u key%u", n_keys, n_keys);
        advance(100);
    }
}

static inline void set_sync_times(uint64_t first_ms, uint64_t second_ms, uint64_t third_ms)
{
    sync_ms[1] = first_ms;
    sync_ms[2] = second_ms;
    sync_ms[3] = third_ms;
}

static inline const char *health_seen(uint32_t by, uint32_t id)
{
    struct lq_replica_peer peer;
    if (by == id) {
        return lq_health_name(lq_nodes_status(&nodes, id).health);
    }
    ck_assert(lq_replica_peer(replica_of(by), id, &peer));
    return lq_health_name(peer.health);
}

static inline void assert_all_see(uint32_t id, const char *health)
{
    for (uint32_t by = 1; by <= N_NODES; by++) {
        ck_assert_str_eq(health_seen(by, id), health);
    }
}

static inline const char *readiness(uint32_t id)
{
    const char *why = lq_replica_not_ready(replica_of(id));
    return why == NULL ? "ready" : why;
}

#endif
