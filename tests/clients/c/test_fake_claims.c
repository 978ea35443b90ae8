/* Tests the claims and pools of the test double: frame by frame against a real loquetd, and through a client. */
#include "loquet_testing.h"
#include "lq_frame.h"
#include "lq_limits.h"
#include "lq_pool_digest.h"
#include "lq_test.h"
#include "lq_transport.h"
#include "server_process.h"

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define LONG_MS    200000
#define N_PEERS    3
#define N_REQUESTS 30

static struct loquet_fake *fake;

static void setup(void)
{
    fake = loquet_fake_new();
}

static void teardown(void)
{
    loquet_fake_free(fake);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

/* ---- Raw connections. */

struct peer {
    int fd;
    size_t n_waiting;
};

/* The fake or a real server, and what it has responded. Owners are indexes of the arrays. */
struct side {
    const char *endpoint; /* NULL for the fake */
    struct peer peers[N_PEERS];
    uint8_t key[8];
    int responses[N_REQUESTS]; /* the opcode, or for FAILED the reason; 0 for none */
    uint64_t tokens[N_REQUESTS];
    uint16_t slots[N_REQUESTS]; /* from POOL and CHECK responses */
    struct lq_frame state;      /* the latest response to DETAILS */
};

static void dial(const struct side *side, struct peer *ret_peer)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct loquet_transport *transport = loquet_fake_transport(fake);

    if (side->endpoint == NULL) {
        *ret_peer = (struct peer){.fd = transport->connect(transport)};
        return;
    }
    address.sin_port = htons((uint16_t)strtoul(strchr(side->endpoint, ':') + 1, NULL, 10));
    *ret_peer = (struct peer){.fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0)};
    ck_assert_int_eq(connect(ret_peer->fd, (struct sockaddr *)&address, sizeof address), 0);
    ck_assert_int_eq(setsockopt(ret_peer->fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)), 0);
}

static void send_frame(const struct side *side, const struct peer *peer, struct lq_frame frame)
{
    uint8_t bytes[LQ_FRAME_MAX];
    size_t len;

    frame.key = side->key;
    frame.key_len = (uint16_t)strlen((const char *)side->key);
    len = lq_request_encode(&frame, bytes, sizeof bytes);
    ck_assert_int_eq(write(peer->fd, bytes, len), (ssize_t)len);
}

/* The result has no valid pointer. Its `slot` becomes a hash of any slots or items. The test's timeout bounds the wait. */
static struct lq_frame receive(const struct peer *peer)
{
    uint8_t bytes[LQ_FRAME_MAX];
    struct lq_frame frame;
    size_t len = 0, used;

    do {
        (void)poll(&(struct pollfd){.fd = peer->fd, .events = POLLIN}, 1, -1);
        if (read(peer->fd, bytes + len++, 1) != 1) { /* an assertion per byte would be slow */
            ck_abort_msg("the connection ended");
        }
    } while (lq_response_decode(bytes, len, &frame, &used) != LQ_DECODED_FRAME);
    for (size_t i = 0; frame.op != LQ_OP_MISMATCH && i < frame.list_len; i++) {
        frame.slot = (uint16_t)(frame.slot * 31 + frame.list[i] + 1);
    }
    frame.key = frame.name = frame.value = frame.list = NULL;
    return frame;
}

/* Records all responses that a connection is due. A query serves as the barrier. */
static void drain(struct side *side, struct peer *peer)
{
    struct lq_frame frame;

    send_frame(side, peer, (struct lq_frame){.op = LQ_OP_DETAILS});
    while ((frame = receive(peer)).op != LQ_OP_DETAILS) {
        bool is_acquire = lq_op_is_grant(frame.op) || frame.op == LQ_OP_TIMEOUT ||
                          frame.op == LQ_OP_FAILED || frame.op == LQ_OP_MISMATCH;
        if (is_acquire) {
            ck_assert(frame.owner < N_REQUESTS && side->responses[frame.owner] == 0);
            side->responses[frame.owner] = frame.op == LQ_OP_FAILED ? frame.code : frame.op;
            side->tokens[frame.owner] = frame.token;
            side->slots[frame.owner] = frame.slot;
            peer->n_waiting--;
        } else if (frame.op == LQ_OP_CHECK) {
            side->responses[frame.owner] = frame.is_held;
            side->slots[frame.owner] = frame.slot;
        }
    }
    side->state = frame;
}

