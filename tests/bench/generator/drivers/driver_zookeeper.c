/* The driver that uses ZooKeeper as a lock server. Each connection is one session, and its requests
 * are pipelined like those of ZooKeeper's asynchronous API. Responses arrive in request order.
 *
 * With --keys own, an acquire creates the ephemeral node /KEY, and a release deletes it.
 *
 * With --keys shared, the driver follows ZooKeeper's lock recipe. A waiter creates a sequential
 * node under /qKEY and owns the lock when no sibling has a lower number. Otherwise it watches its
 * predecessor and lists the siblings again when that node is deleted.
 *
 *   CREATING --> LISTING --no predecessor--> granted --> DELETING --> released, or not held
 *                 |   ^
 *                 |   +---------------------------+ predecessor deleted
 *                 +--> WATCHING --> WAITING ------+
 *
 * If /qKEY does not exist, the waiter creates it (CREATING_PARENT) and starts again.
 *
 * The recipe has no timeout, so a wait ends only with a grant. The driver sends no pings, and
 * instead requests a session timeout that outlasts any pause of the workload. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver.h"
#include "load.h"
#include "zookeeper_wire.h"

enum {
    SEQUENCE_DIGITS = 10, /* the server appends a number of this width to a sequential node */
    PATH_EXTRA_BYTES = 3 + SEQUENCE_DIGITS,
    SESSION_TIMEOUT_MS = 600000,
    XID_MASK = 0x7fffffff, /* negative IDs are reserved */
};

enum step {
    CREATING,
    CREATING_PARENT,
    LISTING,
    WATCHING,
    WAITING,
    DELETING,
};

/* The state of one acquire or release. */
struct attempt {
    enum step step;
    int64_t sequence; /* number of the waiter's node, with --keys shared */
};

struct session {
    uint32_t sent, received; /* counts of requests and responses, which serve as request IDs */
    uint64_t zxid;           /* the latest transaction ID that the server reported */
};

struct path {
    uint8_t bytes[1024 + PATH_EXTRA_BYTES];
};

static int init(struct lq_bench_load *load)
{
    const struct lq_bench_options *o = load->options;
    if (o->keys == LQ_BENCH_SHARED && o->depth > 1) {
        (void)snprintf(load->error, sizeof load->error,
                       "the ZooKeeper driver requires --depth 1 with --keys shared");
        return -1;
    }
    return lq_bench_load_new_slot_states(load, sizeof(struct attempt));
}

static size_t request_bytes(const struct lq_bench_load *load)
{
    return load->options->key_bytes + PATH_EXTRA_BYTES + LQ_BENCH_ZK_EXTRA_BYTES;
}

/* With shared keys, the longest response lists one node per connection. */
static size_t response_bytes(const struct lq_bench_load *load)
{
    size_t n_listed = load->options->keys == LQ_BENCH_SHARED ? load->options->connections : 0;
    return request_bytes(load) + n_listed * (4 + SEQUENCE_DIGITS);
}

/* ---- Requests. */

static struct attempt *attempt_of(const struct lq_bench_slot *slot)
{
    return (struct attempt *)slot->conn->load->driver_state + slot->id;
}

static bool is_shared(const struct lq_bench_slot *slot)
{
    return slot->conn->load->options->keys == LQ_BENCH_SHARED;
}

/* Writes the path of the slot's lock: /KEY, or /qKEY with shared keys. */
static struct lq_bench_zk_string lock_path(const struct lq_bench_slot *slot, struct path *path)
{
    size_t len = 0, key_bytes = slot->conn->load->options->key_bytes;
    path->bytes[len++] = '/';
    if (is_shared(slot))
        path->bytes[len++] = 'q';
    memcpy(path->bytes + len, slot->text, key_bytes);
    return (struct lq_bench_zk_string){path->bytes, len + key_bytes};
}

/* Writes the path of a contender's node. With shared keys, it is the child of the lock with the
 * number `sequence`. If `sequence` is negative, the path ends before the number. */
