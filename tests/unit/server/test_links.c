/* Tests real links over loopback. Either side can establish a link, and messages of all sizes
 * arrive in order. Also covers peers that stop, restart, move or are unlinked. */
#include "support/links_rig.h"

#include <signal.h>
#include <sys/wait.h>

static struct rig rig;

static void setup(void)
{
    rig_init(&rig, lq_test_seed(), 1);
}

static void teardown(void)
{
    rig_done(&rig);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 120);

/* Starts the first `n` nodes and waits until every pair is linked. */
static void start(uint32_t n)
{
    for (uint32_t id = 1; id <= n; id++) {
        node_start(&rig.nodes[id]);
        node_join(&rig.nodes[id], n);
    }
    for (uint32_t a = 1; a <= n; a++) {
        for (uint32_t b = a + 1; b <= n; b++) {
            RUN_UNTIL(&rig, are_linked(&rig.nodes[a], &rig.nodes[b]));
        }
    }
}

/* Only one node lists the other as a member. That node dials, and both end up linked. */
LQ_LOOP_TEST(a_link_comes_up_from_either_side, 1, 3)
{
    struct node *dialer = &rig.nodes[_i], *other = &rig.nodes[3 - _i];
    node_start(dialer);
    node_start(other);
    node_join(dialer, 2);
    RUN_UNTIL(&rig, dialer->events[other->id].is_linked && other->events[dialer->id].is_linked);
    ck_assert(are_linked(dialer, other));
    ck_assert_uint_eq(dialer->events[other->id].boot, other->boot);
    ck_assert_uint_eq(other->events[dialer->id].boot, dialer->boot);
    ck_assert(lq_links_status(dialer->links, other->id).is_up);
    ck_assert_str_eq(lq_links_status(dialer->links, other->id).text, "");
    ck_assert_uint_eq(log_lines(&rig, "msg=\"link up\""), 2);
    ck_assert_uint_eq(log_lines(&rig, "dialled_by=\"the peer\""), 1);
}

/* Runs over IPv4, and over IPv6 if the machine supports it. */
LQ_LOOP_TEST(three_nodes_are_linked, 0, 2)
{
    const struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT};
    int fd = socket(AF_INET6, SOCK_STREAM, 0);
    if (_i == 1 && fd >= 0 && bind(fd, (const struct sockaddr *)&v6, sizeof v6) == 0) {
        rig.host = "[::1]";
    }
    close(fd);
    start(3);
    for (uint32_t id = 1; id < NODES; id++) {
        ck_assert_uint_eq(count_conns(&rig.nodes[id]), 2);
    }
}

/* A node that does not know its boot counter yet neither sends nor accepts a HELLO. */
LQ_TEST(no_link_before_a_node_can_send_hello)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    node_start(a);
    node_start(b);
    b->withholds_hello = true;
    node_join(a, 2);
    node_join(b, 2);
    run_for(&rig, 100);
    ck_assert(!a->events[2].is_linked && !b->events[1].is_linked);
    b->withholds_hello = false;
    RUN_UNTIL(&rig, are_linked(a, b));
    ck_assert_uint_eq(a->events[2].ups, 1);
}

/* ---- Delivery of messages over a link. */

static const size_t sizes[] = {8,     9,       40,     1000,          1,    65536,   65532,
                               65540, 1 << 20, 262144, (4 << 20) - 1, 1000, 4 << 20, 8,
                               300000};

#define N_SIZES (sizeof sizes / sizeof *sizes)

static size_t size_of(size_t i)
{
    return sizes[i] < 8 ? 8 : sizes[i];
}

LQ_TEST(messages_of_all_sizes_arrive_in_order)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    start(2);
    for (uint32_t i = 0; i < N_SIZES; i++) {
        node_send(a, 2, size_of(i), i);
        node_send(b, 1, size_of(N_SIZES - 1 - i), i);
        if (lq_rand_below(&rig.rand, 2) == 0) {
            node_flush(a);
        }
        if (lq_rand_below(&rig.rand, 2) == 0) {
            node_flush(b);
            uv_run(&rig.loop, UV_RUN_NOWAIT);
        }
    }
    node_flush(a);
    node_flush(b);
    RUN_UNTIL(&rig, a->events[2].messages == N_SIZES && b->events[1].messages == N_SIZES);
    ck_assert_uint_eq(a->events[2].downs + b->events[1].downs, 0);
    ck_assert_uint_eq(lq_links_status(a->links, 2).queued_bytes, 0);
    ck_assert_uint_eq(lq_links_status(a->links, 2).sent_bytes,
                      lq_links_status(b->links, 1).received_bytes);
}

