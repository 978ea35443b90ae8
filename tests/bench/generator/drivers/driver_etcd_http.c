/* The driver for etcd's lock API, through its JSON gateway. Each connection is one client with one
 * lease, which is granted before the workload starts and outlasts it.
 *
 * A grant must name the key NAME/LEASE, and an unlock must report a later revision than its grant.
 * The API has no timeout, so a wait ends only with a grant. */
#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "driver.h"
#include "http_wire.h"
#include "load.h"

enum {
    KEY_MAX_BYTES = 1024 + 1 + 16, /* the lock's name, a slash and the lease ID in hex */
    BASE64_SIZE = (KEY_MAX_BYTES + 2) / 3 * 4 + 1,
    LEASE_MARGIN_S = 600,
};

struct client {
    uint64_t lease;
    uint8_t key[BASE64_SIZE]; /* the key that the current lock has in etcd, in base64 */
};

static struct client *client_of(const struct lq_bench_slot *slot)
{
    return (struct client *)slot->conn->load->driver_state + slot->id;
}

static int init(struct lq_bench_load *load)
{
    if (lq_bench_http_check_depth(load) != 0)
        return -1;
    return lq_bench_load_new_slot_states(load, sizeof(struct client));
}

static int attach(struct lq_bench_conn *conn)
{
    const struct lq_bench_options *o = conn->load->options;
    uint32_t ttl_s = o->lease_s + (uint32_t)o->warmup_s + (uint32_t)o->duration_s + LEASE_MARGIN_S;
    uint8_t *end = lq_bench_http_post(conn->out, "/v3/lease/grant", "{\"TTL\":%u}", ttl_s);
    conn->out_len = (size_t)(end - conn->out);
    return lq_bench_conn_flush(conn);
}

static int await_attached(struct lq_bench_conn *conn)
{
    struct client *client = client_of(lq_bench_http_slot(conn));
    struct lq_bench_http_response response;
    int rv = 0;
    while (rv == 0)
        rv = lq_bench_conn_exchange(conn) != 0 ? -1 : lq_bench_http_take(conn, &response);
    if (rv < 0)
        return -1;
    client->lease = lq_bench_http_number(response.body, "ID");
    return response.status == 200 && client->lease != 0 ? 0 : lq_bench_http_reject(conn, &response);
}

static uint8_t *put_acquire(struct lq_bench_slot *slot, uint8_t *out)
{
    struct client *client = client_of(slot);
    int name_len = (int)slot->conn->load->options->key_bytes;
    char key[KEY_MAX_BYTES + 1];
    uint8_t name[BASE64_SIZE];
    int key_len = snprintf(key, sizeof key, "%.*s/%" PRIx64, name_len, (const char *)slot->text,
                           client->lease);
    (void)EVP_EncodeBlock(client->key, (const uint8_t *)key, key_len);
    (void)EVP_EncodeBlock(name, slot->text, name_len);
    return lq_bench_http_post(out, "/v3/lock/lock", "{\"name\":\"%s\",\"lease\":\"%" PRIu64 "\"}",
                              (const char *)name, client->lease);
}

static uint8_t *put_release(struct lq_bench_slot *slot, uint8_t *out)
{
    return lq_bench_http_post(out, "/v3/lock/unlock", "{\"key\":\"%s\"}",
                              (const char *)client_of(slot)->key);
}

static int read_responses(struct lq_bench_conn *conn, uint64_t now_ns)
{
    struct lq_bench_slot *slot = lq_bench_http_slot(conn);
    const uint8_t *key = client_of(slot)->key;
    bool is_grant = slot->state == LQ_BENCH_SLOT_ACQUIRING;
    struct lq_bench_http_response response;
    uint64_t revision;
    int rv = lq_bench_http_take(conn, &response);
    if (rv <= 0)
        return rv;
    revision = lq_bench_http_number(response.body, "revision");
    if (response.status != 200 || slot->state == LQ_BENCH_SLOT_IDLE || revision <= slot->token ||
        (is_grant && !lq_bench_http_has(response.body, "key", key, strlen((const char *)key))))
        return lq_bench_http_reject(conn, &response);
    lq_bench_load_on_response(conn->load, slot,
                              is_grant ? LQ_BENCH_RESPONSE_GRANTED : LQ_BENCH_RESPONSE_RELEASED,
                              revision, now_ns);
    return 0;
}

/* `hands_over` is false because the revision of a grant is not that of its key, and so is not a
 * fencing token. */
const struct lq_bench_driver lq_bench_driver_etcd_http = {
    .name = "etcd-http",
    .init = init,
    .done = lq_bench_load_free_slot_states,
    .attach = attach,
    .await_attached = await_attached,
    .request_bytes = lq_bench_http_max_bytes,
    .response_bytes = lq_bench_http_max_bytes,
    .put_acquire = put_acquire,
    .put_release = put_release,
    .read_responses = read_responses,
};