static struct lq_bench_zk_string node_path(const struct lq_bench_slot *slot, int64_t sequence,
                                           struct path *path)
{
    struct lq_bench_zk_string string = lock_path(slot, path);
    if (!is_shared(slot))
        return string;
    path->bytes[string.len++] = '/';
    if (sequence < 0)
        return string;
    for (size_t i = SEQUENCE_DIGITS; i > 0; i--, sequence /= 10)
        path->bytes[string.len + i - 1] = (uint8_t)('0' + sequence % 10);
    string.len += SEQUENCE_DIGITS;
    return string;
}

/* Queues the slot for the response to the request that starts `step`, and returns its ID. */
static uint32_t start_step(struct lq_bench_slot *slot, enum step step)
{
    struct session *session = slot->conn->reader;
    attempt_of(slot)->step = step;
    lq_bench_conn_push(slot->conn, slot);
    return ++session->sent & XID_MASK;
}

static uint8_t *put_acquire(struct lq_bench_slot *slot, uint8_t *out)
{
    struct path path;
    return lq_bench_zk_put_create(out, start_step(slot, CREATING), node_path(slot, -1, &path),
                                  is_shared(slot) ? LQ_BENCH_ZK_EPHEMERAL_SEQUENTIAL
                                                  : LQ_BENCH_ZK_EPHEMERAL);
}

static uint8_t *put_release(struct lq_bench_slot *slot, uint8_t *out)
{
    struct path path;
    return lq_bench_zk_put_delete(out, start_step(slot, DELETING),
                                  node_path(slot, attempt_of(slot)->sequence, &path));
}

static uint8_t *output_of(const struct lq_bench_conn *conn)
{
    return conn->out + conn->out_len;
}

/* Marks the connection's output buffer as filled up to `end`, and returns 0. */
static int advance_output(struct lq_bench_conn *conn, const uint8_t *end)
{
    conn->out_len = (size_t)(end - conn->out);
    return 0;
}

static int list_siblings(struct lq_bench_slot *slot)
{
    struct path path;
    return advance_output(slot->conn,
                          lq_bench_zk_put_list(output_of(slot->conn), start_step(slot, LISTING),
                                               lock_path(slot, &path)));
}

/* ---- Responses. */

struct response {
    struct lq_bench_zk_reader body;
    int32_t error;
    uint64_t now_ns;
};

static int fail_unexpected(struct lq_bench_conn *conn)
{
    return lq_bench_conn_fail(conn, "response matches no request");
}

static int fail_error(struct lq_bench_conn *conn, int32_t error)
{
    return lq_bench_conn_fail(conn, "ZooKeeper error %d", error);
}

static int report(struct lq_bench_slot *slot, enum lq_bench_response outcome, uint64_t now_ns)
{
    lq_bench_load_on_response(slot->conn->load, slot, outcome,
                              (uint64_t)attempt_of(slot)->sequence + 1, now_ns);
    return 0;
}

/* Returns the number at the end of a sequential node's name, or -1 if there is none. */
static int64_t sequence_of(struct lq_bench_zk_string name)
{
    int64_t sequence = 0;
    if (name.len < SEQUENCE_DIGITS)
        return -1;
    for (size_t i = name.len - SEQUENCE_DIGITS; i < name.len; i++) {
        if (name.bytes[i] < '0' || name.bytes[i] > '9')
            return -1;
        sequence = sequence * 10 + (name.bytes[i] - '0');
    }
    return sequence;
}

