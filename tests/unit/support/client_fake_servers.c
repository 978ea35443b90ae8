#include "client_fake_servers.h"

const char *const model_keys[MODEL_KEYS] = {"a", "bb", "ccc"};

struct model model;

uint64_t below(uint64_t n)
{
    return lq_rand_below(&model.rand, n);
}

bool chance(uint64_t in)
{
    return below(in) == 0;
}

void fault(uint64_t ms)
{
    model.n_faults++;
    if (model.now_ms + ms > model.faulty_ms) {
        model.faulty_ms = model.now_ms + ms;
    }
}

struct call *call_of_owner(uint64_t owner)
{
    uint64_t index = owner - MODEL_OWNERS;
    MUST(index < MODEL_ATTEMPTS && model.by_owner[index] != NULL, "an owner that no call had");
    return model.by_owner[index];
}

struct call *call_of_token(uint64_t token)
{
    uint64_t index = token - MODEL_TOKENS;
    return index >= 1 && index <= model.tokens ? model.by_token[index] : NULL;
}

bool is_held(const struct call *call)
{
    return call->token != 0 && !call->released && model.now_ms < call->ends_ms;
}

bool precedes_raise(uint64_t began_ms)
{
    return model.raise_ms != 0 && began_ms < model.raise_ms + 1000;
}

/* ---- Responses. */

void send_frame(struct conn *conn, struct lq_frame frame, uint64_t *ordered_ms)
{
    uint64_t delay_ms = below(15);
    struct model_answer answer = {.frame = frame};
    bool needs_commit = frame.op != LQ_OP_PING && ordered_ms != &conn->info_ms;

    if (!model.fault_free && chance(60)) {
        delay_ms = below(4000);
        fault(delay_ms);
    }
    if (!model.fault_free && chance(60)) {
        fault(6000);
        /* Without its INFO, the rest of a handshake would pass for that of an old server. */
        conn->is_handshake_lost |= ordered_ms == &conn->info_ms && !conn->probe_answered;
        return; /* the response is dropped */
    }
    if (conn->is_handshake_lost && frame.op == LQ_OP_PING) {
        return;
    }
    if (needs_commit && model.is_hung[conn->address]) {
        return;
    }
    answer.due_ms =
        model.now_ms + delay_ms + model.round_trip_ms + (needs_commit ? model.commit_ms : 0);
    if (ordered_ms != NULL) {
        answer.due_ms = answer.due_ms > *ordered_ms ? answer.due_ms : *ordered_ms;
        *ordered_ms = answer.due_ms;
    }
    LQ_FAST_ASSERT(conn->n_answers < MODEL_ANSWERS);
    conn->answers[conn->n_answers++] = answer;
}

void respond(struct conn *conn, uint8_t op, const struct lq_frame *request, uint64_t token)
{
    bool ordered =
        op == LQ_OP_RELEASE || op == LQ_OP_RENEW || op == LQ_OP_NOT_HELD || op == LQ_OP_EXTEND_ONLY;
    struct lq_frame frame = {.op = op,
                             .owner = request->owner,
                             .token = token,
                             .slots = request->slots,
                             .slots_len = op == LQ_OP_POOL ? request->slots_len : 0,
                             .key = request->key,
                             .key_len = request->key_len};
    send_frame(conn, frame, ordered ? &conn->ordered_ms : NULL);
}

static bool is_unready(const struct conn *conn)
{
    return model.now_ms < model.unready_ms[conn->address];
}

static bool is_renewal(uint8_t op)
{
    return op == LQ_OP_EXTEND || op == LQ_OP_EXTEND_ONLY;
}

void send_failed(struct conn *conn, uint8_t op, const struct lq_frame *request, uint8_t reason)
{
    bool by_token = op == LQ_OP_RELEASE || is_renewal(op);
    struct lq_frame frame = {.op = LQ_OP_FAILED,
                             .failed_op = op,
                             .code = reason,
                             .owner = by_token              ? request->token
                                      : op == LQ_OP_DETAILS ? request->index
                                                            : request->owner,
                             .key = request->key,
                             .key_len = request->key_len};
    send_frame(conn, frame, by_token ? &conn->ordered_ms : NULL);
}

