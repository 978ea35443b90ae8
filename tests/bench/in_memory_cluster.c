/* Runs three replicas in one thread with in-memory I/O, for benchmarks. */
#include "in_memory_cluster.h"

#include "lq_mem.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define CLUSTER_ID 4711

/* Limit on the 1 ms steps that the cluster may take to become ready, or to converge. */
#define STEPS_MAX 20000

void cluster_fail(const char *what)
{
    (void)fprintf(stderr, "bench_replica: %s\n", what);
    exit(EXIT_FAILURE);
}

/* ---- Profiling. lap() attributes the time since its previous call to a phase. */

static uint64_t clock_ns(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * UINT64_C(1000000000) + (uint64_t)now.tv_nsec;
}

static void lap(struct cluster_node *node, enum cluster_part part)
{
    struct cluster *cluster = node->cluster;
    if (cluster->is_profiling) {
        uint64_t now_ns = clock_ns();
        cluster->part_ns[node->is_leader][part] += now_ns - cluster->lap_ns;
        cluster->lap_ns = now_ns;
    }
}

/* ---- Snapshots. */

static struct cluster_file *unfinished(struct cluster_node *node, const struct lq_effect *effect)
{
    return effect->snapshot.is_incoming ? &node->incoming : &node->own;
}

static void write_snapshot(struct cluster_node *node, const struct lq_effect *effect)
{
    struct cluster_file *file = unfinished(node, effect);
    if (effect->offset == 0) {
        file->name = effect->snapshot;
        file->bytes.len = 0;
    }
    cluster_check(effect->offset == file->bytes.len, "snapshot write is not contiguous");
    lq_buffer_add(&file->bytes, effect->bytes, effect->len);
}

static void finish_snapshot(struct cluster_node *node, const struct lq_effect *effect)
{
    struct cluster_file *file = unfinished(node, effect);
    lq_buffer_done(&node->second.bytes);
    node->second = node->newest;
    node->newest = *file;
    *file = (struct cluster_file){0};
    node->cluster->n_snapshots++;
    lq_replica_snapshot_finished(node->replica, effect->snapshot.is_incoming);
}

static const struct cluster_file *finished(const struct cluster_node *node,
                                           const struct lq_snapshot_name *name)
{
    const struct cluster_file *files[] = {&node->newest, &node->second};
    for (int i = 0; i < 2; i++) {
        if (files[i]->name.index == name->index && files[i]->name.term == name->term) {
            return files[i];
        }
    }
    return NULL;
}

static void read_snapshot(struct cluster_node *node, const struct lq_effect *effect)
{
    const struct cluster_file *file = effect->kind == LQ_EFFECT_SNAPSHOT_LOAD
                                          ? unfinished(node, effect)
                                          : finished(node, &effect->snapshot);
    if (effect->kind == LQ_EFFECT_SNAPSHOT_LOAD) {
        if (file == NULL) {
            cluster_fail("snapshot not found");
        }
        lq_replica_snapshot_loaded(node->replica, file->bytes.bytes, file->bytes.len);
    } else if (file == NULL || effect->offset >= file->bytes.len) {
        lq_replica_snapshot_read(node->replica, effect->offset, NULL, 0);
    } else {
        size_t left = file->bytes.len - effect->offset;
        lq_replica_snapshot_read(node->replica, effect->offset, file->bytes.bytes + effect->offset,
                                 effect->len < left ? effect->len : left);
    }
}

/* ---- Effects: the I/O that a replica requests. */

static void send(struct cluster_node *node, const struct lq_effect *effect)
{
    struct cluster_node *to = &node->cluster->nodes[effect->node - 1];
    lq_buffer_add(&to->inbox[node->id - 1], effect->bytes, effect->len);
    node->cluster->n_sent++;
    node->cluster->sent_bytes += effect->len;
}

