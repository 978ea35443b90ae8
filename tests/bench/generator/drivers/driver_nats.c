/* The driver that uses the JetStream key-value bucket "locks" of NATS, which must be empty. An
 * acquire is the store's Create, and a release is its Delete with the revision of the grant. Both
 * are messages that the server stores only if the key's last revision is the expected one. NATS
 * cannot wait for a key, so an acquire of a held key fails immediately, regardless of --wait.
 *
 * A Delete leaves a marker, whose revision the next Create must expect. The official clients find
 * it with a failed attempt and a read. This driver remembers it, which saves two round trips. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver.h"
#include "load.h"

enum {
    REQUEST_BYTES = 512, /* besides the key; leaves room for the greeting and for PONGs */
    RESPONSE_BYTES = 256,
    OWNER_BYTES = 16,
};

/* The driver's state is an array with the revision of each key's marker, or 0 if it has none. */
static int init(struct lq_bench_load *load)
{
    const struct lq_bench_options *o = load->options;
    load->driver_state = calloc(o->key_set > o->hold ? o->key_set : o->hold, sizeof(uint64_t));
    if (load->driver_state == NULL) {
        (void)snprintf(load->error, sizeof load->error, "out of memory");
        return -1;
    }
    return 0;
}

static void done(struct lq_bench_load *load)
{
    free(load->driver_state);
    load->driver_state = NULL;
}

static size_t request_bytes(const struct lq_bench_load *load)
{
    return REQUEST_BYTES + load->options->key_bytes;
}

static size_t response_bytes(const struct lq_bench_load *load)
{
    (void)load;
    return RESPONSE_BYTES;
}

/* Responses arrive in any order, on the subject r.CONNECTION.SLOT. */
static int attach(struct lq_bench_conn *conn)
{
    conn->out_len = (size_t)snprintf(
        (char *)conn->out, conn->out_size,
        "CONNECT {\"verbose\":false,\"headers\":true,\"no_responders\":true}\r\nSUB r.%td.* 1\r\n",
        conn - conn->load->conns);
    return lq_bench_conn_flush(conn);
}

static uint8_t *put(const struct lq_bench_slot *slot, uint64_t revision, const char *more_headers,
                    const char *value, uint8_t *out)
{
    const struct lq_bench_load *load = slot->conn->load;
    char headers[128];
    int len = snprintf(headers, sizeof headers,
                       "NATS/1.0\r\nNats-Expected-Last-Subject-Sequence: %" PRIu64 "\r\n%s\r\n",
                       revision, more_headers);
    return out + snprintf((char *)out, request_bytes(load),
                          "HPUB $KV.locks.%.*s r.%td.%u %d %d\r\n%s%s\r\n",
                          (int)load->options->key_bytes, (const char *)slot->text,
                          slot->conn - load->conns, slot->id, len, len + (int)strlen(value),
                          headers, value);
}

static uint8_t *put_acquire(struct lq_bench_slot *slot, uint8_t *out)
{
    const uint64_t *markers = slot->conn->load->driver_state;
    char owner[OWNER_BYTES + 1];
    (void)snprintf(owner, sizeof owner, "%016" PRIx64, slot->owner);
    return put(slot, markers[slot->key], "", owner, out);
}

static uint8_t *put_release(struct lq_bench_slot *slot, uint8_t *out)
{
    return put(slot, slot->token, "KV-Operation: DEL\r\n", "", out);
}

/* Returns the slot that awaits the message whose first line is `line`, or NULL. */
static struct lq_bench_slot *addressee(const struct lq_bench_conn *conn, const char *line)
{
    const char *dot = strrchr(line, '.');
    unsigned long id = dot != NULL ? strtoul(dot + 1, NULL, 10) : conn->load->n_slots;
    struct lq_bench_slot *slot = id < conn->load->n_slots ? &conn->load->slots[id] : NULL;
    return slot != NULL && slot->conn == conn && slot->state != LQ_BENCH_SLOT_IDLE ? slot : NULL;
}

