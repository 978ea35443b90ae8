/* A node is single-threaded. Each event loop iteration reads all input and sends the resulting
 * messages first, so that the other nodes sync in parallel with this node. It then syncs the local
 * journal and sends the resulting responses. */
#include "durable_baseline_node.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "durable_baseline_conn.h"
#include "durable_baseline_journal.h"
#include "net.h"

enum {
    OP_BYTES = LQ_BENCH_BASELINE_OP_BYTES,
    EVENTS = 1024,
};

/* An operation that awaits its response. The leader tracks all operations, and a follower tracks
 * those of its own clients. */
struct waiting {
    struct lq_bench_baseline_peer *from;
    uint8_t op[OP_BYTES];
};

struct node {
    int epoll;
    bool leads;
    struct lq_bench_baseline_journal journal;
    /* the leader's replication connections; a follower uses only [0], its connection to the leader
     */
    struct lq_bench_baseline_peer *logs[LQ_BENCH_BASELINE_FOLLOWERS];
    /* on a follower, the connection that forwards client operations to the leader */
    struct lq_bench_baseline_peer *upstream;
    struct lq_bench_baseline_peer *first_dirty;
    /* operations to append at the end of this event loop iteration */
    struct lq_bench_baseline_bytes batch;
    struct waiting *queue; /* entries from `head` to `tail`, oldest first */
    size_t head, tail, size;
    uint64_t durable, responded; /* numbers of operations synced and responded to so far */
};

static void die(const char *what)
{
    (void)fprintf(stderr, "lq_bench: floor node: %s: %s\n", what, strerror(errno));
    _exit(1);
}

/* ---- The queue of operations that await their response. */

static void push(struct node *node, struct lq_bench_baseline_peer *from, const uint8_t *op)
{
    if (node->tail == node->size && node->head > node->size / 2) {
        memmove(node->queue, node->queue + node->head,
                (node->tail - node->head) * sizeof *node->queue);
        node->tail -= node->head;
        node->head = 0;
    } else if (node->tail == node->size) {
        node->size = 2 * node->size + 64;
        node->queue = reallocarray(node->queue, node->size, sizeof *node->queue);
        if (node->queue == NULL)
            die("queue");
    }
    node->queue[node->tail].from = from;
    memcpy(node->queue[node->tail].op, op, OP_BYTES);
    node->tail++;
    from->waiting++;
}

/* ---- Output. */

static void mark_dirty(struct node *node, struct lq_bench_baseline_peer *peer)
{
    if (peer->is_dirty)
        return;
    peer->is_dirty = true;
    peer->next_dirty = node->first_dirty;
    node->first_dirty = peer;
}

static void put(struct node *node, struct lq_bench_baseline_peer *peer, const uint8_t *bytes,
                size_t len)
{
    if (peer->fd < 0)
        return;
    lq_bench_baseline_bytes_add(&peer->out, bytes, len);
    mark_dirty(node, peer);
}

/* Responds to the oldest queued operation. */
static void respond(struct node *node)
{
    struct waiting *w = &node->queue[node->head++];
    put(node, w->from, w->op, OP_BYTES);
    w->from->waiting--;
    lq_bench_baseline_peer_release(w->from);
}

/* Closes a failed connection. Losing a client is harmless, but losing another node is fatal. */
static void drop_peer(struct lq_bench_baseline_peer *peer)
{
    if (peer->kind != LQ_BENCH_BASELINE_CLIENT)
        die("link closed");
    lq_bench_baseline_peer_close(peer);
}

static void flush_all(struct node *node)
{
    while (node->first_dirty != NULL) {
        struct lq_bench_baseline_peer *peer = node->first_dirty;
        node->first_dirty = peer->next_dirty;
        peer->is_dirty = false;
        if (peer->fd >= 0 && lq_bench_baseline_peer_flush(peer) != 0)
            drop_peer(peer);
        lq_bench_baseline_peer_release(peer);
    }
}

/* ---- Input. */

static void take_op(struct node *node, struct lq_bench_baseline_peer *peer, const uint8_t *op)
{
    switch (peer->kind) {
    case LQ_BENCH_BASELINE_CLIENT:
        push(node, peer, op);
        if (node->leads)
            lq_bench_baseline_bytes_add(&node->batch, op, OP_BYTES);
        else
            put(node, node->upstream, op, OP_BYTES);
        break;
    case LQ_BENCH_BASELINE_UPSTREAM:
        if (node->head < node->tail)
            respond(node);
        break;
    case LQ_BENCH_BASELINE_LEADER:
        lq_bench_baseline_bytes_add(&node->batch, op, OP_BYTES);
        break;
    case LQ_BENCH_BASELINE_LISTENER:
    case LQ_BENCH_BASELINE_FOLLOWER:
        break;
    }
}

