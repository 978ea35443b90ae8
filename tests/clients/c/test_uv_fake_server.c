/* Tests the libuv client against a fake server that runs in the same thread. */
#include "loquet_uv.h"
#include "lq_feature_level.h"
#include "lq_frame.h"
#include "lq_limits.h"
#include "lq_test.h"

#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

static uv_loop_t loop;
static struct loquet_uv *client;
static int listener, peer; /* the server's sockets */
static int n_results[LOQUET_ALIVE + 1];

static void setup(void)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof address;
    char endpoint[32];

    listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_eq(bind(listener, (struct sockaddr *)&address, sizeof address), 0);
    ck_assert_int_eq(listen(listener, 16), 0);
    ck_assert_int_eq(getsockname(listener, (struct sockaddr *)&address, &len), 0);
    (void)snprintf(endpoint, sizeof endpoint, "127.0.0.1:%d", ntohs(address.sin_port));
    ck_assert_int_eq(uv_loop_init(&loop), 0);
    client = loquet_uv_open(&loop, endpoint, NULL);
    ck_assert_ptr_nonnull(client);
}

static void teardown(void)
{
    (void)close(listener);
    loquet_uv_close(client, NULL, NULL);
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 20);

static void on_acquired(void *context, enum loquet_result result, struct loquet_uv_ticket *ticket,
                        const struct loquet_why *why)
{
    (void)context;
    (void)why;
    n_results[result]++;
    loquet_uv_ticket_free(ticket);
}

static void acquire(const char *key)
{
    struct loquet_request request = {.key = key, .lease_s = 30};
    (void)loquet_uv_acquire(client, &request, on_acquired, NULL);
}

/* Runs the loop until the client has dialed. */
static void await_connection(void)
{
    struct pollfd pollfd = {.fd = listener, .events = POLLIN};

    while (poll(&pollfd, 1, 0) == 0) {
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    }
}

/* Reads `len` bytes from the client. */
static void receive_bytes(uint8_t *ret_bytes, size_t len)
{
    size_t n = 0;

    while (n < len) {
        ssize_t more = recv(peer, ret_bytes + n, len - n, MSG_DONTWAIT);
        n += more > 0 ? (size_t)more : 0;
        (void)uv_run(&loop, UV_RUN_NOWAIT);
    }
}

static void say(const struct lq_frame *frames, size_t n)
{
    uint8_t bytes[LQ_FRAME_MAX];

    for (size_t i = 0; i < n; i++) {
        size_t len = lq_response_encode(&frames[i], bytes, sizeof bytes);
        ck_assert_int_eq(send(peer, bytes, len, MSG_NOSIGNAL), (ssize_t)len);
    }
}

/* Returns the client's next frame, which is valid until the next call. */
static struct lq_frame receive_frame(void)
{
    static uint8_t bytes[LQ_FRAME_MAX];
    struct lq_frame frame;
    size_t len = 0, used;

    do {
        receive_bytes(bytes + len++, 1);
    } while (lq_request_decode(bytes, len, &frame, &used) != LQ_DECODED_FRAME);
    return frame;
}

/* Accepts a connection, completes the handshake, and returns the first request. */
static struct lq_frame receive_request(void)
{
    const struct lq_frame info = {
        .op = LQ_OP_INFO, .level = LQ_LEVEL_MAX, .ready = 1, .key = (const uint8_t *)""};
    struct lq_frame frame;

    await_connection();
    peer = accept4(listener, NULL, NULL, SOCK_CLOEXEC);
    ck_assert_int_ge(peer, 0);
    while ((frame = receive_frame()).op == LQ_OP_PING || frame.op == LQ_OP_INFO) {
        if (frame.op == LQ_OP_PING) {
            say((struct lq_frame[]){info, frame}, 2);
        }
    }
    ck_assert_int_eq(frame.op, LQ_OP_CLAIM);
    return frame;
}

static void grant(struct lq_frame request)
{
    request.op = LQ_OP_ACQUIRE;
    request.token = 7;
    say(&request, 1);
}