LQ_TEST(many_small_messages_arrive_in_order)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    uint32_t n = 0, wanted = (uint32_t)lq_test_number("LQ_OPS", 100000);
    start(2);
    for (uint32_t batch = 0; n < wanted; batch++) {
        for (uint64_t i = lq_rand_below(&rig.rand, 300); i > 0; i--) {
            node_send(a, 2, 8 + lq_rand_below(&rig.rand, 300), n++);
        }
        node_flush(a);
        node_send(b, 1, 8, batch); /* a link is closed if the peer stays silent */
        node_flush(b);
        uv_run(&rig.loop, UV_RUN_NOWAIT);
    }
    RUN_UNTIL(&rig, b->events[1].messages == n);
}

/* Nothing is written before the flush, and a message to a node without a link is dropped. */
LQ_TEST(messages_wait_for_flush)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    start(2);
    node_send(a, 2, 100, 0);
    node_send(a, 3, 100, 0);
    run_for(&rig, 20);
    ck_assert_uint_eq(b->events[1].messages, 0);
    ck_assert_uint_eq(lq_links_status(a->links, 2).queued_bytes, 104);
    node_flush(a);
    RUN_UNTIL(&rig, b->events[1].messages == 1);
}

/* ---- A peer stops and restarts. */

LQ_LOOP_TEST(stopped_peer_is_reported_at_once, 1, 3)
{
    struct node *a = &rig.nodes[_i], *b = &rig.nodes[3 - _i];
    struct events *events = &a->events[b->id];
    uint64_t stopped_ms;
    start(2);
    node_send(b, a->id, 5000, 0); /* the peer's last message must still arrive */
    node_flush(b);
    node_stop(b);
    stopped_ms = lq_clock_ms();
    RUN_UNTIL(&rig, events->refused_downs > 0);
    ck_assert_uint_eq(events->messages, 1);
    ck_assert_uint_eq(events->downs, 1);
    ck_assert_uint_ge(events->refused_down_ms, events->down_ms);
    /* These bounds allow for a busy machine. An idle one needs less than a millisecond. */
    ck_assert_uint_le(events->down_ms - stopped_ms, 500);
    ck_assert_uint_le(events->refused_down_ms - stopped_ms, 500);
    ck_assert(!lq_links_status(a->links, b->id).is_up);
    ck_assert_str_eq(lq_links_status(a->links, b->id).text, "Connection refused");
}

/* Runs node 2 in a child process until it is killed or orphaned. */
static pid_t fork_peer(unsigned port)
{
    static struct rig own;
    pid_t parent = getpid(), pid = fork();
    if (pid != 0) {
        return pid;
    }
    rig_init(&own, lq_test_seed(), 2);
    own.nodes[2].port = port;
    node_start(&own.nodes[2]);
    while (getppid() == parent) {
        uv_run(&own.loop, UV_RUN_ONCE);
    }
    _exit(0);
}

/* Runs twice. The first run kills an idle peer. The second run kills a peer that has a lot of
 * unread input, so the peer's kernel resets the connection. */
LQ_LOOP_TEST(killed_peer_is_reported_at_once, 0, 2)
{
    struct node *a = &rig.nodes[1];
    struct events *events = &a->events[2];
    pid_t pid = fork_peer(rig.nodes[2].port);
    uint64_t killed_ms;
    node_start(a);
    node_join(a, 2);
    RUN_UNTIL(&rig, events->is_linked);
    for (uint32_t i = 0; _i == 1 && i < 20; i++) {
        node_send(a, 2, 1 << 20, i);
    }
    node_flush(a);
    events->refused_downs = 0; /* discard refusals from before the peer was listening */
    killed_ms = lq_clock_ms();
    ck_assert(kill(pid, SIGKILL) == 0);
    RUN_UNTIL(&rig, events->refused_downs > 0);
    (void)printf("told %u ms after the kill\n", (unsigned)(events->refused_down_ms - killed_ms));
    ck_assert_uint_le(events->refused_down_ms - killed_ms, 500);
    ck_assert(waitpid(pid, NULL, 0) == pid);
}

