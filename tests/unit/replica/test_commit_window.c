/* Tests the commit window against a model of a cluster: a FIFO queue that commits at a fixed rate,
 * followed by a fixed latency. Every node floods it as far as its window allows, or has a
 * steady demand. */
#include "lq_commit_window.h"
#include "lq_heap.h"
#include "lq_limits.h"
#include "lq_test.h"
#include "support/fast_assert.h"

#include <string.h>

#define N_NODES   3
#define N_BATCHES 65536
#define BATCH     128

struct batch {
    unsigned node;
    uint64_t sent_ms, done_ms;
};

static struct model {
    uint64_t per_ms, latency_ms;
    int64_t headroom;       /* how far the requests may exceed the room */
    uint64_t demand_per_ms; /* of each node; 0: a flood */
    uint64_t now_ms;
    uint64_t work; /* the queue is busy until `work / per_ms` */
    struct batch batches[N_BATCHES];
    uint64_t n_sent, n_done;
    struct node {
        struct lq_commit_window window;
        uint64_t n_in_flight, n_applied, n_queued;
    } nodes[N_NODES];
    uint64_t longest_ms;
} model;

static void begin(uint64_t per_ms, uint64_t latency_ms)
{
    memset(&model, 0, sizeof model);
    model.per_ms = per_ms;
    model.latency_ms = latency_ms;
    for (unsigned i = 0; i < N_NODES; i++) {
        lq_commit_window_init(&model.nodes[i].window);
    }
}

static void submit(unsigned node)
{
    LQ_FAST_ASSERT(model.n_sent - model.n_done < N_BATCHES);
    model.work = lq_later(model.work, model.now_ms * model.per_ms) + BATCH;
    model.batches[model.n_sent++ % N_BATCHES] =
        (struct batch){node, model.now_ms, model.work / model.per_ms + model.latency_ms};
    model.nodes[node].n_in_flight += BATCH;
}

static void apply(const struct batch *batch)
{
    struct node *node = &model.nodes[batch->node];
    node->n_in_flight -= BATCH;
    node->n_applied += BATCH;
    model.longest_ms = lq_later(model.longest_ms, model.now_ms - batch->sent_ms);
    lq_commit_window_update(
        &node->window, &(struct lq_commit_sample){.now_ms = model.now_ms,
                                                  .cluster_ms = model.now_ms,
                                                  .n_applied = BATCH,
                                                  .n_in_flight = node->n_in_flight,
                                                  .latency_ms = model.now_ms - batch->sent_ms});
}

static void fill_window(unsigned i)
{
    struct node *node = &model.nodes[i];
    node->n_queued = model.demand_per_ms == 0 ? UINT64_MAX : node->n_queued + model.demand_per_ms;
    while (node->n_queued >= BATCH &&
           lq_commit_window_room(&node->window, node->n_in_flight) > -model.headroom) {
        node->n_queued -= BATCH;
        submit(i);
    }
}

/* Lets the first `n_nodes` submit for `ms`. Returns the share of the capacity used, in percent. */
static uint64_t run(unsigned n_nodes, uint64_t ms)
{
    uint64_t n_done = model.n_done;
    model.longest_ms = 0;
    for (unsigned i = 0; i < N_NODES; i++) {
        model.nodes[i].n_applied = 0;
    }
    for (uint64_t end_ms = model.now_ms + ms; model.now_ms < end_ms; model.now_ms++) {
        while (model.n_done < model.n_sent &&
               model.batches[model.n_done % N_BATCHES].done_ms <= model.now_ms) {
            apply(&model.batches[model.n_done++ % N_BATCHES]);
        }
        for (unsigned i = 0; i < n_nodes; i++) {
            fill_window(i);
        }
    }
    return 100 * (model.n_done - n_done) * BATCH / (ms * model.per_ms);
}

static const struct {
    uint64_t per_ms, latency_ms;
} clusters[] = {{1000, 1}, {100, 1}, {1000, 10}, {300, 30}, {1000, 80}};

/* The latency peaks after a probe, when the nodes submit their whole windows at once. It is then the
 * unloaded latency, plus the time to commit the windows: 1.25 times that latency, the minimum
 * windows (at most that latency again, because it includes them), and the allowance. */
static uint64_t latency_max_ms(uint64_t n_nodes)
{
    uint64_t base_ms = model.latency_ms + n_nodes * (LQ_WINDOW_MIN + BATCH) / model.per_ms + 1;
    return base_ms * 13 / 4 + n_nodes * LQ_WINDOW_ALLOWANCE_PER_MS * base_ms / model.per_ms;
}

LQ_FIXTURE(.timeout_s = 60);

LQ_LOOP_TEST(a_flood_uses_the_capacity_without_building_a_queue, 0,
             2 * (sizeof clusters / sizeof *clusters))
{
    unsigned n_nodes = _i % 2 == 0 ? 1 : N_NODES;
    begin(clusters[_i / 2].per_ms, clusters[_i / 2].latency_ms);
    (void)run(n_nodes, 10000);
    ck_assert_uint_ge(run(n_nodes, 60000), 90);
    ck_assert_uint_le(model.longest_ms, latency_max_ms(n_nodes));
}

LQ_TABLE_TEST(a_node_that_starts_late_gets_a_similar_share, clusters)
{
    begin(clusters[_i].per_ms, clusters[_i].latency_ms);
    (void)run(1, 10000);
    (void)run(2, 20000);
    (void)run(2, 20000);
    ck_assert_uint_ge(model.nodes[1].n_applied, model.nodes[0].n_applied * 2 / 3);
    ck_assert_uint_ge(model.nodes[0].n_applied, model.nodes[1].n_applied * 2 / 3);
}