static void request(struct side *side, struct peer *peer, struct lq_frame frame)
{
    peer->n_waiting += frame.op == LQ_OP_CLAIM || frame.op == LQ_OP_POOL;
    send_frame(side, peer, frame);
    drain(side, peer);
}

/* ---- The same random requests on the fake and on a real server. */

/* Only a connection with one waiter is closed, because the order in which several leave is open. */
static void reconnect(struct side *side, struct peer *peer)
{
    uint32_t n_waiters = side->state.waiters;

    if (peer->n_waiting == 1) {
        (void)close(peer->fd);
        dial(side, peer);
        while (side->state.waiters == n_waiters) {
            drain(side, peer);
        }
    }
}

/* Gives an acquire a size, or the start of one of two lists. Mostly, the pools of a round agree. */
static void add_pool(struct lq_frame *frame, struct lq_rand *rand, bool is_named)
{
    const uint8_t *list =
        (const uint8_t *)(lq_rand_below(rand, 8) == 0 ? "a\nb\nx\ny\n" : "a\nb\nc\nd\n");

    is_named ^= lq_rand_below(rand, 12) == 0;
    frame->limit = (uint16_t)(2 + lq_rand_below(rand, 3));
    frame->pool =
        is_named ? lq_pool_list_digest(list, 8, frame->limit) : lq_pool_size_digest(frame->limit);
    if (frame->op == LQ_OP_CLAIM) {
        frame->op = LQ_OP_POOL;
        frame->count = (uint8_t)(1 + lq_rand_below(rand, 2));
        frame->has_list = is_named;
        frame->list = list;
        frame->list_len =
            is_named && lq_rand_below(rand, 2) == 0 ? (uint16_t)(2 * frame->limit) : 0;
    }
}

static void operate(struct side *side, struct lq_rand rand, uint64_t owner, unsigned round)
{
    bool has_pools = round % 3 > 0;
    struct peer *peer = &side->peers[lq_rand_below(&rand, N_PEERS)];
    uint64_t choice = lq_rand_below(&rand, 12);
    struct lq_frame frame = {
        .op = choice == 0 ? LQ_OP_ABANDON : LQ_OP_CLAIM, .owner = owner, .lease_ms = LONG_MS};

    frame.claim.id[0] = (uint8_t)(1 + lq_rand_below(&rand, 5));
    frame.claim.attempt = (uint32_t)(1 + owner / 2 + lq_rand_below(&rand, 4));
    frame.wait_ms = lq_rand_below(&rand, 5) == 0 ? 0 : LONG_MS;
    frame.limit = lq_rand_below(&rand, 3) == 0 ? 2 : 1;
    frame.token = side->tokens[lq_rand_below(&rand, owner + 1)];
    if (choice <= 3 && frame.token != 0) {
        frame.op = choice == 1 ? LQ_OP_EXTEND_ONLY : LQ_OP_RELEASE;
    }
    if (has_pools && lq_rand_below(&rand, 5) > 0) {
        add_pool(&frame, &rand, round % 3 == 1);
    }
    if (has_pools && choice == 6) {
        frame.op = LQ_OP_CHECK;
    }
    if (choice == 4 || choice == 5) {
        reconnect(side, peer);
    } else {
        request(side, peer, frame);
    }
    for (size_t i = 0; i < N_PEERS; i++) {
        drain(side, &side->peers[i]);
    }
}

static void compare_round(const char *endpoint, unsigned round)
{
    struct side sides[2] = {{.key = {(uint8_t)('0' + round)}}};

    sides[1] = sides[0];
    sides[1].endpoint = endpoint;
    for (size_t i = 0; i < 2 * (size_t)N_PEERS; i++) {
        dial(&sides[i % 2], &sides[i % 2].peers[i / 2]);
    }
    for (uint64_t owner = 0; owner < N_REQUESTS; owner++) {
        struct lq_rand rand = lq_rand_of(lq_test_seed(), (uint64_t)round * N_REQUESTS + owner);
        operate(&sides[0], rand, owner, round);
        operate(&sides[1], rand, owner, round);
        for (size_t i = 0; i <= owner; i++) {
            ck_assert_msg(
                sides[0].responses[i] == sides[1].responses[i],
                "round %u, step %u: request %zu got %d from the fake, and %d from loquetd", round,
                (unsigned)owner, i, sides[0].responses[i], sides[1].responses[i]);
            ck_assert_uint_eq(sides[0].slots[i], sides[1].slots[i]);
        }
        ck_assert_uint_eq(sides[0].state.holders, sides[1].state.holders);
        ck_assert_uint_eq(sides[0].state.slot, sides[1].state.slot);
        ck_assert_uint_eq(sides[0].state.waiters, sides[1].state.waiters);
    }
    for (size_t i = 0; i < 2 * (size_t)N_PEERS; i++) {
        (void)close(sides[i % 2].peers[i / 2].fd);
    }
}