static int on_created(struct lq_bench_slot *slot, struct response *r)
{
    struct lq_bench_conn *conn = slot->conn;
    struct attempt *a = attempt_of(slot);
    struct lq_bench_zk_string created, expected;
    struct path path;
    if (r->error == LQ_BENCH_ZK_NODE_EXISTS && !is_shared(slot))
        return report(slot, LQ_BENCH_RESPONSE_TIMEOUT, r->now_ns);
    if (r->error == LQ_BENCH_ZK_NO_NODE && is_shared(slot))
        return advance_output(
            conn, lq_bench_zk_put_create(output_of(conn), start_step(slot, CREATING_PARENT),
                                         lock_path(slot, &path), LQ_BENCH_ZK_PERSISTENT));
    if (r->error != 0)
        return fail_error(conn, r->error);
    created = lq_bench_zk_get_string(&r->body);
    a->sequence = is_shared(slot) ? sequence_of(created) : 0;
    expected = node_path(slot, a->sequence, &path);
    if (a->sequence < 0 || created.len != expected.len ||
        memcmp(created.bytes, expected.bytes, expected.len) != 0)
        return fail_unexpected(conn);
    return is_shared(slot) ? list_siblings(slot)
                           : report(slot, LQ_BENCH_RESPONSE_GRANTED, r->now_ns);
}

static int on_listed(struct lq_bench_slot *slot, struct response *r)
{
    int64_t own = attempt_of(slot)->sequence, predecessor = -1;
    bool has_own = false;
    struct path path;
    if (r->error != 0)
        return fail_error(slot->conn, r->error);
    for (int32_t n = lq_bench_zk_get_int(&r->body); n > 0 && !r->body.is_truncated; n--) {
        int64_t sequence = sequence_of(lq_bench_zk_get_string(&r->body));
        has_own |= sequence == own;
        if (sequence < own && sequence > predecessor)
            predecessor = sequence;
    }
    if (r->body.is_truncated || !has_own)
        return fail_unexpected(slot->conn);
    if (predecessor < 0)
        return report(slot, LQ_BENCH_RESPONSE_GRANTED, r->now_ns);
    return advance_output(slot->conn,
                          lq_bench_zk_put_watch(output_of(slot->conn), start_step(slot, WATCHING),
                                                node_path(slot, predecessor, &path)));
}

static int on_response(struct lq_bench_slot *slot, struct response *r)
{
    struct lq_bench_conn *conn = slot->conn;
    switch (attempt_of(slot)->step) {
    case CREATING:
        return on_created(slot, r);
    case CREATING_PARENT:
        if (r->error != 0 && r->error != LQ_BENCH_ZK_NODE_EXISTS)
            return fail_error(conn, r->error);
        return advance_output(conn, put_acquire(slot, output_of(conn)));
    case LISTING:
        return on_listed(slot, r);
    case WATCHING:
        if (r->error == LQ_BENCH_ZK_NO_NODE)
            return list_siblings(slot);
        attempt_of(slot)->step = WAITING;
        return r->error == 0 ? 0 : fail_error(conn, r->error);
    case DELETING:
        if (r->error == LQ_BENCH_ZK_NO_NODE)
            return report(slot, LQ_BENCH_RESPONSE_NOT_HELD, r->now_ns);
        return r->error == 0 ? report(slot, LQ_BENCH_RESPONSE_RELEASED, r->now_ns)
                             : fail_error(conn, r->error);
    case WAITING:
        break;
    }
    return fail_unexpected(conn);
}

/* Handles a watch event. Only shared keys use watches, and their connections have one slot. */
static int on_notification(struct lq_bench_conn *conn, struct response *r)
{
    struct lq_bench_load *load = conn->load;
    struct lq_bench_slot *slot = &load->slots[(conn - load->conns) * load->options->depth];
    if (attempt_of(slot)->step != WAITING ||
        lq_bench_zk_get_int(&r->body) != LQ_BENCH_ZK_EVENT_DELETED)
        return fail_unexpected(conn);
    return list_siblings(slot);
}

