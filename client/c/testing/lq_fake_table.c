#include "lq_fake_table.h"

#include "lq_heap.h" /* for LQ_NEVER */
#include "lq_mem.h"

#include <stdio.h>
#include <string.h>

/* The default of the servers' max_lease setting. */
#define LEASE_MAX_MS 3600000

static struct lq_fake_claim *claim_at(struct lq_list *link)
{
    return LQ_CONTAINER(link, struct lq_fake_claim, link);
}

void lq_fake_table_init(struct lq_fake_table *table, uint64_t instance)
{
    /* Real tokens do not fit in 32 bits, so a test should notice if its program truncates them. */
    *table = (struct lq_fake_table){.last_token = UINT64_C(1) << 48};
    lq_list_init(&table->claims);
    lq_fake_watches_init(&table->watches, instance);
}

void lq_fake_table_done(struct lq_fake_table *table)
{
    while (!lq_list_is_empty(&table->claims)) {
        lq_free(claim_at(lq_list_take(&table->claims)));
    }
}

/* ---- Responses. */

void lq_fake_session_send(struct lq_fake_session *session, const struct lq_frame *response)
{
    if (session->out_cap - session->out_len < 2 * (size_t)LQ_FRAME_MAX) {
        session->out_cap = 2 * (session->out_cap + LQ_FRAME_MAX);
        session->out = lq_realloc(session->out, session->out_cap, 1);
    }
    session->out_len += lq_response_encode(response, session->out + session->out_len,
                                           session->out_cap - session->out_len);
}

static void respond(struct lq_fake_session *session, const struct lq_frame *request, enum lq_op op)
{
    struct lq_frame response = *request;

    response.op = (uint8_t)op;
    lq_fake_session_send(session, &response);
}

static void refuse_lease(struct lq_fake_session *session, const struct lq_frame *request)
{
    struct lq_frame response = *request;

    response.failed_op = request->op;
    response.code = LQ_REASON_RANGE;
    response.owner = lq_fake_is_acquire(request) ? request->owner : request->token;
    respond(session, &response, LQ_OP_FAILED);
}

static struct lq_frame frame_of(const struct lq_fake_claim *claim)
{
    return (struct lq_frame){
        .owner = claim->owner, .token = claim->token, .key = claim->key, .key_len = claim->key_len};
}

/* ---- Holders and waiters. */

static bool has_key(const struct lq_fake_claim *claim, const struct lq_frame *request)
{
    return claim->key_len == request->key_len &&
           memcmp(claim->key, request->key, claim->key_len) == 0;
}

struct lq_fake_lock lq_fake_table_lock(const struct lq_fake_table *table,
                                       const struct lq_frame *request)
{
    struct lq_fake_lock lock = {.limit = UINT16_MAX};

    for (struct lq_list *at = table->claims.next; at != &table->claims; at = at->next) {
        const struct lq_fake_claim *claim = claim_at(at);
        if (has_key(claim, request) && claim->token == 0) {
            lock.n_waiters++;
        } else if (has_key(claim, request)) {
            lock.n_holders++;
            lock.limit = claim->limit < lock.limit ? claim->limit : lock.limit;
        }
    }
    return lock;
}

struct lq_fake_claim *lq_fake_table_claim(const struct lq_fake_table *table,
                                          const struct lq_frame *request, size_t index)
{
    for (struct lq_list *at = table->claims.next; at != &table->claims; at = at->next) {
        if (has_key(claim_at(at), request) && index-- == 0) {
            return claim_at(at);
        }
    }
    return NULL;
}

/* Grants the lock to the waiters at the head of the key's queue, as far as the limits allow. */
static void grant_waiters(struct lq_fake_table *table, const struct lq_frame *request)
{
    for (;;) {
        struct lq_fake_lock lock = lq_fake_table_lock(table, request);
        struct lq_fake_claim *next = lq_fake_table_claim(table, request, lock.n_holders);
        struct lq_frame grant;

        if (next == NULL || lock.n_holders >= lock.limit || lock.n_holders >= next->limit) {
            return;
        }
        next->token = ++table->last_token;
        next->granted_ms = table->now_ms;
        next->ends_ms = table->now_ms + next->lease_ms;
        grant = frame_of(next);
        respond(next->session, &grant, LQ_OP_ACQUIRE);
        next->session = NULL;
        lq_fake_watches_mark(&table->watches, request, LQ_WATCH_CHANGES);
    }
}

