#include "lq_fake_table.h"

#include "lq_heap.h" /* for LQ_NEVER */
#include "lq_mem.h"

#include <string.h>

static struct lq_fake_entry *entry_at(struct lq_list *link)
{
    return LQ_CONTAINER(link, struct lq_fake_entry, link);
}

void lq_fake_table_init(struct lq_fake_table *table, uint64_t instance)
{
    /* Real tokens do not fit in 32 bits, so a test should notice if its program truncates them. */
    *table = (struct lq_fake_table){.last_token = UINT64_C(1) << 48};
    lq_list_init(&table->entries);
    lq_fake_watches_init(&table->watches, instance);
}

void lq_fake_table_done(struct lq_fake_table *table)
{
    while (!lq_list_is_empty(&table->entries)) {
        lq_free(entry_at(lq_list_take(&table->entries)));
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

void lq_fake_session_respond(struct lq_fake_session *session, const struct lq_frame *request,
                             enum lq_op op)
{
    struct lq_frame response = *request;

    response.op = (uint8_t)op;
    lq_fake_session_send(session, &response);
}

static struct lq_frame frame_of(const struct lq_fake_entry *entry)
{
    return (struct lq_frame){
        .owner = entry->owner, .token = entry->token, .key = entry->key, .key_len = entry->key_len};
}

/* ---- Holders and waiters. */

bool lq_fake_entry_has_key(const struct lq_fake_entry *entry, const struct lq_frame *request)
{
    return entry->key_len == request->key_len &&
           memcmp(entry->key, request->key, entry->key_len) == 0;
}

struct lq_fake_lock lq_fake_table_lock(const struct lq_fake_table *table,
                                       const struct lq_frame *request)
{
    struct lq_fake_lock lock = {.limit = UINT16_MAX};

    for (struct lq_list *at = table->entries.next; at != &table->entries; at = at->next) {
        const struct lq_fake_entry *entry = entry_at(at);
        if (lq_fake_entry_has_key(entry, request) && entry->token == 0) {
            lock.n_waiters++;
        } else if (lq_fake_entry_has_key(entry, request)) {
            lock.n_holders++;
            lock.limit = entry->limit < lock.limit ? entry->limit : lock.limit;
        }
    }
    return lock;
}

struct lq_fake_entry *lq_fake_table_entry(const struct lq_fake_table *table,
                                          const struct lq_frame *request, size_t index)
{
    for (struct lq_list *at = table->entries.next; at != &table->entries; at = at->next) {
        if (lq_fake_entry_has_key(entry_at(at), request) && index-- == 0) {
            return entry_at(at);
        }
    }
    return NULL;
}

/* Grants the lock to the waiters at the head of the key's queue, as far as the limits allow. */
static void grant_waiters(struct lq_fake_table *table, const struct lq_frame *request)
{
    for (;;) {
        struct lq_fake_lock lock = lq_fake_table_lock(table, request);
        struct lq_fake_entry *next = lq_fake_table_entry(table, request, lock.n_holders);
        struct lq_frame grant;

        if (next == NULL || lock.n_holders >= lock.limit || lock.n_holders >= next->limit) {
            return;
        }
        next->token = ++table->last_token;
        next->granted_ms = table->now_ms;
        next->ends_ms = table->now_ms + next->lease_ms;
        grant = frame_of(next);
        lq_fake_session_respond(next->session, &grant, LQ_OP_ACQUIRE);
        next->session = NULL;
        lq_fake_watches_mark(&table->watches, request, LQ_WATCH_CHANGES);
    }
}

void lq_fake_table_remove(struct lq_fake_table *table, struct lq_fake_entry *entry)
{
    const struct lq_frame frame = frame_of(entry);

    if (entry->session != NULL) {
        lq_fake_session_respond(entry->session, &frame, LQ_OP_TIMEOUT);
    }
    if (entry->token != 0) {
        lq_fake_watches_mark(&table->watches, &frame, LQ_WATCH_CHANGES);
    }
    lq_list_remove(&entry->link);
    grant_waiters(table, &frame);
    lq_free(entry);
}

uint64_t lq_fake_table_advance(struct lq_fake_table *table, uint64_t now_ms)
{
    table->now_ms = now_ms;
    for (;;) {
        struct lq_fake_entry *first = NULL;
        for (struct lq_list *at = table->entries.next; at != &table->entries; at = at->next) {
            first = first == NULL || entry_at(at)->ends_ms < first->ends_ms ? entry_at(at) : first;
        }
        if (first == NULL || first->ends_ms > now_ms) {
            return first == NULL ? LQ_NEVER : first->ends_ms;
        }
        lq_fake_table_remove(table, first);
    }
}

void lq_fake_table_forget(struct lq_fake_table *table, const struct lq_fake_session *session)
{
    struct lq_list *at = table->entries.prev;

    lq_fake_watches_forget(&table->watches, session);
    while (at != &table->entries) { /* backwards, so that none of these waiters is granted a lock */
        struct lq_fake_entry *entry = entry_at(at);
        at = at->prev;
        if (entry->session == session) {
            entry->session = NULL;
            lq_fake_table_remove(table, entry);
        }
    }
}

void lq_fake_table_acquire(struct lq_fake_table *table, struct lq_fake_session *session,
                           const struct lq_frame *request)
{
    bool is_plain = request->op == LQ_OP_ACQUIRE;
    uint32_t wait_ms = is_plain ? request->wait_s * 1000U : request->wait_ms;
    struct lq_fake_entry *entry = lq_calloc(1, sizeof *entry + request->key_len);

    entry->session = session;
    entry->owner = request->owner;
    entry->ends_ms = table->now_ms + wait_ms;
    entry->lease_ms = is_plain ? request->lease_s * 1000U : request->lease_ms;
    entry->limit = is_plain ? 1 : request->limit;
    entry->key_len = request->key_len;
    memcpy(entry->name, session->name, sizeof entry->name);
    entry->value_len = request->value_len;
    if (request->value_len > 0) {
        memcpy(entry->value, request->value, request->value_len);
    }
    memcpy(entry->key, request->key, request->key_len);
    lq_list_append(&table->entries, &entry->link);
    grant_waiters(table, request);
    if (entry->token == 0 && wait_ms == 0) {
        lq_fake_table_remove(table, entry);
    }
}
