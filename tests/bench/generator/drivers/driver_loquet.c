/* A hand-written driver for Loquet's protocol (docs/internals/protocol.md). It sends name (I), acquire (A or Q)
 * and release (R) requests, and parses grant (A), timeout (T), busy (B), released (R), not held (N)
 * and error (E) responses. All keys of a run have the same length, so the first byte of a response
 * determines its length. Every response is checked in full against the expected frame. */
#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "driver.h"
#include "load.h"

enum {
    ACQUIRE_HEADER = 1 + 1 + 1 + 8,
    CLAIM_BYTES = 16,
    CLAIM_FIELDS = CLAIM_BYTES + 4 + 8,
    CLAIM_HEADER = 1 + 4 + 4 + 2 + 8 + CLAIM_FIELDS + 2,
    RELEASE_HEADER = 1 + 8,
    GRANT_HEADER = 1 + 8 + 8,
    SHORT_HEADER = 1 + 8, /* header size of the timeout, busy, released and not-held responses */
};

struct state {
    uint64_t claim[2]; /* the last one; it starts at random, so that no two runs share a claim */
};

static int init(struct lq_bench_load *load)
{
    struct state *state = load->driver_state = calloc(1, sizeof *state);
    if (state == NULL || getrandom(state->claim, CLAIM_BYTES, 0) != CLAIM_BYTES) {
        lq_bench_load_error(load, "cannot draw a random claim");
        return -1;
    }
    return 0;
}

static void done(struct lq_bench_load *load)
{
    free(load->driver_state);
}

/* Sends the connection's client name. The write cannot block, because the socket is new. */
static int attach(struct lq_bench_conn *conn)
{
    const char *name = conn->load->options->name;
    if (name != NULL && dprintf(conn->fd, "I%.200s %td\n", name, conn - conn->load->conns) < 0)
        return lq_bench_conn_fail(conn, "cannot send the client name");
    return 0;
}

static size_t request_bytes(const struct lq_bench_load *load)
{
    const struct lq_bench_options *o = load->options;
    size_t header = o->claims ? CLAIM_HEADER : ACQUIRE_HEADER;
    return header + (o->with_value ? o->key_bytes : 0) + o->key_bytes + 1;
}

static size_t response_bytes(const struct lq_bench_load *load)
{
    return GRANT_HEADER + (size_t)load->options->key_bytes + 1;
}

static void put_u64(uint8_t *out, uint64_t n)
{
    n = htobe64(n);
    memcpy(out, &n, sizeof n);
}

static uint64_t get_u64(const uint8_t *in)
{
    uint64_t n;
    memcpy(&n, in, sizeof n);
    return be64toh(n);
}

static uint8_t *put_key(const struct lq_bench_slot *slot, uint8_t *out)
{
    size_t bytes = slot->conn->load->options->key_bytes;
    memcpy(out, slot->text, bytes);
    out[bytes] = '\n';
    return out + bytes + 1;
}

/* Writes a new claim, attempt 1 and no pool. */
static uint8_t *put_claim(struct lq_bench_load *load, uint8_t *out)
{
    struct state *state = load->driver_state;
    uint32_t attempt = htobe32(1);
    /* Adding an odd number visits every value once, and spreads consecutive claims apart. */
    state->claim[0] += UINT64_C(0x9e3779b97f4a7c15);
    state->claim[1] += UINT64_C(0xbf58476d1ce4e5b9);
    memcpy(out, state->claim, CLAIM_BYTES);
    memcpy(out + CLAIM_BYTES, &attempt, sizeof attempt);
    put_u64(out + CLAIM_BYTES + sizeof attempt, 0);
    return out + CLAIM_FIELDS;
}

/* Encodes a Q for an exclusive lock. */
static uint8_t *put_long_acquire(struct lq_bench_slot *slot, uint8_t *out)
{
    const struct lq_bench_options *o = slot->conn->load->options;
    size_t value_bytes = o->with_value ? o->key_bytes : 0;
    uint32_t times_ms[] = {htobe32(1000 * o->wait_s), htobe32(1000 * o->lease_s)};
    uint16_t limit = htobe16(1), value_len = htobe16((uint16_t)value_bytes);
    out[0] = 'Q';
    memcpy(out + 1, times_ms, sizeof times_ms);
    memcpy(out + 9, &limit, sizeof limit);
    put_u64(out + 11, slot->owner);
    out = put_claim(slot->conn->load, out + 19);
    out = mempcpy(out, &value_len, sizeof value_len);
    return put_key(slot, mempcpy(out, slot->text, value_bytes));
}

static uint8_t *put_acquire(struct lq_bench_slot *slot, uint8_t *out)
{
    const struct lq_bench_options *o = slot->conn->load->options;
    if (o->claims)
        return put_long_acquire(slot, out);
    out[0] = 'A';
    out[1] = (uint8_t)o->wait_s;
    out[2] = (uint8_t)o->lease_s;
    put_u64(out + 3, slot->owner);
    return put_key(slot, out + ACQUIRE_HEADER);
}