static void take(struct node *node, struct lq_bench_baseline_peer *peer)
{
    bool counts = peer->kind == LQ_BENCH_BASELINE_FOLLOWER;
    size_t one = counts ? sizeof peer->durable : OP_BYTES, at = 0;
    if (lq_bench_baseline_peer_receive(peer) != 0) {
        drop_peer(peer);
        lq_bench_baseline_peer_release(peer);
        return;
    }
    for (; peer->in_len - at >= one; at += one) {
        if (counts)
            memcpy(&peer->durable, peer->in + at, one);
        else
            take_op(node, peer, peer->in + at);
    }
    lq_bench_baseline_peer_consumed(peer, at);
}

static void accept_one(const struct node *node, int listener)
{
    int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    if (fd < 0)
        return;
    if (lq_bench_net_tune(fd) != 0 ||
        lq_bench_baseline_peer_new(LQ_BENCH_BASELINE_CLIENT, fd, node->epoll) == NULL)
        close(fd);
}

static void serve(struct node *node, struct lq_bench_baseline_peer *peer, uint32_t events)
{
    if (peer->kind == LQ_BENCH_BASELINE_LISTENER) {
        accept_one(node, peer->fd);
        return;
    }
    if (events & EPOLLOUT)
        mark_dirty(node, peer);
    if (events & ~(uint32_t)EPOLLOUT)
        take(node, peer);
}

/* ---- The event loop. */

static void respond_to_durable(struct node *node)
{
    uint64_t reached = 0;
    for (unsigned i = 0; i < LQ_BENCH_BASELINE_FOLLOWERS; i++)
        if (node->logs[i]->durable > reached)
            reached = node->logs[i]->durable;
    if (reached > node->durable)
        reached = node->durable;
    for (; node->responded < reached; node->responded++)
        respond(node);
}

static void sync_batch(struct node *node)
{
    struct lq_bench_baseline_bytes *batch = &node->batch;
    if (batch->len == 0)
        return;
    if (lq_bench_baseline_journal_append(&node->journal, batch->bytes, batch->len) != 0)
        die("journal");
    node->durable += batch->len / OP_BYTES;
    batch->len = 0;
    if (!node->leads)
        put(node, node->logs[0], (const uint8_t *)&node->durable, sizeof node->durable);
}

static void iterate(struct node *node)
{
    struct epoll_event events[EVENTS];
    int n = epoll_wait(node->epoll, events, EVENTS, -1);
    if (n < 0 && errno != EINTR)
        die("epoll");
    for (int i = 0; i < n; i++)
        serve(node, events[i].data.ptr, events[i].events);
    if (node->leads) {
        respond_to_durable(node);
        for (unsigned i = 0; node->batch.len > 0 && i < LQ_BENCH_BASELINE_FOLLOWERS; i++)
            put(node, node->logs[i], node->batch.bytes, node->batch.len);
    }
    flush_all(node);
    sync_batch(node);
    if (node->leads)
        respond_to_durable(node);
    flush_all(node);
}

static struct lq_bench_baseline_peer *peer_new(const struct node *node,
                                               enum lq_bench_baseline_kind kind, int fd)
{
    struct lq_bench_baseline_peer *peer = lq_bench_baseline_peer_new(kind, fd, node->epoll);
    if (peer == NULL)
        die("cannot register socket");
    return peer;
}

void lq_bench_baseline_node_run(unsigned number, const struct lq_bench_baseline_fds *fds)
{
    struct node node = {.leads = number == 0, .journal.fd = fds->journal};
    node.epoll = epoll_create1(EPOLL_CLOEXEC);
    peer_new(&node, LQ_BENCH_BASELINE_LISTENER, fds->listener);
    if (node.leads) {
        for (unsigned i = 0; i < LQ_BENCH_BASELINE_FOLLOWERS; i++) {
            node.logs[i] = peer_new(&node, LQ_BENCH_BASELINE_FOLLOWER, fds->logs[i]);
            peer_new(&node, LQ_BENCH_BASELINE_CLIENT, fds->relays[i]);
        }
    } else {
        node.logs[0] = peer_new(&node, LQ_BENCH_BASELINE_LEADER, fds->logs[0]);
        node.upstream = peer_new(&node, LQ_BENCH_BASELINE_UPSTREAM, fds->relays[0]);
    }
    for (;;)
        iterate(&node);
}