/* Sends FAILED for a request that has just arrived or is waiting. */
static void send_not_executed(struct conn *conn, uint8_t op, const struct lq_frame *request)
{
    static const uint8_t reasons[] = {LQ_REASON_NO_LEADER, LQ_REASON_STOPPING, LQ_REASON_QUARANTINE,
                                      UNKNOWN_REASON};
    uint8_t reason = reasons[is_unready(conn) ? below(chance(9) ? 4 : 3) : 3];

    if (op == LQ_OP_WATCH && reason == UNKNOWN_REASON) {
        model.observed[request->key_len - 1U].refused_ms = model.now_ms;
    }
    send_failed(conn, op, request, reason);
}

/* A node that is not ready may be restarting, and then announces level 1. */
static uint8_t announced_level(const struct conn *conn)
{
    if (is_unready(conn) && chance(2)) {
        return 1;
    }
    return model.level;
}

static void send_info(struct conn *conn)
{
    struct lq_frame frame = {.op = LQ_OP_INFO,
                             .level = announced_level(conn),
                             .ready = !is_unready(conn),
                             .key = (const uint8_t *)""};
    send_frame(conn, frame, &conn->info_ms);
}

struct lq_frame about(const struct call *call)
{
    return (struct lq_frame){.owner = call->served_owner,
                             .key = (const uint8_t *)model_keys[call->key],
                             .key_len = (uint16_t)strlen(model_keys[call->key])};
}

static void respond_to_call(struct call *call, uint8_t op)
{
    struct lq_frame frame = about(call);
    struct conn *conn = call->conn == NO_CONN ? NULL : &model.conns[call->conn];
    if (conn != NULL && conn->connection != NULL && !conn->broken) {
        set_slots(&frame, call->slots);
        respond(conn, op, &frame, call->token);
    }
}

/* ---- The lock table. */

void grant(struct call *call)
{
    MUST(!call->done || call->result == LOQUET_INDETERMINATE || call->owes_abandon,
         "an acquire was granted after a definite failure was reported");
    call->slots = free_slots(call);
    if (call->token != 0) { /* a superseded grant */
        model.by_token[call->token - MODEL_TOKENS] = NULL;
        call->released = false;
    }
    call->waiting = false;
    call->token = MODEL_TOKENS + ++model.tokens;
    model.by_token[model.tokens] = call;
    call->granted_ms = model.now_ms;
    call->ends_ms = model.now_ms + call->length_ms;
    respond_to_call(call, call->op == LQ_OP_POOL ? LQ_OP_POOL : LQ_OP_ACQUIRE);
}

/* Returns the number of holders of a key, and their smallest limit in `ret_limit`. */
static uint16_t holders_of(size_t key, uint16_t *ret_limit)
{
    uint16_t n = 0;

    *ret_limit = UINT16_MAX;
    for (size_t i = 0; i < model.n_calls; i++) {
        const struct call *call = &model.calls[i];
        if (call->key == key && is_held(call)) {
            n += call->count;
            *ret_limit = call->limit < *ret_limit ? call->limit : *ret_limit;
        }
    }
    return n;
}

static bool fits(const struct call *call)
{
    uint16_t limit, n = holders_of(call->key, &limit);

    return n + call->count <= limit && n + call->count <= call->limit;
}

static void grant_next(size_t key)
{
    struct call *first = NULL;
    for (size_t i = 0; i < model.n_calls; i++) {
        struct call *call = &model.calls[i];
        if (call->key == key && call->waiting && (first == NULL || call->turn < first->turn)) {
            first = call;
        }
    }
    if (first != NULL && fits(first)) {
        grant(first);
    }
}

/* Records that requests may be refused until `until_ms`. */
static void note_outage(uint64_t until_ms)
{
    model.n_outages++;
    model.outage_ms = until_ms > model.outage_ms ? until_ms : model.outage_ms;
}

/* Returns whether the server refuses this request at random. */
static bool refuses_randomly(void)
{
    if (model.steady || !chance(50)) {
        return false;
    }
    note_outage(model.now_ms);
    return true;
}

