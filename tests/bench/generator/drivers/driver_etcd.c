/* The driver that uses etcd v3 as a lock server, over gRPC. Each connection is one client with one
 * lease, to which its keys are attached.
 *
 * With --keys own, an acquire creates the key if it does not exist, and a release deletes it.
 *
 * With --keys shared, the driver follows the recipe of etcd's own Mutex. A waiter creates a key
 * named LOCK/LEASE and owns the lock when no key with the same prefix is older. Otherwise it
 * watches its predecessor (the newest older key) and queries again when that key is deleted.
 *
 *   CREATING --oldest key--> granted <--no predecessor--+
 *      |                                                |
 *      +--an older key exists--> QUERYING --------------+--predecessor--> WATCHING
 *                                   ^                                        |
 *                                   +---------predecessor deleted------------+
 *   DELETING --> released, or not held
 *
 * The recipe has no timeout, so a wait ends only with a grant. Leases are not renewed, but are long
 * enough to outlast the run. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver.h"
#include "etcd_wire.h"
#include "grpc.h"
#include "load.h"

enum {
    NAME_MAX_BYTES = 1024 + 1 + 16, /* the lock's key, a slash and the lease ID in hex */
    LEASE_MARGIN_S = 600,
};

static const char path_txn[] = "/etcdserverpb.KV/Txn";
static const char path_range[] = "/etcdserverpb.KV/Range";
static const char path_delete[] = "/etcdserverpb.KV/DeleteRange";
static const char path_watch[] = "/etcdserverpb.Watch/Watch";
static const char path_grant[] = "/etcdserverpb.Lease/LeaseGrant";

enum step {
    CREATING,
    QUERYING,
    WATCHING,
    DELETING,
};

/* The state of one acquire or release. It may take several gRPC calls, which all reuse `call` with
 * a different method path. */
struct attempt {
    struct lq_bench_grpc_call call;
    enum step step;
    int64_t revision; /* creation revision of the waiter's key */
    uint8_t name[NAME_MAX_BYTES];
    size_t name_len, prefix_len; /* `prefix_len` is 0 unless clients contend (--keys shared) */
};

/* Per-connection state. With shared keys a connection has only one request in flight, so one watch
 * is enough. */
struct client {
    struct lq_bench_grpc grpc;
    struct lq_bench_grpc_call granting;
    int64_t lease;
    struct lq_bench_grpc_call watching;
    bool has_watch; /* a watch exists, and the watched key has not been deleted yet */
    int64_t watch;
};

static int init(struct lq_bench_load *load)
{
    const struct lq_bench_options *o = load->options;
    if (o->keys == LQ_BENCH_SHARED && o->depth > 1) {
        (void)snprintf(load->error, sizeof load->error,
                       "etcd allows one waiter per client, so --keys shared requires --depth 1");
        return -1;
    }
    return lq_bench_load_new_slot_states(load, sizeof(struct attempt));
}

static size_t request_bytes(const struct lq_bench_load *load)
{
    return 8 * (size_t)load->options->key_bytes + LQ_BENCH_GRPC_EXTRA_BYTES;
}

static size_t response_bytes(const struct lq_bench_load *load)
{
    return 2 * (size_t)load->options->key_bytes + LQ_BENCH_GRPC_EXTRA_BYTES;
}

/* ---- Requests. */

static struct attempt *attempt_of(const struct lq_bench_slot *slot)
{
    return (struct attempt *)slot->conn->load->driver_state + slot->id;
}

static struct lq_bench_etcd_buffer buffer_of(struct lq_bench_grpc_call *call)
{
    struct lq_bench_etcd_buffer buffer = {
        .bytes = lq_bench_grpc_message(call),
        .size = sizeof call->out - call->out_len - LQ_BENCH_GRPC_PREFIX_BYTES,
    };
    return buffer;
}

static struct lq_bench_etcd_key name_of(const struct attempt *a)
{
    struct lq_bench_etcd_key key = {a->name, a->name_len};
    return key;
}

static struct lq_bench_etcd_key prefix_of(const struct attempt *a)
{
    struct lq_bench_etcd_key prefix = {a->name, a->prefix_len};
    return prefix;
}

static void write_name(const struct lq_bench_slot *slot, int64_t lease)
{
    struct attempt *a = attempt_of(slot);
    const struct lq_bench_options *o = slot->conn->load->options;
    memcpy(a->name, slot->text, o->key_bytes);
    a->name_len = o->key_bytes;
    a->prefix_len = 0;
    if (o->keys == LQ_BENCH_SHARED) {
        char digits[17];
        int n = snprintf(digits, sizeof digits, "%llx", (unsigned long long)lease);
        a->name[a->name_len++] = '/';
        a->prefix_len = a->name_len;
        memcpy(a->name + a->name_len, digits, (size_t)n);
        a->name_len += (size_t)n;
    }
}