void lq_fake_table_remove(struct lq_fake_table *table, struct lq_fake_claim *claim)
{
    const struct lq_frame frame = frame_of(claim);

    if (claim->session != NULL) {
        respond(claim->session, &frame, LQ_OP_TIMEOUT);
    }
    if (claim->token != 0) {
        lq_fake_watches_mark(&table->watches, &frame, LQ_WATCH_CHANGES);
    }
    lq_list_remove(&claim->link);
    grant_waiters(table, &frame);
    lq_free(claim);
}

uint64_t lq_fake_table_advance(struct lq_fake_table *table, uint64_t now_ms)
{
    table->now_ms = now_ms;
    for (;;) {
        struct lq_fake_claim *first = NULL;
        for (struct lq_list *at = table->claims.next; at != &table->claims; at = at->next) {
            first = first == NULL || claim_at(at)->ends_ms < first->ends_ms ? claim_at(at) : first;
        }
        if (first == NULL || first->ends_ms > now_ms) {
            return first == NULL ? LQ_NEVER : first->ends_ms;
        }
        lq_fake_table_remove(table, first);
    }
}

void lq_fake_table_forget(struct lq_fake_table *table, const struct lq_fake_session *session)
{
    struct lq_list *at = table->claims.prev;

    lq_fake_watches_forget(&table->watches, session);
    while (at != &table->claims) { /* backwards, so that none of these waiters is granted a lock */
        struct lq_fake_claim *claim = claim_at(at);
        at = at->prev;
        if (claim->session == session) {
            claim->session = NULL;
            lq_fake_table_remove(table, claim);
        }
    }
}

/* ---- Requests. */

static void acquire(struct lq_fake_table *table, struct lq_fake_session *session,
                    const struct lq_frame *request)
{
    bool is_plain = request->op == LQ_OP_ACQUIRE;
    uint32_t wait_ms = is_plain ? request->wait_s * 1000U : request->wait_ms;
    struct lq_fake_claim *claim = lq_calloc(1, sizeof *claim + request->key_len);

    claim->session = session;
    claim->owner = request->owner;
    claim->ends_ms = table->now_ms + wait_ms;
    claim->lease_ms = is_plain ? request->lease_s * 1000U : request->lease_ms;
    claim->limit = is_plain ? 1 : request->limit;
    claim->key_len = request->key_len;
    memcpy(claim->name, session->name, sizeof claim->name);
    claim->value_len = request->value_len;
    if (request->value_len > 0) {
        memcpy(claim->value, request->value, request->value_len);
    }
    memcpy(claim->key, request->key, request->key_len);
    lq_list_append(&table->claims, &claim->link);
    grant_waiters(table, request);
    if (claim->token == 0 && wait_ms == 0) {
        lq_fake_table_remove(table, claim);
    }
}

/* Returns the holder with the request's token, or for a CANCEL the waiter with its owner. */
static struct lq_fake_claim *find(const struct lq_fake_table *table,
                                  const struct lq_fake_session *session,
                                  const struct lq_frame *request)
{
    for (struct lq_list *at = table->claims.next; at != &table->claims; at = at->next) {
        struct lq_fake_claim *claim = claim_at(at);
        bool is_match = request->op == LQ_OP_CANCEL
                            ? claim->session == session && claim->owner == request->owner
                            : claim->token != 0 && claim->token == request->token;
        if (is_match && has_key(claim, request)) {
            return claim;
        }
    }
    return NULL;
}

/* Returns the opcode of the response. */
static enum lq_op renew(const struct lq_fake_table *table, struct lq_fake_claim *holder,
                        const struct lq_frame *request)
{
    uint32_t lease_ms = request->op == LQ_OP_RENEW ? request->lease_s * 1000U : request->lease_ms;

    lease_ms = lease_ms == 0 ? holder->lease_ms : lease_ms;
    if (request->op == LQ_OP_EXTEND_ONLY && holder->ends_ms > table->now_ms + lease_ms) {
        return LQ_OP_EXTEND_ONLY;
    }
    holder->lease_ms = lease_ms;
    holder->ends_ms = table->now_ms + lease_ms;
    return LQ_OP_RENEW;
}

#define NAME_SIZE (LQ_NAME_MAX + 8)