static bool is_awaited(size_t key)
{
    for (size_t i = 0; i < model.n_calls; i++) {
        if (model.calls[i].key == key && model.calls[i].waiting) {
            return true;
        }
    }
    return false;
}

static void send_holder(struct conn *conn, const struct lq_frame *request)
{
    struct lq_frame frame = {.op = request->op,
                             .index = request->index,
                             .key = request->key,
                             .key_len = request->key_len};

    for (size_t key = 0; key < MODEL_KEYS; key++) {
        if (request->key == (const uint8_t *)model_keys[key]) {
            frame.holders = holders_of(key, &frame.limit);
        }
    }
    send_frame(conn, frame, NULL);
}

void execute_acquire(int index, const struct lq_frame *frame)
{
    struct call *call = call_of_owner(frame->owner);

    call->conn = index;
    call->op = frame->op;
    call->served_owner = frame->owner;
    call->limit = frame->limit;
    call->length_ms = frame->lease_ms;
    call->pool = frame->pool;
    call->count = frame->op == LQ_OP_POOL ? frame->count : 1;
    if (has_other_pool(call)) {
        call->was_mismatched = true;
        respond_to_call(call, LQ_OP_MISMATCH);
    } else if (fits(call) && !is_awaited(call->key)) {
        grant(call);
    } else if (index == NO_CONN || frame->wait_ms == 0) {
        respond_to_call(call, LQ_OP_TIMEOUT);
    } else if (model.commit_ms == 0 && chance(10)) {
        respond_to_call(call, LQ_OP_BUSY);
    } else {
        call->waiting = true;
        call->turn = model.turns++;
        call->wait_until_ms = model.now_ms + frame->wait_ms;
    }
}

static void serve_renewal(int index, const struct lq_frame *frame)
{
    if (delay_request(frame)) {
        model.conns[index].broken = true; /* serve_pipe closes the connection */
    } else if (!model.is_hung[model.conns[index].address]) {
        respond(&model.conns[index], execute_renewal(frame), frame, frame->token);
    }
}

static void serve_ping(struct conn *conn, const struct lq_frame *frame)
{
    if (frame->owner != LQ_PROBE_3_NONCE) {
        respond(conn, LQ_OP_PING, frame, 0);
        return;
    }
    conn->probed = true;
    send_frame(conn, (struct lq_frame){.op = LQ_OP_INSTANCE, .owner = MODEL_INSTANCE},
               &conn->info_ms);
    send_info(conn);
    send_frame(conn, (struct lq_frame){.op = LQ_OP_PING, .owner = frame->owner}, &conn->info_ms);
}