static uint8_t *send_step(struct lq_bench_slot *slot, enum step step, const char *path, size_t len,
                          uint8_t *out)
{
    struct attempt *a = attempt_of(slot);
    struct client *client = slot->conn->reader;
    a->step = step;
    a->call.owner = slot;
    a->call.path = path;
    return lq_bench_grpc_send(&client->grpc, &a->call, len, out);
}

static uint8_t *put_acquire(struct lq_bench_slot *slot, uint8_t *out)
{
    struct attempt *a = attempt_of(slot);
    int64_t lease = ((const struct client *)slot->conn->reader)->lease;
    size_t len;
    write_name(slot, lease);
    len = lq_bench_etcd_put_create(buffer_of(&a->call), name_of(a), prefix_of(a), lease);
    return send_step(slot, CREATING, path_txn, len, out);
}

static uint8_t *put_release(struct lq_bench_slot *slot, uint8_t *out)
{
    struct attempt *a = attempt_of(slot);
    size_t len = lq_bench_etcd_put_delete(buffer_of(&a->call), name_of(a));
    return send_step(slot, DELETING, path_delete, len, out);
}

/* Marks the connection's output buffer as filled up to `end`. The driver must call this function
 * for each request that it sends on its own initiative, such as the later steps of an acquire. */
static void advance_output(struct lq_bench_conn *conn, const uint8_t *end)
{
    conn->out_len = (size_t)(end - conn->out);
}

static void find_predecessor(struct lq_bench_slot *slot)
{
    struct attempt *a = attempt_of(slot);
    struct lq_bench_conn *conn = slot->conn;
    size_t len = lq_bench_etcd_put_before(buffer_of(&a->call), prefix_of(a), a->revision);
    advance_output(conn, send_step(slot, QUERYING, path_range, len, conn->out + conn->out_len));
}

static void send_watching(struct lq_bench_conn *conn, size_t len)
{
    struct client *client = conn->reader;
    advance_output(
        conn, lq_bench_grpc_send(&client->grpc, &client->watching, len, conn->out + conn->out_len));
}

/* ---- Responses. */

static int fail_unexpected(struct lq_bench_conn *conn)
{
    return lq_bench_conn_fail(conn, "response matches no request");
}

/* Reports to the load generator that the lock was acquired. Called when no other waiter has an
 * older etcd key, or when clients do not contend for the lock. */
static void grant(struct lq_bench_slot *slot, uint64_t now_ns)
{
    lq_bench_load_on_response(slot->conn->load, slot, LQ_BENCH_RESPONSE_GRANTED,
                              (uint64_t)attempt_of(slot)->revision, now_ns);
}

static int take_created(struct lq_bench_slot *slot, const uint8_t *in, size_t len, uint64_t now_ns)
{
    struct attempt *a = attempt_of(slot);
    struct lq_bench_etcd_created created;
    if (lq_bench_etcd_get_created(in, len, &created) != 0)
        return fail_unexpected(slot->conn);
    a->revision = created.revision;
    if (a->prefix_len == 0 && !created.succeeded) {
        lq_bench_load_on_response(slot->conn->load, slot, LQ_BENCH_RESPONSE_TIMEOUT, 0, now_ns);
        return 0;
    }
    /* Fail if our key already existed, or if the prefix has no keys, not even ours. */
    if (!created.succeeded || (a->prefix_len > 0 && created.oldest == 0))
        return fail_unexpected(slot->conn);
    if (a->prefix_len == 0 || created.oldest == a->revision)
        grant(slot, now_ns);
    else
        find_predecessor(slot);
    return 0;
}

static int take_before(struct lq_bench_slot *slot, const uint8_t *in, size_t len, uint64_t now_ns)
{
    struct client *client = slot->conn->reader;
    struct lq_bench_etcd_before before;
    if (lq_bench_etcd_get_before(in, len, &before) != 0)
        return fail_unexpected(slot->conn);
    if (!before.found) {
        grant(slot, now_ns);
        return 0;
    }
    attempt_of(slot)->step = WATCHING;
    client->watching.owner = slot;
    send_watching(slot->conn, lq_bench_etcd_put_watch(buffer_of(&client->watching), before.key,
                                                      before.revision));
    return 0;
}

