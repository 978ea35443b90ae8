/* The responses that describe a key: /v1/holders, and the 409 for a key that is held.
 *
 * A WATCH response has neither slots nor reservations. But once it arrives, this server's table has
 * every change that preceded the request. So the whole state is read from that table, at one moment. */
#include "lq_http_impl.h"
#include "lq_http_json.h"
#include "lq_pool_digest.h"
#include "lq_table_pools.h"

/* Holders are copied from the table in pages of this many. */
#define PAGE 32

struct state {
    const struct lq_table *table;
    struct lq_frame event; /* the key's state as a WATCH response */
    struct lq_pool_view pool;
    struct lq_holder holders[LQ_HTTP_LISTED_MAX]; /* the oldest */
    size_t n_listed;
};

/* ---- Reading the table. */

/* Like a watch, this omits holders whose lease has run out but whose expiry is still to be applied. */
static void read_holders(struct state *state)
{
    struct lq_frame *event = &state->event;
    uint64_t now_ms = lq_table_counts(state->table).time_ms;
    struct lq_holder page[PAGE];
    size_t n = PAGE, n_ended = 0;
    for (size_t offset = 0; n == PAGE && state->n_listed < LQ_HTTP_LISTED_MAX; offset += n) {
        n = lq_table_holders(state->table, event->key, event->key_len,
                             (struct lq_range){.offset = offset, .max = PAGE}, page);
        for (size_t i = 0; i < n; i++) {
            if (page[i].end_ms <= now_ms) {
                n_ended++;
            } else if (state->n_listed < LQ_HTTP_LISTED_MAX) {
                state->holders[state->n_listed++] = page[i];
            }
        }
    }
    if (state->n_listed > 0) {
        const struct lq_holder *oldest = &state->holders[0];
        event->holders = (uint16_t)(oldest->n_holders - n_ended);
        event->name = oldest->name;
        event->name_len = oldest->name_len;
        event->value = oldest->value;
        event->value_len = oldest->value_len;
    }
}

static void read_state(struct lq_http *http, const struct lq_frame *event, struct state *ret_state)
{
    struct lq_applied applied = http->backend->ops->applied(http->backend);
    ret_state->table = applied.table;
    ret_state->event = (struct lq_frame){.key = event->key,
                                         .key_len = event->key_len,
                                         .instance = applied.instance,
                                         .revision = applied.revision};
    ret_state->pool = lq_table_pool(applied.table, event->key, event->key_len);
    ret_state->n_listed = 0;
    read_holders(ret_state);
    http->work += (ret_state->n_listed + ret_state->pool.n_reservations) / LQ_HTTP_LISTED_PER_WORK;
}

static const struct lq_reservation *reservation_at(const struct state *state, size_t index)
{
    return lq_table_reservation(state->table, state->event.key, state->event.key_len, index);
}

/* ---- Holders with slots. */

/* `names` has an item for each slot of the pool, or is NULL if they are unknown. */
static json_t *holder_json(const struct lq_holder *holder, const struct lq_pool_item *names)
{
    json_t *json = json_object(), *slots = json_array(), *items = json_array();
    for (size_t i = 0; i < holder->n_slots; i++) {
        uint16_t slot = holder->slots[i];
        lq_http_json_append(slots, json_integer(slot));
        if (names != NULL) {
            lq_http_json_append(items, lq_http_json_text(names[slot].text, names[slot].len));
        }
    }
    lq_json_set(json, "name", lq_http_json_text(holder->name, holder->name_len));
    lq_json_set(json, "slots", slots);
    lq_json_set(json, "items", items);
    return json;
}

static json_t *holding_json(const struct state *state)
{
    const struct lq_pool_view *pool = &state->pool;
    struct lq_pool_item names[LQ_LIST_ITEMS_MAX];
    json_t *holding = json_array();
    size_t offset = 0, n_slots = 0;
    for (size_t slot = 0; pool->list != NULL && slot < pool->size; slot++) {
        names[slot] = lq_pool_list_next(pool->list, pool->list_len, &offset);
    }
    for (size_t i = 0; i < state->n_listed && n_slots < LQ_HTTP_LISTED_MAX; i++) {
        const struct lq_holder *holder = &state->holders[i];
        if (holder->n_slots > 0) {
            lq_http_json_append(holding, holder_json(holder, pool->list != NULL ? names : NULL));
            n_slots += holder->n_slots;
        }
    }
    return holding;
}

/* ---- Reservations. */

