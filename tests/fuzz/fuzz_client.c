/* Fuzzes the client core with arbitrary server responses, unreliable connections and clock jumps.
 * The invariants are:
 * - Every request has exactly one outcome. The outcome must come from a response to that request,
 *   unless it is INDETERMINATE or reports that nothing was sent.
 * - The client writes only valid requests. It abandons no claim whose grant the caller has
 *   received, and makes one attempt without a wait, or a second with the list that was asked for.
 * - An observer never goes backwards without a reset.
 * - The client never busy-loops, and it finishes after it is closed.
 *
 * The input is a sequence of events. The first byte of each selects the event type (enum event) and
 * the connection or request. Further bytes are the event's arguments. */
#include "client_calls.h"
#include "client_watches.h"
#include "fuzz_input.h"
#include "lq_buffer.h"
#include "lq_check.h"
#include "lq_client_limits.h"
#include "lq_connection.h"
#include "lq_core.h"
#include "lq_core_impl.h"
#include "lq_frame.h"
#include "lq_limits.h"
#include "lq_test_claims.h"

#include <string.h>

#define CONNECTIONS_MAX 64
#define ADDRESSES       3
#define DRAINS_MAX      10000

/* Extra time allowed for closing, because the I/O driver may call the core late. */
#define LATE_MS 100

enum event {
    EVENT_SUBMIT,   /* two bytes select the request parameters */
    EVENT_GIVE_UP,  /* abandons a request */
    EVENT_ACCEPT,   /* completes a pending connect, or its TLS handshake */
    EVENT_BREAK,    /* breaks a connection; one byte selects the error */
    EVENT_BYTES,    /* a length byte, then that many arbitrary bytes from the server */
    EVENT_RESPONSE, /* a well-formed response; two bytes select the opcode and the request */
    EVENT_CORRUPT,  /* like EVENT_RESPONSE, with one more byte that corrupts the frame; but
                     * if an abandon is unanswered, one byte selects its response */
    EVENT_SLOW,     /* toggles slow mode, in which a connection sends output only on EVENT_WRITE */
    EVENT_WRITE,    /* argument n: sends n bytes of the client's output */
    EVENT_TIME,     /* argument n: advances the clock by 4n ms */
    EVENT_LONG,     /* argument n: the clock jumps by 256n ms, and no timer runs during the jump */
    EVENT_DUE,      /* advances the clock to the core's next deadline */
    EVENT_ADDRESSES,
    EVENT_SHUT,
    EVENT_AUTO_RENEW, /* enables auto-renewal for an acquired lock, or else toggles an observer */
    N_EVENTS,
};

struct wire {
    struct lq_connection *connection;
    bool is_connecting; /* not connected yet */
    bool is_slow;
    uint64_t nonce;         /* nonce of the last ping sent */
    uint64_t abandon_owner; /* of the last abandon sent, or 0 */
    uint8_t abandon_key[16];
    uint16_t abandon_key_len;
    struct lq_buffer written;
};

static struct wire wires[CONNECTIONS_MAX];
static bool is_shut, is_secure;

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

/* ---- The I/O driver. */

static struct wire *wire_of(const struct lq_connection *connection)
{
    for (size_t i = 0; i < CONNECTIONS_MAX; i++) {
        if (wires[i].connection == connection) {
            return &wires[i];
        }
    }
    return NULL;
}

/* Checks that the bytes sent so far form a sequence of valid requests. */
static void check_written(struct wire *wire)
{
    struct lq_buffer *bytes = &wire->written;
    size_t at = 0, used = 0;
    struct lq_frame frame;
    enum lq_decoded decoded;
    while ((decoded = lq_request_decode(bytes->bytes + at, bytes->len - at, &frame, &used)) ==
           LQ_DECODED_FRAME) {
        at += used;
        wire->nonce = frame.op == LQ_OP_PING ? frame.owner : wire->nonce;
        if (frame.op == LQ_OP_WATCH) {
            remember_watch(&frame);
        } else if (frame.op == LQ_OP_ABANDON) {
            LQ_CHECK(frame.key_len <= sizeof wire->abandon_key);
            memcpy(wire->abandon_key, frame.key, frame.key_len);
            wire->abandon_key_len = frame.key_len;
            wire->abandon_owner = frame.owner;
        }
        LQ_CHECK(frame.op != LQ_OP_RUN ||
                 lq_run_step_is_valid(frame.value, frame.value_len, frame.key, frame.key_len));
        if (frame.op == LQ_OP_CLAIM || frame.op == LQ_OP_POOL || frame.op == LQ_OP_ABANDON) {
            check_claim(&frame);
        }
    }
    LQ_CHECK(decoded == LQ_DECODED_MORE);
    memmove(bytes->bytes, bytes->bytes + at, bytes->len - at);
    bytes->len -= at;
}