LQ_TEST(a_peer_that_comes_back_is_linked_again)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    start(2);
    for (unsigned round = 1; round <= 5; round++) {
        uint64_t boot = b->boot;
        node_stop(b);
        if (round % 2 == 0) {
            RUN_UNTIL(&rig, a->events[2].refused_downs > 0);
        }
        node_start(b);
        if (round > 3) {
            node_join(b, 2); /* from now on `b` dials too; before, only `a` did */
        }
        a->events[2].refused_downs = 0;
        RUN_UNTIL(&rig, a->events[2].boot > boot && are_linked(a, b));
        node_send(a, 2, 100, 0);
        node_flush(a);
        RUN_UNTIL(&rig, b->events[1].messages == 1);
    }
}

/* A restarted peer may connect before the close of its old connection is noticed. */
LQ_LOOP_TEST(later_boot_replaces_the_old_link, 1, 3)
{
    struct node *a = &rig.nodes[_i], *b = &rig.nodes[3 - _i];
    struct lq_hello hello;
    int fd;
    start(2);
    hello = hello_of(b, a->id);
    hello.boot++;
    fd = raw_connect(a->port);
    raw_hello(fd, &hello);
    RUN_UNTIL(&rig, a->events[b->id].boot == hello.boot);
    ck_assert_uint_eq(a->events[b->id].ups, 2);
    ck_assert_uint_eq(a->events[b->id].downs, 0); /* the link was never down */
    ck_assert_uint_eq(raw_waiting(fd), LQ_HELLO_BYTES);
    close(fd);
}

LQ_TEST(unstarted_peer_is_reported_as_connection_refused)
{
    struct node *a = &rig.nodes[1];
    node_start(a);
    node_join(a, 3);
    RUN_UNTIL(&rig, a->events[2].refused_downs > 0 && a->events[3].refused_downs > 0);
    ck_assert_uint_eq(a->events[2].downs, 0);
    run_for(&rig, 200);
    /* The failure is logged once per peer, however many attempts fail. */
    ck_assert_uint_eq(log_lines(&rig, "cannot reach a node"), 2);
    node_start(&rig.nodes[2]);
    RUN_UNTIL(&rig, are_linked(a, &rig.nodes[2]));
}

/* ---- Closing a link on request, membership changes and host names. */

/* lq_links_unlink sends the queued data before it closes the link. Only the peer is told that the
 * link is down. The link is then reestablished. */
LQ_LOOP_TEST(unlink_delivers_queued_messages, 1, 3)
{
    struct node *a = &rig.nodes[_i], *b = &rig.nodes[3 - _i];
    start(2);
    /* Give `a` unread input, so that an immediate close would send a TCP reset. */
    node_send(b, a->id, 20000, 0);
    node_flush(b);
    node_send(a, b->id, 1000, 0);
    rig.inside++;
    lq_links_unlink(a->links, b->id, "a reason");
    rig.inside--;
    a->events[b->id].is_linked = false;
    ck_assert_str_eq(lq_links_status(a->links, b->id).text, "a reason");
    RUN_UNTIL(&rig, b->events[a->id].downs == 1);
    ck_assert_uint_eq(b->events[a->id].messages, 1);
    ck_assert_uint_eq(a->events[b->id].messages, 0);
    RUN_UNTIL(&rig, are_linked(a, b));
    ck_assert_uint_eq(a->events[b->id].downs, 0);
    RUN_UNTIL(&rig, count_conns(a) == 1 && count_conns(b) == 1);
}

/* The node may close a link from inside the callback that delivers a message. */
LQ_TEST(a_link_may_be_closed_while_it_is_read)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    start(2);
    b->unlink_at = 10;
    for (uint32_t i = 0; i < 30; i++) {
        node_send(a, 2, 100, i);
    }
    node_flush(a);
    RUN_UNTIL(&rig, a->events[2].downs == 1);
    ck_assert_uint_eq(b->events[1].messages, 11);
    ck_assert_uint_eq(b->events[1].downs, 0);
}

LQ_TEST(removed_member_keeps_its_link)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    start(2);
    node_join(a, 1);
    node_send(a, 2, 100, 0);
    node_flush(a);
    RUN_UNTIL(&rig, b->events[1].messages == 1);
    node_stop(b);
    RUN_UNTIL(&rig, a->events[2].downs == 1);
    run_for(&rig, 50);
    ck_assert_uint_eq(a->events[2].refused_downs, 0); /* a former member is not dialed */
    RUN_UNTIL(&rig, lq_links_find(a->links, 2) == NULL);
}