static int take_deleted(struct lq_bench_slot *slot, const uint8_t *in, size_t len, uint64_t now_ns)
{
    uint64_t count;
    if (lq_bench_etcd_get_deleted(in, len, &count) != 0)
        return fail_unexpected(slot->conn);
    lq_bench_load_on_response(slot->conn->load, slot,
                              count > 0 ? LQ_BENCH_RESPONSE_RELEASED : LQ_BENCH_RESPONSE_NOT_HELD,
                              0, now_ns);
    return 0;
}

/* Handles a watch response. Cancellation notices for earlier watches are ignored. */
static int take_watched(struct lq_bench_slot *slot, const uint8_t *in, size_t len)
{
    struct client *client = slot->conn->reader;
    struct lq_bench_etcd_watched watched;
    if (lq_bench_etcd_get_watched(in, len, &watched) != 0)
        return fail_unexpected(slot->conn);
    if (watched.created) {
        if (watched.canceled || client->has_watch || attempt_of(slot)->step != WATCHING)
            return fail_unexpected(slot->conn);
        client->has_watch = true;
        client->watch = watched.watch;
    }
    if (!client->has_watch || watched.watch != client->watch)
        return 0;
    if (watched.canceled)
        return lq_bench_conn_fail(slot->conn, "the server canceled a watch");
    if (watched.deleted) {
        client->has_watch = false;
        send_watching(slot->conn,
                      lq_bench_etcd_put_unwatch(buffer_of(&client->watching), client->watch));
        find_predecessor(slot);
    }
    return 0;
}

static int take(struct lq_bench_grpc_call *call, const uint8_t *in, size_t len, uint64_t now_ns)
{
    struct lq_bench_slot *slot = call->owner;
    if (call->is_stream)
        return take_watched(slot, in, len);
    switch (attempt_of(slot)->step) {
    case CREATING:
        return take_created(slot, in, len, now_ns);
    case QUERYING:
        return take_before(slot, in, len, now_ns);
    case DELETING:
        return take_deleted(slot, in, len, now_ns);
    case WATCHING:
        break;
    }
    return fail_unexpected(slot->conn);
}

static int read_responses(struct lq_bench_conn *conn, uint64_t now_ns)
{
    struct client *client = conn->reader;
    struct lq_bench_grpc_call *call;
    const uint8_t *in;
    size_t len;
    if (lq_bench_grpc_receive(&client->grpc) != 0)
        return -1;
    while ((call = lq_bench_grpc_next(&client->grpc, &in, &len)) != NULL)
        if (take(call, in, len, now_ns) != 0)
            return -1;
    return conn->fd >= 0 ? 0 : -1;
}

/* ---- The lease, which is requested before the workload starts. */

static int request_lease(struct client *client, struct lq_bench_conn *conn)
{
    const struct lq_bench_options *o = conn->load->options;
    struct lq_bench_grpc_call *call = &client->granting;
    size_t len;
    call->path = path_grant;
    len = lq_bench_etcd_put_grant(buffer_of(call), o->lease_s + (uint32_t)o->warmup_s +
                                                       (uint32_t)o->duration_s + LEASE_MARGIN_S);
    advance_output(conn, lq_bench_grpc_send(&client->grpc, call, len, conn->out + conn->out_len));
    return conn->fd >= 0 ? lq_bench_conn_flush(conn) : -1;
}

static int await_attached(struct lq_bench_conn *conn)
{
    struct client *client = conn->reader;
    const uint8_t *in;
    size_t len;
    while (lq_bench_grpc_next(&client->grpc, &in, &len) == NULL) {
        if (conn->fd < 0 || lq_bench_conn_exchange(conn) != 0 ||
            lq_bench_grpc_receive(&client->grpc) != 0)
            return -1;
    }
    return lq_bench_etcd_get_granted(in, len, &client->lease) == 0 ? 0 : fail_unexpected(conn);
}

static int attach(struct lq_bench_conn *conn)
{
    struct client *client = calloc(1, sizeof *client);
    conn->reader = client;
    if (client == NULL)
        return lq_bench_conn_fail(conn, "out of memory");
    client->watching.path = path_watch;
    client->watching.is_stream = true;
    if (lq_bench_grpc_init(&client->grpc, conn) != 0)
        return -1;
    return request_lease(client, conn);
}

static void detach(struct lq_bench_conn *conn)
{
    struct client *client = conn->reader;
    if (client == NULL)
        return;
    lq_bench_grpc_done(&client->grpc);
    free(client);
    conn->reader = NULL;
}

const struct lq_bench_driver lq_bench_driver_etcd = {
    .name = "etcd",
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