static void write_name(char ret_name[NAME_SIZE], const struct lq_fake_claim *holder)
{
    (void)snprintf(ret_name, NAME_SIZE, "fake%s%s", holder->name[0] != '\0' ? " " : "",
                   holder->name);
}

static void send_event(const struct lq_fake_table *table, struct lq_fake_session *session,
                       const struct lq_frame *watch)
{
    struct lq_frame event = *watch;
    char name[NAME_SIZE] = "";

    event.instance = table->watches.instance;
    event.revision = table->watches.revision;
    event.holders = (uint16_t)lq_fake_table_lock(table, watch).n_holders;
    if (event.holders > 0) {
        const struct lq_fake_claim *oldest = lq_fake_table_claim(table, watch, 0);
        write_name(name, oldest);
        event.value = oldest->value;
        event.value_len = oldest->value_len;
    }
    event.name = (const uint8_t *)name;
    event.name_len = (uint8_t)strlen(name);
    respond(session, &event, LQ_OP_WATCH);
}

void lq_fake_table_notify(struct lq_fake_table *table)
{
    struct lq_list *list = &table->watches.list;

    for (struct lq_list *at = list->next; at != list; at = at->next) {
        struct lq_fake_watch *watch = LQ_CONTAINER(at, struct lq_fake_watch, link);
        if (watch->is_due && watch->session->out_len < LQ_FAKE_BACKLOG_MAX) {
            watch->is_due = false;
            send_event(table, watch->session, &watch->request);
        }
    }
}

static void describe(const struct lq_fake_table *table, struct lq_fake_session *session,
                     const struct lq_frame *request)
{
    struct lq_fake_lock lock = lq_fake_table_lock(table, request);
    struct lq_frame response = *request;
    char name[NAME_SIZE] = "";

    response.holders = (uint16_t)lock.n_holders;
    response.waiters = (uint32_t)lock.n_waiters;
    if (request->index < lock.n_holders) {
        const struct lq_fake_claim *holder = lq_fake_table_claim(table, request, request->index);
        write_name(name, holder);
        response.limit = lock.limit;
        response.held_ms = table->now_ms - holder->granted_ms;
        response.lease_ms = (uint32_t)(holder->ends_ms - table->now_ms);
    }
    response.name = (const uint8_t *)name;
    response.name_len = (uint8_t)strlen(name);
    respond(session, &response, LQ_OP_WHO);
}

static void ping(struct lq_fake_session *session, const struct lq_frame *request)
{
    const struct lq_frame info = {
        .op = LQ_OP_INFO, .level = 3, .ready = 1, .key = (const uint8_t *)"fake", .key_len = 4};

    if (request->owner == LQ_PROBE_NONCE) {
        lq_fake_session_send(session, &info);
    }
    respond(session, request, LQ_OP_PING);
}

/* Executes a release, a renewal or a CANCEL. */
static void update(struct lq_fake_table *table, struct lq_fake_session *session,
                   const struct lq_frame *request)
{
    struct lq_fake_claim *claim = find(table, session, request);

    if (request->op == LQ_OP_CANCEL) {
        if (claim != NULL) {
            lq_fake_table_remove(table, claim);
        }
    } else if (claim == NULL) {
        respond(session, request, LQ_OP_NOT_HELD);
    } else if (request->op == LQ_OP_RELEASE) {
        respond(session, request, LQ_OP_RELEASE);
        lq_fake_table_remove(table, claim);
    } else {
        respond(session, request, renew(table, claim, request));
    }
}

void lq_fake_table_execute(struct lq_fake_table *table, struct lq_fake_session *session,
                           const struct lq_frame *request)
{
    if (request->lease_ms > LEASE_MAX_MS) {
        refuse_lease(session, request);
    } else if (lq_fake_is_acquire(request)) {
        acquire(table, session, request);
    } else if (request->op == LQ_OP_WATCH) {
        lq_fake_watches_add(&table->watches, session, request);
        send_event(table, session, request);
    } else if (request->op == LQ_OP_UNWATCH) {
        lq_fake_watches_remove(&table->watches, session, request);
    } else if (request->op == LQ_OP_WHO) {
        describe(table, session, request);
    } else if (request->op == LQ_OP_PING) {
        ping(session, request);
    } else if (request->op == LQ_OP_INFO) {
        (void)snprintf(session->name, sizeof session->name, "%.*s", (int)request->key_len,
                       (const char *)request->key);
    } else {
        update(table, session, request);
    }
}