LQ_TEST(moved_member_is_reconnected)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    struct lq_members members = {.n = 0};
    unsigned port = free_port(&rig);
    start(2);
    add_member(&members, 1, a->port);
    add_member(&members, 2, port);
    node_set_members(a, &members);
    RUN_UNTIL(&rig, a->events[2].downs == 1);
    node_stop(b);
    b->port = port;
    node_start(b);
    RUN_UNTIL(&rig, are_linked(a, b));
    ck_assert(lq_links_find(a->links, 2)->link->is_dialled);
}

LQ_TEST(names_are_resolved)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    struct lq_members members = {.n = 0};
    add_member_at(&members, 2, "localhost", b->port);
    add_member_at(&members, 3, "no-such-host.invalid", b->port);
    node_start(a);
    node_set_members(a, &members);
    /* "connection refused" must be reported even if localhost has several addresses */
    RUN_UNTIL(&rig, a->events[2].refused_downs > 0);
    node_start(b);
    RUN_UNTIL(&rig, are_linked(a, b));
    RUN_UNTIL(&rig, log_lines(&rig, "cannot resolve") == 1);
    /* a DNS failure does not imply a dead process */
    ck_assert_uint_eq(a->events[3].refused_downs, 0);
}

/* ---- Timeouts of silent links, and closing all links. */

static void send_one(struct node *from, uint32_t to)
{
    node_send(from, to, 8, from->rig->nodes[to].events[from->id].next);
    node_flush(from);
}

LQ_TEST(silent_link_is_reconnected)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    uint64_t begin_ms = lq_clock_ms();
    a->silence_ms = 300;
    start(2);
    RUN_UNTIL(&rig, a->events[2].downs == 1);
    ck_assert_uint_ge(lq_clock_ms() - begin_ms, 300);
    ck_assert_uint_eq(log_lines(&rig, "no data received for 300 ms"), 1);
    RUN_UNTIL(&rig, a->events[2].ups == 2 && are_linked(a, b));
    ck_assert_uint_eq(a->events[2].refused_downs, 0);
}

LQ_TEST(active_link_does_not_time_out)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    a->silence_ms = 500;
    start(2);
    for (int i = 0; i < 12; i++) {
        send_one(b, 1);
        run_for(&rig, 100);
    }
    ck_assert_uint_eq(a->events[2].messages, 12);
    ck_assert_uint_eq(a->events[2].downs, 0);
}

/* When this process resumes after a pause, its timers fire before it reads the input that arrived
 * during the pause. That must not time out the link. */
LQ_TEST(own_pause_does_not_time_out_a_link)
{
    struct node *a = &rig.nodes[1], *b = &rig.nodes[2];
    a->silence_ms = 500;
    start(2);
    for (int i = 0; i < 3; i++) {
        send_one(b, 1);
        ck_assert(usleep(700000) == 0);
        run_for(&rig, 20);
    }
    ck_assert_uint_eq(a->events[2].messages, 3);
    ck_assert_uint_eq(a->events[2].downs, 0);
}

/* Closes the links at random points during setup, with connections in every state. A sanitizer
 * detects any leaks. */
LQ_TEST(closing_during_setup_leaks_nothing)
{
    for (int round = 0; round < 60; round++) {
        int fds[3];
        for (uint32_t id = 1; id < NODES; id++) {
            node_start(&rig.nodes[id]);
            node_join(&rig.nodes[id], 3);
            rig.nodes[id].withholds_hello = lq_rand_below(&rig.rand, 6) == 0;
        }
        fds[0] = raw_connect(rig.nodes[1].port);
        fds[1] = raw_connect(rig.nodes[1].port);
        raw_send(fds[1], "x", 1);
        fds[2] = raw_connect(rig.nodes[1].port);
        raw_hello(fds[2], &(struct lq_hello){.cluster = 1, .from = 2, .to = 1, .boot = 1});
        for (uint64_t i = lq_rand_below(&rig.rand, 12); i > 0; i--) {
            uv_run(&rig.loop, UV_RUN_NOWAIT);
        }
        for (uint32_t id = 1; id < NODES; id++) {
            node_send(&rig.nodes[id], id % 3 + 1, 1 << 20, 0);
            node_flush(&rig.nodes[id]);
        }
        for (uint32_t id = 1; id < NODES; id++) {
            node_stop(&rig.nodes[id]);
        }
        for (int i = 0; i < 3; i++) {
            close(fds[i]);
        }
    }
}