static void write_some(struct wire *wire, size_t at_most)
{
    size_t len;
    const uint8_t *bytes;
    bytes = lq_core_output(core, wire->connection, now_ms, &len);
    len = len < at_most ? len : at_most;
    if (len > 0) {
        lq_buffer_add(&wire->written, bytes, len);
        check_written(wire);
        lq_core_wrote(core, wire->connection, len);
    }
}

/* Writes all pending output. A connection in slow mode (EVENT_SLOW) keeps its output until it
 * becomes writable. */
static void write_all(void)
{
    struct lq_connection *connection;
    size_t n = 0;
    while ((connection = lq_core_next_output(core)) != NULL) {
        struct wire *wire = wire_of(connection);
        LQ_CHECK(wire != NULL && ++n < DRAINS_MAX);
        if (wire->is_slow) {
            lq_core_full(core, connection);
        } else {
            write_some(wire, SIZE_MAX);
        }
    }
}

static void forget_closed(void)
{
    struct lq_connection *connection;
    void *io;
    while ((connection = lq_core_next_closed(core, &io)) != NULL) {
        struct wire *wire = wire_of(connection);
        if (wire != NULL) {
            lq_buffer_done(&wire->written);
            wire->connection = NULL;
        }
    }
}

static void drain(void)
{
    struct lq_connection *connection;
    size_t address, n = 0;
    struct wire *wire;
    while ((connection = lq_core_next_dial(core, now_ms, &address)) != NULL) {
        LQ_CHECK(address < ADDRESSES && ++n < DRAINS_MAX);
        wire = wire_of(NULL);
        if (wire == NULL) {
            lq_core_lost(core, connection, now_ms, LQ_WHY_DIAL, 0);
        } else {
            *wire = (struct wire){.connection = connection, .is_connecting = true};
        }
        forget_closed();
    }
    write_all();
    forget_closed();
    take_outcomes();
    take_news();
}

static void settle(void)
{
    size_t n = 0;
    do {
        if (lq_core_due_ms(core) <= now_ms) {
            lq_core_tick(core, now_ms);
        }
        drain();
        LQ_CHECK(++n < DRAINS_MAX);
    } while (lq_core_due_ms(core) == 0);
}

/* ---- Simulated server responses. */

static void receive(struct wire *wire, const uint8_t *bytes, size_t len)
{
    while (len > 0 && lq_core_is_open(wire->connection)) {
        size_t cap;
        uint8_t *space = lq_core_input_buffer(core, wire->connection, &cap);
        size_t n = len < cap ? len : cap;
        LQ_CHECK(cap > 0);
        memcpy(space, bytes, n);
        bytes += n;
        len -= n;
        lq_core_received(core, wire->connection, n, now_ms);
    }
}

/* The client could parse arbitrary bytes as a response to any call. To allow for that, this
 * function treats each byte as a response opcode, and counts one such response for every call. */
static void count_possible_responses(const uint8_t *bytes, size_t len)
{
    for (size_t i = 0; i < n_calls; i++) {
        for (size_t at = 0; at < len; at++) {
            if (calls[i].responses[bytes[at]] < UINT8_MAX) {
                calls[i].responses[bytes[at]]++;
            }
        }
    }
}

static void receive_any(struct wire *wire, const uint8_t *bytes, size_t len)
{
    count_possible_responses(bytes, len);
    receive(wire, bytes, len);
}