/* Runs the loop until a callback reports an unknown outcome. Its abandon keeps the loop alive. */
static void await_unknown_outcome(void)
{
    while (n_results[LOQUET_INDETERMINATE] == 0) {
        (void)uv_run(&loop, UV_RUN_ONCE);
    }
}

/* Resets the connection, as the kernel does when a server is killed with unread input. */
static void reset_peer(void)
{
    struct linger at_once = {.l_onoff = 1};

    ck_assert_int_eq(setsockopt(peer, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once), 0);
    (void)close(peer);
}

/* The server answers one of two requests and then dies, before the client reads anything. */
LQ_TEST(reset_after_a_response)
{
    struct lq_frame first;
    uint64_t began_ms;

    acquire("a");
    acquire("b");
    first = receive_request();
    ck_assert_int_eq(receive_frame().op, LQ_OP_CLAIM);
    first.key = (const uint8_t *)"a";
    grant(first);
    reset_peer();
    began_ms = loquet_now_ms();
    await_unknown_outcome();
    ck_assert_int_eq(n_results[LOQUET_ACQUIRED], 1);
    ck_assert_int_eq(n_results[LOQUET_INDETERMINATE], 1);
    /* the client must notice the reset itself, without waiting 2 s to send a PING */
    ck_assert_uint_lt(loquet_now_ms() - began_ms, 1000);
}

static void see_the_end(void *context, enum loquet_result result, struct loquet_uv_ticket *ticket,
                        const struct loquet_why *why)
{
    uint8_t bytes[LQ_FRAME_MAX];
    ssize_t n;

    on_acquired(context, result, ticket, why);
    do {
        n = recv(peer, bytes, sizeof bytes, MSG_DONTWAIT);
    } while (n > 0);
    ck_assert_int_eq(n, 0);
}

/* When a callback reports an unknown outcome, the connection has already been closed. */
LQ_TEST(connection_closed_before_callback)
{
    struct loquet_request request = {.key = "a", .wait_ms = 60000, .lease_s = 30};
    struct loquet_uv_wait *wait = loquet_uv_acquire(client, &request, see_the_end, NULL);

    (void)receive_request();
    loquet_uv_give_up(wait);
    await_unknown_outcome();
    (void)close(peer);
}

/* If the server shuts down during a wait, the acquire transparently resumes on the
 * next connection. */
LQ_TEST(waiting_acquire_is_retried)
{
    struct loquet_request request = {.key = "a", .wait_ms = 60000, .lease_s = 30};
    struct lq_frame frame;
    uint64_t owner;

    (void)loquet_uv_acquire(client, &request, on_acquired, NULL);
    frame = receive_request();
    owner = frame.owner;
    say((struct lq_frame[]){{.op = LQ_OP_INFO, .level = LQ_LEVEL_MAX, .key = frame.key},
                            {.op = LQ_OP_FAILED,
                             .failed_op = LQ_OP_CLAIM,
                             .code = LQ_REASON_STOPPING,
                             .owner = owner,
                             .key = frame.key,
                             .key_len = frame.key_len},
                            {.op = LQ_OP_ERROR, .code = LQ_WIRE_SHUTTING_DOWN, .key = frame.key}},
        3);
    (void)close(peer);
    frame = receive_request();
    ck_assert_uint_ne(frame.owner, owner);
    grant(frame);
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(n_results[LOQUET_ACQUIRED], 1);
    (void)close(peer);
}

/* An abandon that finds no server is retried for a lease, but the loop may end long before. */
LQ_TEST(abandon_keeps_the_loop_alive_briefly)
{
    uint64_t began_ms;

    acquire("a");
    (void)receive_request();
    began_ms = loquet_now_ms();
    reset_peer();
    ck_assert_int_eq(uv_run(&loop, UV_RUN_DEFAULT), 0);
    ck_assert_int_eq(n_results[LOQUET_INDETERMINATE], 1);
    ck_assert_uint_gt(loquet_now_ms() - began_ms, 1000);
    ck_assert_uint_lt(loquet_now_ms() - began_ms, 4000);
}