static int on_message(struct lq_bench_conn *conn, struct response *r)
{
    struct session *session = conn->reader;
    int32_t xid = lq_bench_zk_get_int(&r->body);
    uint64_t zxid = lq_bench_zk_get_long(&r->body);
    struct lq_bench_slot *slot;
    r->error = lq_bench_zk_get_int(&r->body);
    if (r->body.is_truncated)
        return fail_unexpected(conn);
    if (xid == LQ_BENCH_ZK_XID_NOTIFICATION)
        return on_notification(conn, r);
    slot = lq_bench_conn_pop(conn);
    if (slot == NULL || (uint32_t)xid != (++session->received & XID_MASK) || zxid < session->zxid)
        return fail_unexpected(conn);
    session->zxid = zxid;
    return on_response(slot, r);
}

/* Extracts the next message from `input`. Returns false if it is incomplete. */
static bool next_message(struct lq_bench_zk_reader *input, struct lq_bench_zk_reader *ret)
{
    struct lq_bench_zk_reader rest = *input;
    struct lq_bench_zk_string body = lq_bench_zk_get_string(&rest);
    if (rest.is_truncated)
        return false;
    *input = rest;
    *ret = (struct lq_bench_zk_reader){.at = body.bytes, .left = body.len};
    return true;
}

/* Discards the input before the unread rest, and fails if that rest can never be completed. */
static int keep_rest(struct lq_bench_conn *conn, const struct lq_bench_zk_reader *input)
{
    lq_bench_conn_consumed(conn, conn->in_len - input->left);
    return conn->in_len < conn->in_size ? 0 : lq_bench_conn_fail(conn, "response is too long");
}

static int read_responses(struct lq_bench_conn *conn, uint64_t now_ns)
{
    struct lq_bench_zk_reader input = {.at = conn->in, .left = conn->in_len};
    struct response r = {.now_ns = now_ns};
    while (next_message(&input, &r.body))
        if (on_message(conn, &r) != 0)
            return -1;
    return keep_rest(conn, &input);
}

/* ---- The session. */

static int attach(struct lq_bench_conn *conn)
{
    conn->reader = calloc(1, sizeof(struct session));
    if (conn->reader == NULL)
        return lq_bench_conn_fail(conn, "out of memory");
    (void)advance_output(conn, lq_bench_zk_put_connect(output_of(conn), SESSION_TIMEOUT_MS));
    return lq_bench_conn_flush(conn);
}

static int await_attached(struct lq_bench_conn *conn)
{
    struct lq_bench_zk_reader input, body;
    do {
        if (lq_bench_conn_exchange(conn) != 0)
            return -1;
        input = (struct lq_bench_zk_reader){.at = conn->in, .left = conn->in_len};
    } while (!next_message(&input, &body) && keep_rest(conn, &input) == 0);
    if (conn->fd < 0)
        return -1;
    /* The response has the protocol version, the granted timeout and the session ID. */
    if (lq_bench_zk_get_int(&body) != 0 || lq_bench_zk_get_int(&body) <= 0 ||
        lq_bench_zk_get_long(&body) == 0 || body.is_truncated)
        return lq_bench_conn_fail(conn, "the server granted no session");
    return keep_rest(conn, &input);
}

/* Closes the session, so that it does not expire during a later run. After --hold, the session
 * stays open, because the locks would end with it. */
static void detach(struct lq_bench_conn *conn)
{
    struct session *session = conn->reader;
    if (session != NULL && conn->fd >= 0 && conn->out_len == 0 && conn->load->options->hold == 0) {
        (void)advance_output(conn, lq_bench_zk_put_close(conn->out, ++session->sent & XID_MASK));
        (void)lq_bench_conn_flush(conn);
    }
    free(session);
    conn->reader = NULL;
}

const struct lq_bench_driver lq_bench_driver_zookeeper = {
    .name = "zookeeper",
    .hands_over = true,
    .init = init,
    .done = lq_bench_load_free_slot_states,
    .attach = attach,
    .await_attached = await_attached,
    .detach = detach,
    .request_bytes = request_bytes,
    .response_bytes = response_bytes,
    .put_acquire = put_acquire,
    .put_release = put_release,
    .read_responses = read_responses,
};