/* Fills in a FAILED response: its reason and the request it refers to. */
static void fill_failed_frame(struct input *input, const struct call *call, struct lq_frame *frame)
{
    frame->failed_op = call->request != NULL ? call->request->op : (uint8_t)LQ_OP_CLAIM;
    frame->code = take(input);
    if (call->params.goal == LQ_GOAL_WHO || call->params.goal == LQ_GOAL_WATCH) {
        frame->owner = call->params.index;
    } else if (call->params.goal == LQ_GOAL_CHECK || call->params.goal == LQ_GOAL_RUN) {
        frame->owner = owner_of(call);
    } else if (call->params.goal != LQ_GOAL_ACQUIRE || frame->failed_op == LQ_OP_EXTEND ||
               frame->failed_op == LQ_OP_EXTEND_ONLY) {
        frame->owner = frame->token;
    }
}

/* Returns the token to put in a response to `call`. The result can be 0 if `call` is a pending
 * acquire. Before it acquires, the client may send a renewal of token 0, which tests whether the
 * server allows the requested lease duration. */
static uint64_t token_of(const struct call *call, uint8_t op)
{
    if (op == LQ_OP_ACQUIRE) {
        return 1000 + (uint64_t)(call - calls);
    }
    return call->params.goal == LQ_GOAL_ACQUIRE && call->request != NULL
               ? call->request->outcome.token
               : call->params.token;
}

/* Returns whether `frame`, which was made for another call, is just as valid a response to `call`.
 * Responses to releases and renewals carry only a key and a token, which several calls may share. */
static bool is_also_for(const struct call *call, const struct lq_frame *frame)
{
    const struct lq_operation *request = call->request;
    uint8_t op = frame->op;

    if (request == NULL || lq_op_is_grant(op) || op == LQ_OP_TIMEOUT || op == LQ_OP_BUSY) {
        return false;
    }
    return op == LQ_OP_PING || op == LQ_OP_DETAILS ||
           (token_of(call, op) == frame->token && request->key_len == frame->key_len &&
            memcmp(request->key, frame->key, frame->key_len) == 0);
}

/* Responds to the last abandon on the connection, with FAILED unless `reason` is 0. */
static void respond_to_abandon(struct wire *wire, uint8_t reason)
{
    const struct lq_frame frame = {.op = reason == 0 ? LQ_OP_ABANDON : LQ_OP_FAILED,
                                   .failed_op = LQ_OP_ABANDON,
                                   .code = reason,
                                   .owner = wire->abandon_owner,
                                   .key = wire->abandon_key,
                                   .key_len = wire->abandon_key_len};
    uint8_t bytes[LQ_FRAME_MAX];

    wire->abandon_owner = 0;
    receive(wire, bytes, lq_response_encode(&frame, bytes, sizeof bytes));
}

/* Turns a WHO for a check into CHECK, which may be out of range, and a BUSY for a renewal into
 * EXTEND_ONLY. */
static void adapt_to_token(const struct call *call, uint8_t which, struct lq_frame *frame)
{
    if (frame->op == LQ_OP_BUSY && call->params.goal == LQ_GOAL_RENEW) {
        frame->op = LQ_OP_EXTEND_ONLY;
    } else if (frame->op == LQ_OP_WHO && call->params.goal == LQ_GOAL_CHECK) {
        frame->op = LQ_OP_CHECK;
        frame->is_held = which % 3;
    }
}

/* Turns responses to pools and holder queries into POOL, MISMATCH and DETAILS. Their slots, text or items
 * are arbitrary bytes. */
static void adapt_to_lists(const struct call *call, struct input *input, struct lq_frame *frame)
{
    uint8_t sent = call->request != NULL ? call->request->op : 0;
    size_t len;

    if (sent == LQ_OP_POOL && (frame->op == LQ_OP_ACQUIRE || frame->op == LQ_OP_NOT_HELD)) {
        frame->op = frame->op == LQ_OP_ACQUIRE ? LQ_OP_POOL : LQ_OP_MISMATCH;
    } else if (sent == LQ_OP_DETAILS && frame->op == LQ_OP_WHO) {
        frame->op = LQ_OP_DETAILS;
        frame->reason = frame->name;
        frame->reason_len = frame->name_len / 2;
    } else {
        return;
    }
    frame->list = take_bytes(input, take(input) / (frame->op == LQ_OP_POOL ? 2U : 1U), &len);
    frame->list_len = (uint16_t)len;
}