static void run_effect(struct cluster_node *node, const struct lq_effect *effect)
{
    struct cluster *cluster = node->cluster;
    switch (effect->kind) {
    case LQ_EFFECT_ALLOCATE:
        lq_replica_allocated(node->replica, ++cluster->salt);
        break;
    case LQ_EFFECT_SEGMENT:
        lq_replica_segment_ready(node->replica);
        break;
    case LQ_EFFECT_WRITE:
        cluster->n_written++;
        cluster->written_bytes += effect->write.len;
        lap(node, CLUSTER_EFFECTS);
        lq_replica_written(node->replica);
        lap(node, CLUSTER_WRITTEN);
        break;
    case LQ_EFFECT_DELETE:
        lq_replica_deleted(node->replica);
        break;
    case LQ_EFFECT_SEND:
        send(node, effect);
        break;
    case LQ_EFFECT_SNAPSHOT_WRITE:
        write_snapshot(node, effect);
        break;
    case LQ_EFFECT_SNAPSHOT_FINISH:
        finish_snapshot(node, effect);
        break;
    case LQ_EFFECT_SNAPSHOT_DROP:
        lq_buffer_done(&unfinished(node, effect)->bytes);
        break;
    case LQ_EFFECT_SNAPSHOT_DELETE:
        break; /* This benchmark always keeps the two latest snapshots. */
    case LQ_EFFECT_SNAPSHOT_LOAD:
    case LQ_EFFECT_SNAPSHOT_READ:
        read_snapshot(node, effect);
        break;
    case LQ_EFFECT_NOTE:
        break;
    case LQ_EFFECT_UNLINK:
    case LQ_EFFECT_STOP:
        cluster_fail(effect->text);
    }
}

/* ---- The event loop. */

static void receive_from(struct cluster_node *node, uint32_t from)
{
    struct lq_buffer *inbox = &node->inbox[from - 1];
    size_t at = 0;
    while (at < inbox->len) {
        const uint8_t *body;
        size_t body_len, used;
        cluster_check(lq_message_unframe(inbox->bytes + at, inbox->len - at, LQ_MESSAGE_MAX, &body,
                                         &body_len, &used) == LQ_FRAMED_ONE,
                      "truncated message");
        cluster_check(
            lq_replica_receive(node->replica, from, body, body_len, node->cluster->now_ms),
            "invalid message");
        at += used;
    }
    inbox->len = 0;
}

/* A fixed wall-clock time in 2027. It only determines the first fencing token. */
#define CLUSTER_WALL_US UINT64_C(1800000000000000)

static void iterate(struct cluster_node *node)
{
    struct cluster *cluster = node->cluster;
    struct lq_effect effect;
    node->has_more = false;
    lq_replica_wake(node->replica, cluster->now_ms);
    for (uint32_t from = 1; from <= CLUSTER_NODES; from++) {
        receive_from(node, from);
    }
    lap(node, CLUSTER_RECEIVE);
    lq_replica_set_wall_clock(node->replica, CLUSTER_WALL_US);
    lq_replica_iterate(node->replica);
    lap(node, CLUSTER_BEGIN);
    if (cluster->run_clients != NULL) {
        cluster->run_clients(cluster->clients, node);
    } else if (node->hub != NULL) {
        lq_hub_iterate(node->hub, cluster->now_ms);
    }
    lap(node, CLUSTER_CLIENTS);
    lq_replica_flush(node->replica);
    lap(node, CLUSTER_FLUSH);
    while (lq_replica_next_effect(node->replica, &effect)) {
        run_effect(node, &effect);
    }
    lq_mem_consolidate(); /* as the server does in each event loop iteration */
    lap(node, CLUSTER_EFFECTS);
}

struct cluster_node *cluster_leader(struct cluster *cluster)
{
    for (int i = 0; i < CLUSTER_NODES; i++) {
        if (cluster->nodes[i].is_leader) {
            return &cluster->nodes[i];
        }
    }
    return &cluster->nodes[0];
}

void cluster_step(struct cluster *cluster)
{
    uint32_t first = cluster_leader(cluster)->id;
    cluster->now_ms++;
    cluster->lap_ns = cluster->is_profiling ? clock_ns() : 0;
    for (uint32_t i = 0; i < CLUSTER_NODES; i++) {
        struct cluster_node *node = &cluster->nodes[(first - 1 + i) % CLUSTER_NODES];
        do {
            iterate(node);
        } while (node->has_more);
    }
}

/* ---- Setup and teardown. */

