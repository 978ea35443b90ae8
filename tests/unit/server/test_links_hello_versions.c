/* Tests the handshake between different releases. The old node is a plain socket that behaves like
 * release 0.1.0: it supports only version 1 of the HELLO, and closes the connection on any other.
 */
#include "support/links_rig.h"

static struct rig rig;
static struct node *a; /* node 1, which supports both HELLO versions */
static int port_fd;    /* listening socket of node 2, the old node */

static void setup(void)
{
    struct lq_members members = {0};
    unsigned port;
    rig_init(&rig, lq_test_seed(), 7);
    a = &rig.nodes[1];
    a->level = 2;
    a->log_level = 1;
    port = free_port(&rig);
    port_fd = raw_listen(port);
    node_start(a);
    add_member(&members, 1, a->port);
    add_member(&members, 2, port);
    node_set_members(a, &members);
}

static void teardown(void)
{
    close(port_fd);
    rig_done(&rig);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

/* Accepts the next connection to the old node and decodes its HELLO. Returns the socket. */
static int take_hello(struct lq_hello *ret_hello)
{
    uint8_t bytes[LQ_HELLO_2_BYTES];
    size_t len;
    int fd = -1;
    RUN_UNTIL(&rig, (fd = accept(port_fd, NULL, NULL)) >= 0);
    RUN_UNTIL(&rig, raw_waiting(fd) >= LQ_HELLO_BYTES);
    len = raw_waiting(fd);
    ck_assert(recv(fd, bytes, len, 0) == (ssize_t)len);
    ck_assert(lq_hello_decode(bytes + LQ_MESSAGE_LEN_BYTES, len - LQ_MESSAGE_LEN_BYTES, ret_hello));
    return fd;
}

static const struct lq_hello old_hello = {.cluster = CLUSTER, .from = 2, .to = 1, .boot = 7};

/* Links node 1 with the old node, which this test plays. The old node closes the first connection
 * when it receives a version 2 HELLO. It then accepts node 1's retry with version 1. Returns the
 * old node's socket. */
static int link_with_old(void)
{
    struct lq_hello hello;
    int fd = take_hello(&hello);
    ck_assert_uint_eq(hello.level, 2);
    ck_assert(!hello.is_probe);
    close(fd);
    fd = take_hello(&hello);
    ck_assert_uint_eq(hello.level, 1);
    raw_hello(fd, &old_hello);
    RUN_UNTIL(&rig, a->events[2].is_linked);
    return fd;
}

LQ_TEST(dialer_falls_back_to_version_1)
{
    uint64_t before_ms = lq_clock_ms();
    int fd = link_with_old();
    ck_assert_uint_lt(lq_clock_ms() - before_ms, 1000); /* the fallback is immediate */
    ck_assert_uint_eq(a->events[2].ups, 1);
    ck_assert_uint_eq(a->events[2].downs + a->events[2].refused_downs, 0);
    ck_assert_uint_eq(log_lines(&rig, "cannot reach a node"), 0);
    close(fd);
}

/* After falling back to version 1, the node periodically tries a version 2 HELLO on a separate
 * connection. This does not affect the established connection. */
LQ_TEST(old_peer_is_probed_again)
{
    struct lq_hello hello;
    int link = link_with_old(), fd = take_hello(&hello);
    ck_assert(hello.is_probe && hello.level == 2 && hello.to == 2);
    close(fd);
    run_for(&rig, 100);
    ck_assert(a->events[2].is_linked && !raw_is_closed(link));
    ck_assert_uint_eq(a->events[2].ups, 1);
    ck_assert_uint_eq(a->events[2].downs + a->events[2].refused_downs, 0);
    ck_assert_uint_eq(log_lines(&rig, "link down"), 0);
    close(link);
}

/* The peer supports version 2 after all, and closed the first connection for some other reason. It
 * replies when the node tries version 2 again, and the node reconnects with that version. */
LQ_TEST(mistaken_fallback_is_corrected)
{
    struct lq_hello hello, mine = old_hello;
    int link = link_with_old(), fd = take_hello(&hello);
    mine.level = 2;
    mine.since = mine.boot;
    ck_assert(hello.is_probe);
    raw_hello(fd, &mine);
    RUN_UNTIL(&rig, raw_is_closed(link) && raw_is_closed(fd));
    close(fd);
    close(link);
    fd = take_hello(&hello);
    ck_assert(!hello.is_probe && hello.level == 2);
    raw_hello(fd, &mine);
    RUN_UNTIL(&rig, a->events[2].ups == 2);
    ck_assert_uint_eq(a->events[2].refused_downs, 0);
    close(fd);
}

LQ_TEST(probe_gets_a_reply_but_no_link)
{
    struct lq_hello ask = old_hello, hello;
    uint8_t bytes[LQ_HELLO_2_BYTES];
    int link = link_with_old(), fd = raw_connect(a->port);
    ask.level = 2;
    ask.since = ask.boot;
    ask.is_probe = true;
    raw_hello(fd, &ask);
    RUN_UNTIL(&rig, raw_waiting(fd) == LQ_HELLO_2_BYTES);
    ck_assert(recv(fd, bytes, sizeof bytes, 0) == sizeof bytes);
    ck_assert(
        lq_hello_decode(bytes + LQ_MESSAGE_LEN_BYTES, sizeof bytes - LQ_MESSAGE_LEN_BYTES, &hello));
    ck_assert(hello.from == 1 && hello.to == 2 && hello.level == 2);
    RUN_UNTIL(&rig, raw_is_closed(fd));
    ck_assert(a->events[2].is_linked && !raw_is_closed(link));
    ck_assert_uint_eq(a->events[2].ups, 1);
    close(fd);
    close(link);
}

/* Earlier releases reject a HELLO with this flag, and would then overlook the node. */
LQ_LOOP_TEST(only_a_recent_prober_is_told_that_the_node_is_leaderless, 2, 5)
{
    struct lq_hello ask = old_hello, hello;
    uint8_t bytes[LQ_HELLO_2_BYTES];
    int link = link_with_old(), fd = raw_connect(a->port);
    a->is_leaderless = true;
    ask.level = (uint8_t)_i;
    ask.since = ask.boot;
    ask.is_probe = true;
    raw_hello(fd, &ask);
    RUN_UNTIL(&rig, raw_waiting(fd) == LQ_HELLO_2_BYTES);
    ck_assert(recv(fd, bytes, sizeof bytes, 0) == sizeof bytes);
    ck_assert(
        lq_hello_decode(bytes + LQ_MESSAGE_LEN_BYTES, sizeof bytes - LQ_MESSAGE_LEN_BYTES, &hello));
    ck_assert_int_eq(hello.is_leaderless, _i == 4);
    close(fd);
    close(link);
}

/* A version 1 HELLO gets a version 1 reply. */
LQ_TEST(old_dialer_gets_a_version_1_reply)
{
    int fd = raw_connect(a->port);
    raw_hello(fd, &old_hello);
    RUN_UNTIL(&rig, a->events[2].is_linked);
    RUN_UNTIL(&rig, raw_waiting(fd) == LQ_HELLO_BYTES);
    close(fd);
}

static void refuse_as_copy(int fd)
{
    struct lq_buffer bytes;
    lq_buffer_init(&bytes);
    lq_refusal_put(&bytes, &(struct lq_refusal){.reason = LQ_REFUSAL_OLD_DISK, .cluster = CLUSTER});
    raw_send(fd, bytes.bytes, bytes.len);
    lq_buffer_done(&bytes);
    RUN_UNTIL(&rig, raw_is_closed(fd));
    close(fd);
}

/* Release 0.2.0 can wrongly conclude from a version 1 HELLO that the sender's disk was rolled back,
 * regardless of which side dialed. A node that is refused for this reason therefore retries with
 * version 2. */
LQ_LOOP_TEST(refused_version_1_hello_is_retried_with_version_2, 0, 2)
{
    struct lq_hello hello;
    int fd;
    a->since = a->boot;
    a->boot += 5;
    close(take_hello(&hello));
    fd = take_hello(&hello);
    ck_assert_uint_eq(hello.level, 1);
    if (_i == 1) {
        close(fd);
        fd = raw_connect(a->port);
        raw_hello(fd, &old_hello);
        RUN_UNTIL(&rig, a->events[2].is_linked);
    }
    refuse_as_copy(fd);
    fd = take_hello(&hello);
    ck_assert(hello.level == 2 && !hello.is_probe);
    ck_assert_uint_eq(a->events[2].refusals, 0);
    refuse_as_copy(fd);
    RUN_UNTIL(&rig, a->events[2].refusals == 1);
    ck_assert_int_eq(a->events[2].refusal, LQ_LINK_ROLLED_BACK);
}

/* The node sends a version 1 HELLO and is refused for a disk rollback. In this test a version 2
 * HELLO would add no information about the node's earlier runs, so the node accepts the refusal and
 * does not retry. */
LQ_TEST(refusal_is_final_if_version_2_would_add_nothing)
{
    struct lq_hello hello;
    close(take_hello(&hello));
    refuse_as_copy(take_hello(&hello));
    RUN_UNTIL(&rig, a->events[2].refusals == 1);
    ck_assert_int_eq(a->events[2].refusal, LQ_LINK_ROLLED_BACK);
}

/* ---- Tests in which the log requires a feature level that the old node does not support. */

LQ_TEST(no_version_1_fallback_if_the_log_needs_level_2)
{
    struct lq_hello hello;
    a->log_level = 2;
    close(take_hello(&hello));
    close(take_hello(&hello));
    ck_assert_uint_eq(hello.level, 2);
    RUN_UNTIL(&rig, log_lines(&rig, "refused a node") == 1);
    ck_assert_uint_eq(log_lines(&rig, "install this node's release on node 2"), 1);
    ck_assert_ptr_nonnull(strstr(lq_links_status(a->links, 2).text, "release is too old"));
    run_for(&rig, 1500);
    /* the node does not retry quickly, which would flood the old node's log */
    ck_assert_int_lt(accept(port_fd, NULL, NULL), 0);
    ck_assert_uint_eq(a->events[2].refused_downs, 0);
}

/* A current release that is killed between reading a HELLO and replying also closes cleanly. The
 * node must still learn at once that the process is gone, because fast elections depend on it. */
LQ_TEST(peer_that_dies_before_its_reply_is_not_too_old)
{
    struct lq_hello hello;
    int fd;
    a->log_level = 2;
    fd = take_hello(&hello);
    close(port_fd);
    port_fd = -1;
    close(fd);
    RUN_UNTIL(&rig, a->events[2].refused_downs > 0);
    ck_assert_uint_eq(log_lines(&rig, "refused a node"), 0);
}

/* The old node would not understand a REFUSAL with the reason LQ_REFUSAL_OLD_LEVEL, so node 1 just
 * closes the connection. */
LQ_TEST(connection_from_an_old_node_is_closed)
{
    int fd = raw_connect(a->port);
    a->log_level = 2;
    a->verdicts[2] = LQ_LINK_OLD_LEVEL;
    raw_hello(fd, &old_hello);
    RUN_UNTIL(&rig, log_lines(&rig, "refused a node") == 1);
    ck_assert_uint_eq(raw_waiting(fd), 0);
    ck_assert(raw_is_closed(fd));
    ck_assert_ptr_nonnull(strstr(lq_links_status(a->links, 2).text, "release is too old"));
    close(fd);
}

/* A peer whose release knows LQ_REFUSAL_OLD_LEVEL gets a REFUSAL with that reason. */
LQ_TEST(newer_node_receives_the_reason)
{
    struct node *b = &rig.nodes[2];
    b->level = 2;
    b->log_level = 2;
    a->verdicts[2] = LQ_LINK_OLD_LEVEL;
    node_start(b);
    node_join(b, 1);
    RUN_UNTIL(&rig, b->events[1].refusals > 0);
    ck_assert_int_eq(b->events[1].refusal, LQ_LINK_OLD_LEVEL);
    ck_assert_uint_eq(log_lines(&rig, "install the release of node 1 here"), 1);
}