/* Turns a WHO for a run into RUN, whose answer and name are arbitrary bytes. Half of the answers have
 * the right length. */
static void adapt_to_run(const struct call *call, struct input *input, struct lq_frame *frame)
{
    uint8_t wanted;
    size_t len;

    if (frame->op != LQ_OP_WHO || call->params.goal != LQ_GOAL_RUN) {
        return;
    }
    frame->op = LQ_OP_RUN;
    wanted = take(input);
    frame->value = take_bytes(input, wanted < 128 ? LQ_RUN_ANSWER_BYTES : wanted - 128U, &len);
    frame->value_len = (uint16_t)len;
    frame->name = take_bytes(input, take(input), &len);
    frame->name_len = (uint8_t)len;
}

static void respond(struct input *input, struct wire *wire, bool is_corrupted)
{
    static const char ops[] = "ATBRKNPEIFW";
    uint8_t bytes[LQ_FRAME_MAX], op = (uint8_t)ops[take(input) % 11], which = take(input);
    struct call *call;
    struct lq_frame frame;
    size_t len;
    if (n_calls == 0) {
        return;
    }
    call = &calls[which % n_calls];
    frame = (struct lq_frame){.op = op,
                              .owner = owner_of(call),
                              .token = token_of(call, op),
                              .code = op == LQ_OP_ERROR ? (uint8_t)(1 + which % 11) : 0,
                              .level = (uint8_t[]){6, 4, 5, 6, 5, 6, 5, 6}[which / 32],
                              .ready = op == LQ_OP_INFO ? which % 3 : 0,
                              .index = call->params.index,
                              .holders = op == LQ_OP_WHO ? which : 0,
                              .name = (const uint8_t *)"127.0.0.1 x/1 y",
                              .name_len = op == LQ_OP_WHO ? which % 16 : 0,
                              .key = call->params.key,
                              .key_len = (uint16_t)call->params.key_len};
    if (call->params.lock_set != NULL && call->request != NULL) {
        frame.key = call->request->key;
        frame.key_len = call->request->key_len;
    }
    if (op == LQ_OP_WHO && which >= 64) {
        frame = watch_response(input);
    } else if (op == LQ_OP_PING) {
        if (wire->connection->level == 0 && which < 128) {
            receive(wire, (const uint8_t *)"I\6\1\n", 4); /* a ready server at level 6 */
        }
        frame.owner = wire->nonce;
        frame.key_len = 0;
    } else if (op == LQ_OP_FAILED) {
        fill_failed_frame(input, call, &frame);
    }
    adapt_to_token(call, which, &frame);
    adapt_to_lists(call, input, &frame);
    adapt_to_run(call, input, &frame);
    op = frame.op;
    len = lq_response_encode(&frame, bytes, sizeof bytes);
    if (is_corrupted) {
        uint8_t how = take(input);
        bytes[how % len] ^= (uint8_t)(1 + how / 16);
        count_possible_responses(bytes, len);
    } else {
        for (size_t i = 0; i < n_calls; i++) {
            if ((&calls[i] == call || is_also_for(&calls[i], &frame)) &&
                calls[i].responses[op] < UINT8_MAX) {
                calls[i].responses[op]++;
            }
        }
    }
    receive(wire, bytes, len);
}

/* ---- Simulated application calls into the client. */