LQ_TEST(the_window_follows_a_change_of_latency)
{
    begin(1000, 1);
    (void)run(1, 5000);
    model.latency_ms = 50;
    (void)run(1, 2 * LQ_WINDOW_PROBE_MS);
    ck_assert_uint_ge(run(1, 20000), 90);
    model.latency_ms = 1;
    (void)run(1, 2 * LQ_WINDOW_PROBE_MS);
    (void)run(1, 20000);
    ck_assert_uint_le(model.longest_ms, latency_max_ms(1));
}

LQ_TEST(a_stall_does_not_open_the_window)
{
    begin(1000, 1);
    (void)run(1, 5000);
    model.now_ms += 3000;
    (void)run(1, 1);
    (void)run(1, 1000);
    ck_assert_uint_le(model.longest_ms, latency_max_ms(1));
}

/* Thousands of clients with one request each never let the pipeline drain. */
LQ_TABLE_TEST(light_requests_open_the_window_without_building_a_queue, clusters)
{
    begin(clusters[_i].per_ms, clusters[_i].latency_ms);
    model.headroom = LQ_SCHEDULER_HEADROOM;
    (void)run(1, 10000);
    ck_assert_uint_ge(run(1, 60000), 90);
    ck_assert_uint_le(model.longest_ms, latency_max_ms(1) + LQ_SCHEDULER_HEADROOM / model.per_ms);
}

/* ---- Slow disks and links. */

static const struct {
    uint64_t demand_per_ms, latency_ms, ramp_s;
    int64_t headroom;
} slowdowns[] = {{4, 1200, 1, LQ_SCHEDULER_HEADROOM},
                 {16, 4000, 1, LQ_SCHEDULER_HEADROOM},
                 {6, 4000, 60, LQ_SCHEDULER_HEADROOM},
                 {4, 1200, 1, 0},
                 {4, 4000, 1, 0}};

LQ_TABLE_TEST(a_steady_demand_is_met_when_commits_turn_slow, slowdowns)
{
    begin(1000, 1);
    model.demand_per_ms = slowdowns[_i].demand_per_ms;
    model.headroom = slowdowns[_i].headroom;
    (void)run(N_NODES, 5000);
    for (uint64_t s = 1; s <= 120; s++) {
        uint64_t ramp_s = slowdowns[_i].ramp_s;
        model.latency_ms = slowdowns[_i].latency_ms * lq_earlier(s, ramp_s) / ramp_s;
        (void)run(N_NODES, 1000);
        ck_assert_uint_le(model.nodes[0].n_queued, slowdowns[_i].latency_ms * model.demand_per_ms);
    }
    ck_assert_uint_le(model.nodes[0].n_queued, BATCH);
}

LQ_TEST(the_window_widens_when_slowness_starts_under_a_flood)
{
    begin(1000, 1);
    model.headroom = LQ_SCHEDULER_HEADROOM;
    (void)run(1, 5000);
    model.latency_ms = 4000;
    (void)run(1, 60000);
    (void)run(1, 60000);
    ck_assert_uint_ge(model.nodes[0].n_applied, 3 * 60000);
}

/* With little bandwidth, the flood itself makes commits slow. */
static const struct {
    uint64_t per_ms;
    unsigned n_nodes;
    int64_t headroom;
} floods[] = {{2, 1, LQ_SCHEDULER_HEADROOM},
              {10, 1, LQ_SCHEDULER_HEADROOM},
              {30, N_NODES, LQ_SCHEDULER_HEADROOM},
              {1000, N_NODES, LQ_SCHEDULER_HEADROOM},
              {5, 1, 0},
              {30, 1, 0}};

static void assert_flood_builds_no_queue(unsigned n_nodes)
{
    (void)run(n_nodes, 120000);
    ck_assert_uint_le(model.longest_ms,
                      latency_max_ms(n_nodes) + n_nodes * (uint64_t)model.headroom / model.per_ms);
}

LQ_TABLE_TEST(a_flood_does_not_widen_the_window, floods)
{
    begin(floods[_i].per_ms, 1);
    model.headroom = floods[_i].headroom;
    model.demand_per_ms = 1;
    (void)run(floods[_i].n_nodes, 5000);
    model.demand_per_ms = 0;
    assert_flood_builds_no_queue(floods[_i].n_nodes);
}

LQ_TEST(a_demand_just_above_the_capacity_does_not_widen_the_window)
{
    begin(10, 1);
    model.headroom = LQ_SCHEDULER_HEADROOM;
    model.demand_per_ms = 11;
    (void)run(1, 120000);
    ck_assert_uint_le(model.longest_ms, 2 * latency_max_ms(1));
    assert_flood_builds_no_queue(1);
}

LQ_TABLE_TEST(the_window_narrows_when_slowness_ends_under_a_flood, floods)
{
    unsigned n_nodes = floods[_i].n_nodes;
    begin(floods[_i].per_ms, 1);
    model.headroom = floods[_i].headroom;
    model.demand_per_ms = 1;
    (void)run(n_nodes, 5000);
    model.latency_ms = 4000;
    (void)run(n_nodes, 30000);
    ck_assert_int_gt(lq_commit_window_room(&model.nodes[0].window, LQ_WINDOW_MAX / 2), 0);
    model.demand_per_ms = 0;
    (void)run(n_nodes, 1000);
    model.latency_ms = 1;
    (void)run(n_nodes, 4000 + UINT64_C(6) * n_nodes * LQ_WINDOW_MAX / model.per_ms);
    assert_flood_builds_no_queue(n_nodes);
}