static void start_node(struct cluster *cluster, uint32_t id, const struct cluster_options *options)
{
    struct cluster_node *node = &cluster->nodes[id - 1];
    struct lq_hub_options hub = {.requests_max = options->requests_max,
                                 .unread_max = UINT64_C(1) << 26,
                                 .unread_total_max = UINT64_C(1) << 30,
                                 .unread_timeout_ms = 30000};
    struct lq_replica_options replica;
    struct lq_recovery *recovery;
    lq_replica_defaults(&replica);
    replica.cluster = CLUSTER_ID;
    replica.node = id;
    replica.seed = options->seed + id;
    memset(replica.secret, (int)id, sizeof replica.secret);
    replica.snapshot_entries = replica.snapshot_bytes = UINT64_MAX / 8;
    if (options->snapshot_entries > 0) {
        replica.snapshot_entries = replica.trailing_entries = options->snapshot_entries;
    }
    for (uint32_t i = 1; i <= CLUSTER_NODES; i++) {
        char address[] = {'n', (char)('0' + i), ':', '1', '\0'};
        (void)lq_members_add(&replica.bootstrap, i, address, LQ_ROLE_VOTER);
    }
    recovery = lq_recovery_new(CLUSTER_ID, id, replica.secret);
    cluster_check(lq_recovery_end(recovery) == LQ_RECOVERY_BLANK,
                  "recovery did not report an empty disk as blank");
    *node = (struct cluster_node){.cluster = cluster, .id = id};
    node->replica = lq_replica_new(&replica, recovery, cluster->now_ms);
    lq_recovery_free(recovery);
    node->hub = options->with_hubs ? lq_hub_new(&hub, lq_replica_backend(node->replica)) : NULL;
}

static void link_all(struct cluster *cluster)
{
    for (uint32_t from = 1; from <= CLUSTER_NODES; from++) {
        for (uint32_t to = 1; to <= CLUSTER_NODES; to++) {
            struct lq_hello hello = lq_replica_hello(cluster->nodes[from - 1].replica, to);
            if (from != to) {
                cluster_check(lq_replica_link_up(cluster->nodes[to - 1].replica, &hello) ==
                                  LQ_LINK_OK,
                              "handshake rejected");
            }
        }
    }
}

static bool is_serving(struct cluster *cluster)
{
    bool is_all = true;
    for (int i = 0; i < CLUSTER_NODES; i++) {
        struct lq_replica_status status = lq_replica_status(cluster->nodes[i].replica);
        cluster->nodes[i].is_leader = status.role == LQ_REPLICA_LEADER;
        is_all = is_all && status.is_serving;
    }
    return is_all;
}

void cluster_start(struct cluster *cluster, const struct cluster_options *options)
{
    *cluster = (struct cluster){.now_ms = 1000};
    for (uint32_t id = 1; id <= CLUSTER_NODES; id++) {
        start_node(cluster, id, options);
    }
    /* Let each node persist its boot number, which it needs before it can connect to its peers. */
    cluster_step(cluster);
    link_all(cluster);
    for (int i = 0; i < STEPS_MAX && !is_serving(cluster); i++) {
        cluster_step(cluster);
    }
    cluster_check(is_serving(cluster), "the cluster did not become ready");
}

static bool is_settled(const struct cluster *cluster)
{
    struct lq_replica_status first = lq_replica_status(cluster->nodes[0].replica);
    bool is_all = true;
    for (int i = 0; i < CLUSTER_NODES; i++) {
        struct lq_replica_status status = lq_replica_status(cluster->nodes[i].replica);
        is_all = is_all && status.applied_index == first.last_index && status.outbox_bytes == 0;
    }
    return is_all;
}

void cluster_settle(struct cluster *cluster)
{
    cluster->run_clients = NULL;
    for (int i = 0; i < STEPS_MAX && !is_settled(cluster); i++) {
        cluster_step(cluster);
    }
    cluster_check(is_settled(cluster), "the replicas did not converge");
    for (int i = 1; i < CLUSTER_NODES; i++) {
        cluster_check(lq_table_digest(lq_replica_table(cluster->nodes[i].replica)) ==
                          lq_table_digest(lq_replica_table(cluster->nodes[0].replica)),
                      "the replicas' lock tables differ");
    }
}

void cluster_stop(struct cluster *cluster)
{
    for (int i = 0; i < CLUSTER_NODES; i++) {
        struct cluster_node *node = &cluster->nodes[i];
        struct cluster_file *files[] = {&node->own, &node->incoming, &node->newest, &node->second};
        lq_hub_free(node->hub);
        lq_replica_free(node->replica);
        for (int k = 0; k < CLUSTER_NODES; k++) {
            lq_buffer_done(&node->inbox[k]);
        }
        for (int k = 0; k < 4; k++) {
            lq_buffer_done(&files[k]->bytes);
        }
    }
}