static void submit(struct input *input)
{
    static const char *const keys[] = {"k", "key", "a longer key"};
    static const uint32_t leases_ms[] = {1000, 2000, 5000, 16000, 255000, 1500, 300000, 86400000};
    uint8_t kind = take(input), durations = take(input);
    struct call *call;
    if (n_calls == CALLS_MAX) {
        return;
    }
    call = &calls[n_calls];
    *call =
        (struct call){.params = {.goal = (enum lq_goal)(kind % 5),
                                 .key = keys[kind / 5 % 3],
                                 .key_len = strlen(keys[kind / 5 % 3]),
                                 .token = 1000 + kind / 16U,
                                 .is_persistent = kind % 5 == LQ_GOAL_RELEASE && durations % 2 > 0,
                                 .max_hold_ms = durations / 64U * UINT64_C(900),
                                 .lease_ms = leases_ms[durations % 8],
                                 .wait_ms = durations / 16U * 700,
                                 .limit = durations / 8 % 4,
                                 .index = kind / 32,
                                 .holder = kind % 2 > 0 || kind % 5 == 4 ? &call->holder : NULL,
                                 .deadline_ms = now_ms + LQ_REQUEST_TIMEOUT_MS,
                                 .user = call}};
    if (call->params.goal == LQ_GOAL_PING) {
        call->params.key_len = 0;
    }
    if (kind >= 128) {
        call->params.reconnect_until_ms = now_ms + LQ_REQUEST_TIMEOUT_MS;
    }
    vary(call, kind / 16 % 4);
    n_calls++;
    call->request = lq_core_submit(core, &call->params, now_ms);
}

static void enable_auto_renewal(struct call *call)
{
    struct lq_request_params lock = call->params;
    struct lq_lease_info known = {call->sent_ms, call->ends_ms, UINT32_MAX};
    if (!call->is_acquired || call->is_auto_renewed || is_shut || now_ms >= call->ends_ms) {
        return;
    }
    lock.token = call->token;
    leases[call - calls] = (struct lq_lease){0};
    lq_core_start_auto_renewal(core, &leases[call - calls], &lock, &known);
    if (lock.max_hold_ms > 0) {
        lq_core_limit_hold(core, &leases[call - calls], now_ms + lock.max_hold_ms);
    }
    call->is_auto_renewed = true;
}

/* ---- Running the events that the fuzzer's input encodes. */

static void advance_clock(uint64_t ms)
{
    now_ms += ms;
}

static void to_due(void)
{
    uint64_t due_ms = lq_core_due_ms(core);
    if (due_ms != LQ_NEVER && due_ms > now_ms) {
        now_ms = due_ms;
    }
}

static enum lq_why why_broken(const struct wire *wire, struct input *input)
{
    static const enum lq_why whys[] = {LQ_WHY_BROKEN, LQ_WHY_EOF, LQ_WHY_TLS_ALERT,
                                       LQ_WHY_UNTRUSTED};

    if (wire->connection->is_secure) {
        return whys[take(input) % 4];
    }
    return wire->is_connecting ? LQ_WHY_DIAL : whys[take(input) % 2];
}

static void play_on_wire(enum event event, struct wire *wire, struct input *input)
{
    const uint8_t *bytes;
    size_t n;
    bool is_open = !wire->is_connecting && lq_core_is_open(wire->connection);
    switch (event) {
    case EVENT_ACCEPT:
        if (wire->is_connecting && is_secure && !wire->connection->is_secure) {
            lq_core_tls_started(core, wire->connection, now_ms);
        } else if (wire->is_connecting) {
            wire->is_connecting = false;
            lq_core_connected(core, wire->connection, now_ms);
        }
        break;
    case EVENT_BREAK:
        lq_core_lost(core, wire->connection, now_ms, why_broken(wire, input), 0);
        break;
    case EVENT_BYTES:
        bytes = take_bytes(input, take(input), &n);
        if (is_open) {
            receive_any(wire, bytes, n);
        }
        break;
    case EVENT_RESPONSE:
    case EVENT_CORRUPT:
        if (is_open && event == EVENT_CORRUPT && wire->abandon_owner != 0) {
            respond_to_abandon(wire, take(input) % 16);
        } else if (is_open) {
            respond(input, wire, event == EVENT_CORRUPT);
        }
        break;
    case EVENT_SLOW:
        wire->is_slow = !wire->is_slow;
        if (is_open && !wire->is_slow && lq_core_is_full(wire->connection)) {
            lq_core_writable(core, wire->connection);
        }
        break;
    case EVENT_WRITE:
        n = take(input);
        if (is_open && lq_core_is_full(wire->connection)) {
            lq_core_writable(core, wire->connection);
            write_some(wire, n);
        }
        break;
    case EVENT_SUBMIT:
    case EVENT_GIVE_UP:
    case EVENT_TIME:
    case EVENT_LONG:
    case EVENT_DUE:
    case EVENT_ADDRESSES:
    case EVENT_SHUT:
    case EVENT_AUTO_RENEW:
    case N_EVENTS:
        break;
    }
}