/* NATS acknowledges a write shortly before it stops counting the key as being written, so it can
 * refuse a prompt next request with this error. That request is resent for up to a second. */
static bool resend_if_early(struct lq_bench_slot *slot, const char *body, uint64_t now_ns)
{
    struct lq_bench_conn *conn = slot->conn;
    uint8_t *out = conn->out + conn->out_len;
    if (strstr(body, "\"err_code\":10164") == NULL || now_ns > slot->sent_ns + 1000000000)
        return false;
    out = slot->state == LQ_BENCH_SLOT_RELEASING ? put_release(slot, out) : put_acquire(slot, out);
    conn->out_len = (size_t)(out - conn->out);
    return true;
}

static int on_message(struct lq_bench_conn *conn, const char *line, const char *body,
                      uint64_t now_ns)
{
    static const char stored[] = "{\"stream\":\"KV_locks\",\"seq\":";
    struct lq_bench_slot *slot = addressee(conn, line);
    uint64_t *markers = conn->load->driver_state, revision = 0;
    enum lq_bench_response response;
    if (slot != NULL && resend_if_early(slot, body, now_ns))
        return 0;
    if (strncmp(body, stored, sizeof stored - 1) == 0)
        revision = strtoull(body + sizeof stored - 1, NULL, 10);
    if (slot != NULL && revision > slot->token) {
        response = LQ_BENCH_RESPONSE_GRANTED;
        if (slot->state == LQ_BENCH_SLOT_RELEASING) {
            response = LQ_BENCH_RESPONSE_RELEASED;
            markers[slot->key] = revision;
        }
    } else if (slot != NULL && strstr(body, "wrong last sequence") != NULL) {
        response = slot->state == LQ_BENCH_SLOT_RELEASING ? LQ_BENCH_RESPONSE_NOT_HELD
                                                          : LQ_BENCH_RESPONSE_TIMEOUT;
    } else {
        return lq_bench_conn_fail(conn, "response matches no request: %s", body);
    }
    lq_bench_load_on_response(conn->load, slot, response, revision, now_ns);
    return 0;
}

/* Returns the line at `*at` as a string and moves past it, or returns NULL if it is incomplete. */
static char *take_line(struct lq_bench_conn *conn, size_t *at)
{
    char *line = (char *)conn->in + *at, *end = memmem(line, conn->in_len - *at, "\r\n", 2);
    if (end == NULL)
        return NULL;
    *end = '\0';
    *at += (size_t)(end - line) + 2;
    return line;
}

/* Omits the PONG if it could take the room of a request. Requests also count as signs of life. */
static void pong(struct lq_bench_conn *conn)
{
    static const char line[] = "PONG\r\n";
    if (conn->out_len < REQUEST_BYTES / 4) {
        memcpy(conn->out + conn->out_len, line, sizeof line - 1);
        conn->out_len += sizeof line - 1;
    }
}

/* The body of every expected message is one line of JSON. */
static int read_responses(struct lq_bench_conn *conn, uint64_t now_ns)
{
    size_t at = 0, used = 0;
    for (char *line; (line = take_line(conn, &at)) != NULL; used = at) {
        if (strncmp(line, "MSG ", 4) == 0) {
            const char *body = take_line(conn, &at);
            if (body == NULL) {
                conn->in[at - 2] = '\r'; /* The line is read again when the body has arrived. */
                break;
            }
            if (on_message(conn, line, body, now_ns) != 0)
                return -1;
        } else if (strcmp(line, "PING") == 0) {
            pong(conn);
        } else if (strncmp(line, "INFO ", 5) != 0) {
            return lq_bench_conn_fail(conn, "unexpected line: %s", line);
        }
    }
    lq_bench_conn_consumed(conn, used);
    return 0;
}

const struct lq_bench_driver lq_bench_driver_nats = {
    .name = "nats",
    .hands_over = false,
    .init = init,
    .done = done,
    .attach = attach,
    .request_bytes = request_bytes,
    .response_bytes = response_bytes,
    .put_acquire = put_acquire,
    .put_release = put_release,
    .read_responses = read_responses,
};
