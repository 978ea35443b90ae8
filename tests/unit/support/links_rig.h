/* What the tests of links share: nodes with real links in one loop, a user that follows a script
 * and notes what it is told, peers made of plain sockets, and the log. */
#ifndef LINKS_RIG_H
#define LINKS_RIG_H

#include "hot_assert.h"
#include "lq_clock.h"
#include "lq_links_impl.h"
#include "lq_test.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <unistd.h>

#define NODES   4 /* ids 1 to 3; place 0 is not used */
#define CLUSTER UINT64_C(0xC1)

/* Free ports that a test takes, those of its nodes included. */
#define RIG_PORTS 16

/* Nothing here takes so long on its own. */
#define WAIT_LIMIT_MS 20000

struct rig;

/* What one node was told of another. */
struct events {
    unsigned ups, downs, refused_downs, refusals, messages;
    bool is_linked, is_full;
    enum lq_link_verdict refusal; /* the last one */
    uint64_t boot;                /* of the last hello */
    uint32_t next;                /* number of the message that comes next */
    uint64_t down_ms, refused_down_ms;
};

struct node {
    struct rig *rig;
    struct lq_links *links;
    uint32_t id;
    uint64_t boot, cluster;
    uint64_t since;    /* of its hello; 0: the same as `boot` */
    uint8_t level;     /* 0 is 1: the first form of the hello */
    uint8_t log_level; /* that peers have to know */
    unsigned port;
    uint32_t silence_ms; /* 0: nodes of most tests say nothing by themselves, and may be silent */
    bool withholds_hello;
    enum lq_link_verdict verdicts[NODES + 1]; /* of `up`, by peer */
    struct events events[NODES + 1];          /* by peer; others at the end */
    bool is_woken;
    uint32_t unlink_at; /* a message with this number makes it unlink its sender; 0: none */
};

struct rig {
    uv_loop_t loop;
    uv_timer_t ticker; /* lets conditions be looked at */
    struct node nodes[NODES];
    unsigned inside; /* calls of lq_links_* that run: the user must not be called */
    int log_fd;
    const char *host; /* that all nodes listen on */
    struct lq_rand rand;
    int port_claims[RIG_PORTS]; /* of the ports that free_port gave */
    unsigned n_port_claims;
};

/* ---- The user. */

struct lq_hello hello_of(const struct node *node, uint32_t to);

/* ---- Nodes. */

void node_start(struct node *node);

void node_stop(struct node *node);

void add_member_at(struct lq_members *members, uint32_t node, const char *host, unsigned port);

void add_member(struct lq_members *members, uint32_t node, unsigned port);

void node_set_members(struct node *node, const struct lq_members *members);

/* The first `n` nodes of the rig as members. */
void node_join(struct node *node, uint32_t n);

/* Sends a message without flushing. */
void node_send(struct node *node, uint32_t to, size_t len, uint32_t number);

void node_flush(struct node *node);

/* ---- The loop. */

/* A port that nobody uses, below those that the kernel gives to outgoing connections. A UDP socket
 * bound to it marks it as promised: whoever has a port's, in any process here, has the port. */
unsigned free_port(struct rig *rig);

/* `seed` alone would give the ports of another process of the same run. */
void rig_init(struct rig *rig, uint64_t seed, uint64_t stream);

void rig_done(struct rig *rig);

/* How many log lines have this text. */
unsigned log_lines(const struct rig *rig, const char *text);

/* All of the log goes to the standard output. */
void log_show(const struct rig *rig);

/* Runs the loop until the condition, an expression, holds. */
#define RUN_UNTIL(rig, condition)                                                                  \
    do {                                                                                           \
        uint64_t end_ms_ = lq_clock_ms() + WAIT_LIMIT_MS;                                          \
        while (!(condition)) {                                                                     \
            if (lq_clock_ms() > end_ms_) {                                                         \
                log_show(rig);                                                                     \
                ck_abort_msg("never came: %s", #condition);                                        \
            }                                                                                      \
            uv_run(&(rig)->loop, UV_RUN_ONCE);                                                     \
        }                                                                                          \
    } while (0)

void run_for(struct rig *rig, uint64_t ms);

unsigned count_conns(const struct node *node);

/* The link between the two stands at both ends, is the same, and there is nothing else. */
bool are_linked(const struct node *a, const struct node *b);

/* ---- Peers made of plain sockets. */

int raw_connect(unsigned port);

int raw_listen(unsigned port);

void raw_send(int fd, const void *bytes, size_t len);

void raw_hello(int fd, const struct lq_hello *hello);

/* Whether the other side has closed; reads and drops what came before. */
bool raw_is_closed(int fd);

/* How many bytes lie there to be read. */
size_t raw_waiting(int fd);

#endif
