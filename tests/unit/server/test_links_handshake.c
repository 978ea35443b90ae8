/* Tests probes, and the handshake with a peer that dies or is too old. */
#include "support/links_rig.h"

static struct rig rig;
static struct node *a; /* node 1 */
static int port_fd;    /* listening socket of node 2 */

static void setup(void)
{
    struct lq_members members = {0};
    unsigned port;
    rig_init(&rig, lq_test_seed(), 7);
    a = &rig.nodes[1];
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

/* Accepts the next connection to node 2 and decodes its HELLO. Returns the socket. */
static int take_hello(struct lq_hello *ret_hello)
{
    uint8_t bytes[LQ_HELLO_BYTES];
    size_t len;
    int fd = -1;
    RUN_UNTIL(&rig, (fd = accept(port_fd, NULL, NULL)) >= 0);
    RUN_UNTIL(&rig, raw_waiting(fd) >= LQ_HELLO_BYTES);
    len = raw_waiting(fd);
    ck_assert(recv(fd, bytes, len, 0) == (ssize_t)len);
    ck_assert(lq_hello_decode(bytes + LQ_MESSAGE_LEN_BYTES, len - LQ_MESSAGE_LEN_BYTES, ret_hello));
    return fd;
}

LQ_TEST(probe_gets_a_reply_but_no_link)
{
    struct lq_hello ask = {.cluster = CLUSTER, .from = 2, .to = 1, .boot = 7}, hello;
    uint8_t bytes[LQ_HELLO_BYTES];
    int fd = raw_connect(a->port);
    ask.since = ask.boot;
    ask.is_probe = true;
    raw_hello(fd, &ask);
    RUN_UNTIL(&rig, raw_waiting(fd) == LQ_HELLO_BYTES);
    ck_assert(recv(fd, bytes, sizeof bytes, 0) == sizeof bytes);
    ck_assert(
        lq_hello_decode(bytes + LQ_MESSAGE_LEN_BYTES, sizeof bytes - LQ_MESSAGE_LEN_BYTES, &hello));
    ck_assert(hello.from == 1 && hello.to == 2 && hello.level == LQ_LEVEL_MAX);
    RUN_UNTIL(&rig, raw_is_closed(fd));
    ck_assert_uint_eq(a->events[2].ups, 0);
    close(fd);
}

/* A peer that is killed between reading a HELLO and replying closes cleanly. The
 * node must still learn at once that the process is gone, because fast elections depend on it. */
LQ_TEST(peer_that_dies_before_its_reply_is_not_too_old)
{
    struct lq_hello hello;
    int fd;
    fd = take_hello(&hello);
    close(port_fd);
    port_fd = -1;
    close(fd);
    RUN_UNTIL(&rig, a->events[2].refused_downs > 0);
    ck_assert_uint_eq(log_lines(&rig, "refused a node"), 0);
}

LQ_TEST(a_peer_that_is_too_old_receives_the_reason)
{
    struct node *b = &rig.nodes[2];
    a->verdicts[2] = LQ_LINK_OLD_LEVEL;
    node_start(b);
    node_join(b, 1);
    RUN_UNTIL(&rig, b->events[1].refusals > 0);
    ck_assert_int_eq(b->events[1].refusal, LQ_LINK_OLD_LEVEL);
    ck_assert_uint_eq(log_lines(&rig, "install the release of node 1 here"), 1);
}
