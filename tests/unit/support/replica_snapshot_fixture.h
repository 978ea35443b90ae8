/* The fixture of the snapshot tests: a cluster that takes a snapshot every few entries. */
#ifndef LQ_REPLICA_SNAPSHOT_FIXTURE_H
#define LQ_REPLICA_SNAPSHOT_FIXTURE_H

#include "lq_test.h"
#include "replica_disk.h"
#include "replica_fixture.h"

#include <stdio.h>

#define SNAPSHOT_ENTRIES 64

static struct lq_rig_client *client;
static struct lq_rand rand_of_keys;
static unsigned n_locks;

/* Counters for the snapshot messages that were sent. */
static uint64_t n_chunks, n_results, n_refused, offset_max;
static uint64_t pass_below; /* chunks at or above this offset are dropped */

static inline enum lq_nodes_fate count_chunks(uint32_t from, uint32_t to,
                                              const struct lq_message *message)
{
    (void)from;
    (void)to;
    if (message->kind == LQ_MESSAGE_CHUNK && message->offset >= pass_below) {
        return LQ_NODES_DROP;
    }
    if (message->kind == LQ_MESSAGE_CHUNK) {
        n_chunks++;
        offset_max = message->offset > offset_max ? message->offset : offset_max;
    }
    n_results += message->kind == LQ_MESSAGE_CHUNK_RESULT;
    n_refused += message->kind == LQ_MESSAGE_CHUNK_RESULT && message->is_refused;
    return LQ_NODES_PASS;
}

static inline void set_up_nodes(unsigned n)
{
    lq_nodes_init(&nodes, n);
    nodes.options.snapshot_entries = SNAPSHOT_ENTRIES;
    nodes.options.trailing_entries = 4;
    (void)lq_nodes_form(&nodes, n);
    lq_nodes_lead(&nodes, 1);
    client = lq_nodes_connect(&nodes, 1);
    n_locks = 0;
    n_chunks = n_results = n_refused = offset_max = 0;
    pass_below = UINT64_MAX;
    nodes.filter = count_chunks;
    rand_of_keys = lq_rand_of(lq_test_seed(), 1);
}

static inline void set_up(void)
{
    set_up_nodes(3);
}

/* ---- Acquiring locks, with one or many per entry. */

/* Acquires one more lock, with a random, incompressible key of `key_len` characters. */
static inline void take_lock(size_t key_len)
{
    static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789";
    char key[1024];
    int head = snprintf(key, sizeof key, "%u-", n_locks);
    for (size_t i = (size_t)head; i < key_len; i++) {
        key[i] = letters[lq_rand_below(&rand_of_keys, sizeof letters - 1)];
    }
    key[key_len > (size_t)head ? key_len : (size_t)head] = 0;
    lq_rig_send_text(client, "A 0 255 %u %s", ++n_locks, key);
}

static inline void take_locks(unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        take_lock(8);
        lq_nodes_advance(&nodes, 4);
    }
}

static inline void take_large_locks(unsigned n)
{
    for (unsigned i = 0; i < n; i++) {
        take_lock(900);
        if (i % 8 == 7) {
            lq_nodes_advance(&nodes, 2);
        }
    }
    lq_nodes_advance(&nodes, 100);
}

static inline uint64_t n_locks_at(uint32_t id)
{
    return lq_table_counts(lq_replica_table(replica_of(id))).keys;
}

static inline void start_again(uint32_t id)
{
    lq_nodes_kill(&nodes, id);
    lq_nodes_advance(&nodes, 10);
    lq_nodes_start(&nodes, id);
    lq_nodes_advance(&nodes, 1000);
}

#endif