void serve(int index, const struct lq_frame *frame)
{
    struct conn *conn = &model.conns[index];
    struct call *call = call_of_token(frame->token), *waiter;
    bool held = call != NULL && is_held(call);

    if (conn->broken) {
        return;
    }
    MUST(model.level >= LQ_LEVEL_MIN || frame->op == LQ_OP_PING || frame->op == LQ_OP_INFO ||
             (frame->op == LQ_OP_EXTEND_ONLY && frame->token == 0),
         "a request was sent to a server below the lowest feature level");
    if (frame->lease_ms > MODEL_LEASE_MAX) {
        send_failed(conn, frame->op, frame, LQ_REASON_RANGE);
        return;
    }
    if ((frame->op == LQ_OP_RELEASE || is_renewal(frame->op) || frame->op == LQ_OP_DETAILS ||
         frame->op == LQ_OP_WATCH || frame->op == LQ_OP_ABANDON || frame->op == LQ_OP_CHECK ||
         is_acquire(frame->op)) &&
        conn->probed && (is_unready(conn) || refuses_randomly())) {
        send_not_executed(conn, frame->op, frame);
        return;
    }
    switch ((enum lq_op)frame->op) {
    case LQ_OP_CLAIM:
    case LQ_OP_POOL:
        serve_claim(index, frame);
        break;
    case LQ_OP_ABANDON:
        serve_abandon(conn, frame);
        break;
    case LQ_OP_WATCH:
    case LQ_OP_UNWATCH:
        serve_watch(conn, frame);
        break;
    case LQ_OP_RELEASE:
        if (call != NULL) {
            call->release_seen = true;
            call->released = true;
        }
        respond(conn, held ? LQ_OP_RELEASE : LQ_OP_NOT_HELD, frame, frame->token);
        break;
    case LQ_OP_EXTEND:
    case LQ_OP_EXTEND_ONLY:
        serve_renewal(index, frame);
        break;
    case LQ_OP_CANCEL:
        waiter = call_of_owner(frame->owner);
        if (waiter->waiting && waiter->conn == index && waiter->served_owner == frame->owner) {
            waiter->waiting = false;
            respond_to_call(waiter, LQ_OP_TIMEOUT);
        }
        break;
    case LQ_OP_PING:
        serve_ping(conn, frame);
        break;
    case LQ_OP_INFO:
        break;
    case LQ_OP_DETAILS:
        send_holder(conn, frame);
        break;
    case LQ_OP_CHECK:
        serve_check(conn, frame);
        break;
    case LQ_OP_RUN: /* only the command line sends it */
    case LQ_OP_LINK:
    case LQ_OP_ACQUIRE:
    case LQ_OP_SHARE:
    case LQ_OP_VALUE:
    case LQ_OP_RENEW:
    case LQ_OP_WHO:
    case LQ_OP_SLOT:
    case LQ_OP_MISMATCH:
    case LQ_OP_TIMEOUT:
    case LQ_OP_BUSY:
    case LQ_OP_NOT_HELD:
    case LQ_OP_INSTANCE:
    case LQ_OP_ERROR:
    case LQ_OP_FAILED:
        ck_abort_msg("the client has no such request");
    }
}

void serve_pipe(int index)
{
    struct conn *conn = &model.conns[index];
    size_t at = 0, used;
    struct lq_frame frame;

    if (conn->stopped) {
        conn->pipe_len = 0;
        return;
    }
    while (lq_request_decode(conn->pipe + at, conn->pipe_len - at, &frame, &used) ==
           LQ_DECODED_FRAME) {
        for (size_t key = 0; key < MODEL_KEYS; key++) {
            if (frame.op != LQ_OP_INFO && frame.key_len == strlen(model_keys[key])) {
                frame.key = (const uint8_t *)model_keys[key];
            }
        }
        at += used;
        serve(index, &frame);
    }
    memmove(conn->pipe, conn->pipe + at, conn->pipe_len - at);
    conn->pipe_len -= at;
    if (conn->broken) {
        end_conn(index);
    }
}

void end_conn(int index)
{
    for (size_t i = 0; i < model.n_calls; i++) {
        if (model.calls[i].conn == index) {
            model.calls[i].waiting = false;
        }
    }
    model.conns[index].pipe_len = 0;
}

/* Breaks a connection. Bytes in transit may still arrive. */
static void break_conn(int index)
{
    struct conn *conn = &model.conns[index];
    if (conn->connection == NULL || conn->broken) {
        return;
    }
    fault(6000);
    if (chance(2)) {
        serve_pipe(index);
    }
    conn->broken = true;
    end_conn(index);
}

/* ---- Servers that lose and regain their leader. */

/* Sends the status of the server at `address` in an INFO frame, on every connection to that server
 * that has sent its probe. If the server is not ready, it also rejects a random subset of its
 * waiting acquires with FAILED. The others stay queued. */
static void broadcast_info(size_t address)
{
    for (int i = 0; i < model.n_conns; i++) {
        struct conn *conn = &model.conns[i];
        if (conn->connection != NULL && !conn->broken && conn->probed && conn->address == address) {
            send_info(conn);
        }
    }
    for (size_t i = 0; i < model.n_calls && model.now_ms < model.unready_ms[address]; i++) {
        struct call *call = &model.calls[i];
        if (call->waiting && model.conns[call->conn].address == address && chance(2)) {
            struct lq_frame frame = about(call);
            call->waiting = false;
            send_not_executed(&model.conns[call->conn], call->op, &frame);
        }
    }
}