static bool has_item(const struct lq_reservation *reservation)
{
    return lq_reservation_item_name(reservation).len > 0;
}

static void set_reservations(json_t *body, const struct state *state)
{
    json_t *list = json_array();
    for (size_t i = 0; i < lq_earlier(state->pool.n_reservations, LQ_HTTP_LISTED_MAX); i++) {
        const struct lq_reservation *each = reservation_at(state, i);
        json_t *json = json_object();
        if (each->slot != LQ_NO_SLOT) {
            lq_json_set_number(json, "slot", each->slot);
        }
        if (has_item(each)) {
            lq_json_set(json, "item", lq_http_json_text(each->item, each->item_len));
        }
        lq_json_set(json, "by", lq_http_json_text(each->name, each->name_len));
        lq_json_set(json, "reason", lq_http_json_text(each->reason, each->reason_len));
        lq_http_json_append(list, json);
    }
    lq_json_set_number(body, "reserved", state->pool.n_reservations);
    lq_json_set(body, "reservations", list);
}

/* Appends, for example, "10.0.0.9 ann reserved gpu1: the fan is broken". */
static void add_first_reservation(struct lq_buffer *text, const struct state *state)
{
    const struct lq_reservation *first = reservation_at(state, 0);
    lq_buffer_add(text, first->name, first->name_len);
    lq_http_add(text, first->name_len > 0 ? " reserved " : "an operator reserved ");
    lq_http_add(text, first->slot == LQ_NO_SLOT ? "the key" : has_item(first) ? "" : "slot ");
    lq_buffer_add(text, first->item, first->item_len);
    lq_http_add(text, ": ");
    lq_buffer_add(text, first->reason, first->reason_len);
    if (state->pool.n_reservations > 1) {
        lq_http_add(text, " (the first of ");
        lq_http_add_number(text, state->pool.n_reservations, 10, 1);
        lq_http_add(text, " reservations)");
    }
}

/* ---- Responses. */

bool lq_http_await_turn(struct lq_http_conn *conn, const struct lq_frame *event)
{
    const struct lq_backend *backend = conn->http->backend;
    struct lq_pool_view pool =
        lq_table_pool(backend->ops->applied(backend).table, event->key, event->key_len);
    uint32_t n_slots = conn->exchange.operation == LQ_HTTP_HOLDERS ? pool.n_slots_held : 0;
    if (conn->has_turn || n_slots + pool.n_reservations <= LQ_HTTP_LISTED_AT_ONCE) {
        conn->has_turn = false;
        lq_list_remove(&conn->in_turns);
        return false;
    }
    if (lq_list_is_empty(&conn->in_turns)) {
        lq_list_append(&conn->http->turns, &conn->in_turns);
    }
    return true;
}

void lq_http_respond_holders(struct lq_http_conn *conn, const struct lq_frame *event)
{
    struct state state;
    json_t *body;
    read_state(conn->http, event, &state);
    body = lq_http_json_state(&state.event);
    lq_json_set(body, "holding", holding_json(&state));
    set_reservations(body, &state);
    lq_http_respond(conn, LQ_HTTP_OK, body);
}

/* Replaces the message of the error in `body` if the key has reservations. */
static void explain_reservations(json_t *body, const struct state *state)
{
    struct lq_buffer text = {0};
    if (state->pool.n_reservations == 0) {
        return;
    }
    lq_http_add(&text, state->event.holders > 0 ? "the key is held, and " : "");
    add_first_reservation(&text, state);
    lq_json_set(body, "message", lq_http_json_text(text.bytes, text.len));
    lq_buffer_done(&text);
    set_reservations(body, state);
}

void lq_http_respond_held(struct lq_http_conn *conn, const struct lq_frame *holder)
{
    struct lq_http_error error;
    struct state state;
    json_t *body;
    (void)lq_http_fail(&error, LQ_HTTP_HELD, "", "%s",
                       conn->exchange.may_wait && conn->is_half_closed
                           ? "the key is held, and the client ended the wait by closing its side"
                           : "the key is held");
    body = lq_http_error_json(&error);
    if (holder != NULL && holder->op == LQ_OP_WATCH) {
        read_state(conn->http, holder, &state);
        lq_http_json_set_holder(body, &state.event);
        explain_reservations(body, &state);
    } else if (holder != NULL) {
        lq_http_json_set_holder(body, holder);
    }
    lq_http_respond(conn, LQ_HTTP_HELD, body);
}