static void play_event(struct input *input)
{
    uint8_t head = take(input);
    enum event event = (enum event)(head % N_EVENTS);
    struct wire *wire = &wires[head / N_EVENTS];
    struct call *call = n_calls > 0 ? &calls[head / N_EVENTS % n_calls] : NULL;
    switch (event) {
    case EVENT_SUBMIT:
        submit(input);
        break;
    case EVENT_GIVE_UP:
        if (call != NULL && call->request != NULL) {
            lq_core_cancel(core, call->request, now_ms);
        }
        break;
    case EVENT_TIME:
        advance_clock(UINT64_C(4) * take(input));
        break;
    case EVENT_LONG:
        advance_clock(UINT64_C(256) * take(input));
        break;
    case EVENT_DUE:
        to_due();
        break;
    case EVENT_ADDRESSES:
        lq_core_set_addresses(core, 1 + take(input) % ADDRESSES, NULL);
        (void)lq_core_wants_lookup(core);
        break;
    case EVENT_SHUT:
        lq_core_shutdown(core, now_ms);
        is_shut = true;
        break;
    case EVENT_AUTO_RENEW:
        if (call != NULL && call->is_acquired) {
            enable_auto_renewal(call);
        } else if (call != NULL) {
            toggle_observer(call);
        }
        break;
    case EVENT_ACCEPT:
    case EVENT_BREAK:
    case EVENT_BYTES:
    case EVENT_RESPONSE:
    case EVENT_CORRUPT:
    case EVENT_WRITE:
    case EVENT_SLOW:
        if (wire->connection != NULL) {
            play_on_wire(event, wire, input);
        }
        break;
    case N_EVENTS:
        break;
    }
    settle();
}

/* Closes the client while the servers stay silent, and checks that every request completes within a
 * bounded time. */
static void finish(void)
{
    uint64_t by_ms = now_ms + LQ_CLOSE_TIMEOUT_MS + LQ_DEADLINE_MARGIN_MS + LATE_MS;
    for (size_t i = 0; i < n_calls; i++) {
        if (calls[i].is_auto_renewed) {
            lq_core_stop_auto_renewal(core, &leases[i]);
            calls[i].is_auto_renewed = false;
        }
    }
    lq_core_shutdown(core, now_ms);
    settle();
    while (now_ms < by_ms && !lq_core_is_idle(core)) {
        uint64_t due_ms = lq_core_due_ms(core);
        LQ_CHECK(due_ms != LQ_NEVER);
        now_ms = due_ms > now_ms ? due_ms : now_ms + 1;
        settle();
    }
    for (size_t i = 0; i < n_calls; i++) {
        LQ_CHECK(calls[i].request == NULL);
    }
    lq_core_drop_all(core, now_ms);
    drain();
    for (size_t i = 0; i < CONNECTIONS_MAX; i++) {
        lq_buffer_done(&wires[i].written);
        wires[i] = (struct wire){0};
    }
}

static void play(const uint8_t *bytes, size_t len)
{
    struct input input = {.at = bytes, .left = len};
    n_calls = n_seen_watches = 0;
    now_ms = 1000;
    is_shut = false;
    core = lq_core_new(ADDRESSES, 7, lq_test_claims());
    lq_core_set_name(core, len % 2 > 0 ? "host/1 fuzz" : "");
    while (input.left > 0) {
        play_event(&input);
    }
    finish();
    lq_core_free(core);
    for (size_t i = 0; i < n_calls; i++) {
        lq_lock_set_free(calls[i].params.lock_set);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    is_secure = false;
    play(bytes, len);
    is_secure = true;
    play(bytes, len);
    return 0;
}