void stop_server(size_t address)
{
    for (int i = 0; i < model.n_conns; i++) {
        struct conn *conn = &model.conns[i];
        uint64_t last_ms = model.now_ms;
        if (conn->connection == NULL || !conn->probed || conn->stopped ||
            conn->address != address) {
            continue;
        }
        conn->stopped = true;
        for (size_t j = 0; j < model.n_calls; j++) {
            model.calls[j].waiting &= model.calls[j].conn != i;
        }
        for (size_t j = 0; j < conn->n_answers; j++) {
            last_ms = conn->answers[j].due_ms > last_ms ? conn->answers[j].due_ms : last_ms;
        }
        send_frame(conn,
                   (struct lq_frame){.op = LQ_OP_ERROR,
                                     .code = LQ_WIRE_SHUTTING_DOWN,
                                     .key = (const uint8_t *)""},
                   &last_ms);
    }
    model.down_ms[address] = model.unready_ms[address];
}

static void change_leaders(void)
{
    for (size_t address = 0; address < model.n_addresses; address++) {
        uint64_t *until_ms = &model.unready_ms[address];
        if (*until_ms != 0 && model.now_ms >= *until_ms) {
            *until_ms = 0;
            model.ready_from_ms[address] = model.now_ms;
            broadcast_info(address);
        } else if (*until_ms == 0 && !model.steady && chance(300)) {
            *until_ms = model.now_ms + 1 + below(chance(3) ? 6000 : 300);
            model.ready_from_ms[address] = UINT64_MAX;
            note_outage(*until_ms);
            broadcast_info(address);
            if (model.fault_free && chance(3)) {
                stop_server(address);
            }
        }
    }
}

static void raise_level(void)
{
    if (model.level < LQ_LEVEL_MIN && model.now_ms >= model.raise_ms) {
        model.level = LQ_LEVEL_MAX;
        for (size_t address = 0; address < model.n_addresses; address++) {
            broadcast_info(address);
        }
    }
}

void serve_all(void)
{
    raise_level();
    change_leaders();
    execute_delayed();
    remove_silent_waiters();
    for (int i = 0; i < model.n_conns; i++) {
        struct conn *conn = &model.conns[i];
        bool awake = model.now_ms >= model.frozen_ms[conn->address];
        if (conn->connection != NULL && !conn->broken && conn->pipe_len > 0 &&
            model.now_ms >= conn->read_ms && awake) {
            serve_pipe(i);
        }
    }
    for (size_t key = 0; key < MODEL_KEYS; key++) {
        grant_next(key);
    }
    notify_watches();
    for (size_t i = 0; i < model.n_calls; i++) {
        struct call *call = &model.calls[i];
        if (call->waiting && model.now_ms >= call->wait_until_ms &&
            model.now_ms >= model.frozen_ms[model.conns[call->conn].address]) {
            call->waiting = false;
            respond_to_call(call, LQ_OP_TIMEOUT);
        }
    }
}

/* ---- Faults. */

static void crash_server(size_t address, uint64_t ms)
{
    model.down_ms[address] = model.now_ms + ms;
    for (int i = 0; i < model.n_conns; i++) {
        if (model.conns[i].address == address) {
            break_conn(i);
        }
    }
    fault(ms + 6000);
}

void crash_all_servers(void)
{
    for (size_t address = 0; address < model.n_addresses; address++) {
        crash_server(address, 500);
    }
}

void break_something(void)
{
    size_t address = (size_t)below(model.n_addresses);
    uint64_t ms = below(9000);

    switch (below(5)) {
    case 0:
    case 1:
        if (model.n_conns > 0) {
            break_conn((int)below((uint64_t)model.n_conns));
        }
        break;
    case 2:
        model.frozen_ms[address] = model.now_ms + ms;
        fault(ms + 6000);
        break;
    case 3:
        crash_server(address, ms);
        break;
    case 4:
        if (model.n_conns > 0) {
            model.conns[below((uint64_t)model.n_conns)].full_until_ms = model.now_ms + ms;
            fault(ms + 6000);
        }
        break;
    }
}