/* Encodes a release, and queues its slot so that the response can be matched by token. Acquires
 * need no queue, because their responses carry the owner ID, which identifies the slot. */
static uint8_t *put_release(struct lq_bench_slot *slot, uint8_t *out)
{
    lq_bench_conn_push(slot->conn, slot);
    out[0] = 'R';
    put_u64(out + 1, slot->token);
    return put_key(slot, out + RELEASE_HEADER);
}

static struct lq_bench_slot *find_owner(struct lq_bench_conn *conn, uint64_t owner)
{
    uint32_t id = (uint32_t)owner;
    struct lq_bench_slot *slot = id < conn->load->n_slots ? &conn->load->slots[id] : NULL;
    if (slot == NULL || slot->conn != conn || slot->owner != owner ||
        slot->state != LQ_BENCH_SLOT_ACQUIRING)
        return NULL;
    return slot;
}

/* Removes the release with this token from the queue and returns its slot, or NULL. Responses may
 * arrive in any order, but the match is usually the first entry. */
static struct lq_bench_slot *find_token(struct lq_bench_conn *conn, uint64_t token)
{
    struct lq_bench_slot *before = NULL, *slot = conn->first;
    if (slot != NULL && slot->token == token)
        return lq_bench_conn_pop(conn);
    while (slot != NULL && slot->token != token) {
        before = slot;
        slot = slot->next;
    }
    if (slot != NULL) { /* The match is not the first entry, so it has a predecessor. */
        before->next = slot->next;
        if (conn->last == slot)
            conn->last = before;
    }
    return slot;
}

static int fail_frame(struct lq_bench_conn *conn, const uint8_t *in, size_t len)
{
    if (in[0] == 'E' && len >= 2) {
        size_t text = len - 2;
        const uint8_t *end = memchr(in + 2, '\n', text);
        if (end != NULL)
            text = (size_t)(end - in - 2);
        return lq_bench_conn_fail(conn, "error frame %u: %.*s", in[1],
                                  (int)(text < 120 ? text : 120), (const char *)in + 2);
    }
    if (in[0] == 'F' && len >= 3)
        return lq_bench_conn_fail(conn, "request %c failed with reason %u", in[1], in[2]);
    return lq_bench_conn_fail(conn, "response matches no request: first byte 0x%02x", in[0]);
}

/* Handles one complete frame. Returns 0, or -1 if the frame matches no request. */
static int handle_frame(struct lq_bench_conn *conn, const uint8_t *in, size_t header,
                        uint64_t now_ns)
{
    struct lq_bench_load *load = conn->load;
    size_t bytes = load->options->key_bytes;
    enum lq_bench_response response = LQ_BENCH_RESPONSE_GRANTED;
    struct lq_bench_slot *slot;
    uint64_t token = 0;
    switch (in[0]) {
    case 'A':
        token = get_u64(in + 1);
        slot = find_owner(conn, get_u64(in + 9));
        break;
    case 'T':
    case 'B':
        response = in[0] == 'T' ? LQ_BENCH_RESPONSE_TIMEOUT : LQ_BENCH_RESPONSE_BUSY;
        slot = find_owner(conn, get_u64(in + 1));
        break;
    default:
        response = in[0] == 'R' ? LQ_BENCH_RESPONSE_RELEASED : LQ_BENCH_RESPONSE_NOT_HELD;
        slot = find_token(conn, get_u64(in + 1));
        break;
    }
    if (slot == NULL || memcmp(in + header, slot->text, bytes) != 0 || in[header + bytes] != '\n')
        return -1;
    lq_bench_load_on_response(load, slot, response, token, now_ns);
    return 0;
}

static size_t header_bytes(uint8_t op)
{
    switch (op) {
    case 'A':
        return GRANT_HEADER;
    case 'T':
    case 'B':
    case 'R':
    case 'N':
        return SHORT_HEADER;
    default:
        return 0;
    }
}

static int read_responses(struct lq_bench_conn *conn, uint64_t now_ns)
{
    size_t at = 0, tail = conn->load->options->key_bytes + 1;
    while (at < conn->in_len) {
        const uint8_t *in = conn->in + at;
        size_t left = conn->in_len - at, header = header_bytes(in[0]);
        if (header == 0)
            return fail_frame(conn, in, left);
        if (left < header + tail)
            break;
        if (handle_frame(conn, in, header, now_ns) != 0)
            return fail_frame(conn, in, left);
        at += header + tail;
    }
    lq_bench_conn_consumed(conn, at);
    return 0;
}

const struct lq_bench_driver lq_bench_driver_loquet = {
    .name = "loquet",
    .hands_over = true,
    .init = init,
    .done = done,
    .attach = attach,
    .request_bytes = request_bytes,
    .response_bytes = response_bytes,
    .put_acquire = put_acquire,
    .put_release = put_release,
    .read_responses = read_responses,
};