LQ_TEST(claims_and_pools_behave_as_on_the_server)
{
    struct server server = {.is_bare = true};

    server_start(&server);
    for (unsigned round = 0; round < 45; round++) {
        compare_round(server.endpoint, round);
    }
    server_kill(&server);
}

LQ_TEST(a_try_that_replaces_a_waiter_blocks_no_slot)
{
    struct side side = {.key = "gpus"};
    struct peer *peer = &side.peers[0];
    /* A holder of slot 0, a waiter without a pool, one behind it, and a try by the first waiter. */
    const struct lq_frame frames[] = {
        {.op = LQ_OP_POOL, .claim = {{1}, 1}, .limit = 4, .count = 1},
        {.op = LQ_OP_CLAIM, .claim = {{2}, 1}, .limit = 1, .wait_ms = LONG_MS},
        {.op = LQ_OP_POOL, .claim = {{3}, 1}, .limit = 4, .count = 1, .wait_ms = LONG_MS},
        {.op = LQ_OP_POOL, .claim = {{2}, 2}, .limit = 2, .count = 2}};

    dial(&side, peer);
    for (size_t i = 0; i < 4; i++) {
        struct lq_frame frame = frames[i];
        frame.owner = i;
        frame.lease_ms = LONG_MS;
        frame.pool = frame.limit > 1 ? lq_pool_size_digest(frame.limit) : 0;
        request(&side, peer, frame);
    }
    ck_assert_int_eq(side.responses[3], LQ_OP_TIMEOUT);
    ck_assert_uint_eq(side.slots[2], 33); /* the hash of slot 1 */
    (void)close(peer->fd);
}

LQ_TEST(a_silent_waiter_leaves_and_returns_to_its_place)
{
    struct side side = {.key = "job"};
    struct peer *silent = &side.peers[0], *later = &side.peers[1];
    struct lq_frame frame = {
        .op = LQ_OP_CLAIM, .claim = {{1}, 1}, .wait_ms = LONG_MS, .lease_ms = 2000, .limit = 1};
    uint64_t began_ms = loquet_now_ms();

    (void)loquet_fake_hold(fake, "job", LONG_MS);
    dial(&side, silent);
    dial(&side, later);
    request(&side, silent, frame);
    request(&side, later,
            (struct lq_frame){.op = LQ_OP_CLAIM,
                              .claim = {{2}, 1},
                              .wait_ms = LONG_MS,
                              .lease_ms = LONG_MS,
                              .limit = 1});
    ck_assert_uint_eq(receive(silent).code, LQ_REASON_SILENT);
    ck_assert_uint_ge(loquet_now_ms(), began_ms + 3000);
    ck_assert_uint_eq(loquet_fake_waiters(fake, "job"), 1);
    frame.owner = frame.claim.attempt = 2;
    request(&side, silent, frame);
    (void)loquet_fake_expire(fake, "job");
    drain(&side, silent);
    ck_assert_int_eq(side.responses[2], LQ_OP_ACQUIRE);
    (void)close(silent->fd);
    (void)close(later->fd);
}

/* ---- Through a client. */

LQ_LOOP_TEST(a_lost_response_does_not_block_the_key, 0, 2)
{
    struct loquet_client *client = loquet_fake_open(fake, "me");
    const struct loquet_lock_request lock = {
        .size = sizeof lock, .key = "job", .wait_ms = _i == 0 ? 0 : 20000, .lease_ms = LONG_MS};
    struct loquet_ticket *ticket = NULL;
    struct loquet_fake_holder holder = {.token = 0};

    loquet_fake_lose_next_response(fake);
    ck_assert_int_eq(loquet_lock(client, &lock, &ticket, NULL),
                     _i == 0 ? LOQUET_INDETERMINATE : LOQUET_ACQUIRED);
    loquet_close(client); /* finishes the abandon */
    ck_assert_uint_eq(loquet_fake_holders(fake, "job", &holder, 1), _i == 0 ? 0 : 1);
    ck_assert_uint_eq(holder.token, _i == 0 ? 0 : loquet_ticket_token(ticket));
    loquet_ticket_free(ticket);
}
