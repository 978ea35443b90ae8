/* Models the servers' watches and forced releases, and checks observers and early notice of loss. */
#include "client_invariants.h"

/* ---- The servers. */

/* Returns the state of a key as an event. A value is the index of its call. */
static struct lq_frame state_of(size_t key, uint64_t *ret_tokens)
{
    struct lq_frame event = {.op = LQ_OP_WATCH,
                             .instance = MODEL_INSTANCE,
                             .key = (const uint8_t *)model_keys[key],
                             .key_len = (uint16_t)strlen(model_keys[key])};

    *ret_tokens = 0;
    for (size_t i = 0; i < model.n_calls; i++) {
        const struct call *call = &model.calls[i];
        if (call->key == key && is_held(call)) {
            *ret_tokens += call->token * call->token;
            if (event.holders++ == 0) {
                event.value = call->params.value;
                event.value_len = (uint16_t)call->params.value_len;
            }
        }
    }
    return event;
}

static void send_event(struct conn *conn, struct model_watch *watch)
{
    uint64_t tokens;
    struct lq_frame event = state_of(watch->key, &tokens);

    event.owner = watch->id;
    event.revision = ++model.revision;
    watch->is_due = false;
    send_frame(conn, event, NULL); /* unordered, so that old revisions arrive */
}

static void mark_due(size_t key, enum lq_watch_mode mode)
{
    for (int i = 0; i < model.n_conns; i++) {
        for (size_t j = 0; j < model.conns[i].n_watches; j++) {
            struct model_watch *watch = &model.conns[i].watches[j];
            watch->is_due |= watch->key == key && watch->mode == mode;
        }
    }
}

void serve_watch(struct conn *conn, const struct lq_frame *frame)
{
    for (size_t i = 0; i < conn->n_watches; i++) {
        if (conn->watches[i].id == frame->owner) {
            MUST(frame->op == LQ_OP_UNWATCH, "the ID of a live watch was reused");
            conn->watches[i] = conn->watches[--conn->n_watches];
        }
    }
    if (frame->op == LQ_OP_WATCH) {
        struct model_watch watch = {
            .id = frame->owner, .key = frame->key_len - 1U, .mode = frame->mode};
        MUST(conn->n_watches < MODEL_CALLS, "watches are leaking");
        send_event(conn, &watch);
        conn->watches[conn->n_watches++] = watch;
    }
}

void notify_watches(void)
{
    for (size_t key = 0; key < MODEL_KEYS; key++) {
        uint64_t tokens;
        (void)state_of(key, &tokens);
        if (tokens != model.observed[key].tokens) {
            model.observed[key].tokens = tokens;
            model.observed[key].changed_ms = model.now_ms;
            mark_due(key, LQ_WATCH_CHANGES);
        }
    }
    for (int i = 0; i < model.n_conns; i++) {
        struct conn *conn = &model.conns[i];
        for (size_t j = 0; j < conn->n_watches && conn->connection != NULL && !conn->stopped; j++) {
            if (conn->watches[j].is_due && conn->n_answers < MODEL_ANSWERS / 4) {
                send_event(conn, &conn->watches[j]);
            }
        }
    }
}

void maybe_force(struct call *call)
{
    if (call->lease.state == LQ_LEASE_AUTO_RENEWED && model.commit_ms == 0 && chance(8)) {
        call->released = true;
        call->forced_ms = model.now_ms;
        mark_due(call->key, LQ_WATCH_FORCED);
    }
}

/* ---- The application. */

void toggle_observer(struct lq_core *core, size_t key)
{
    struct observed *observed = &model.observed[key];
    const struct lq_request_params params = {
        .key = model_keys[key], .key_len = strlen(model_keys[key]), .user = observed};

    if (observed->watch != NULL) {
        lq_client_watch_free(core, observed->watch);
        observed->watch = NULL;
        return;
    }
    observed->watch = lq_client_watch_observe(core, &params, model.now_ms);
    observed->changed_ms = model.now_ms;
    observed->state = (struct lq_key_state){0};
}

void take_news(struct lq_core *core)
{
    struct lq_client_watch *watch;
    struct lq_key_state state;
    enum lq_news news;

    while ((watch = lq_core_take_news(core)) != NULL) {
        struct observed *observed = watch->user;
        while ((news = lq_client_watch_read(core, watch, &state)) == LQ_NEWS_EVENT) {
            MUST(state.revision > observed->state.revision, "an observer went backwards");
            MUST(!state.is_reset, "a reset without another instance");
            observed->state = state;
            model.n_states++;
        }
        if (news == LQ_NEWS_END) {
            MUST(shut || model.n_faults > 0 || precedes_raise(model.now_ms),
                 "an observer has ended");
            toggle_observer(core, (size_t)(observed - model.observed));
        }
    }
}

/* Returns whether the client has had time to react to something that happened at `since_ms`. */
static bool is_settled(uint64_t since_ms)
{
    uint64_t calm_ms = model.n_outages > 0 ? model.outage_ms + 3 * LQ_BACKOFF_MAX_MS : 0;

    return model.fault_free && model.now_ms > lq_later(since_ms, calm_ms) + 2 * LATE_MS;
}

void check_watches(void)
{
    for (size_t key = 0; key < MODEL_KEYS; key++) {
        const struct observed *observed = &model.observed[key];
        const struct lq_key_state *state = &observed->state;
        if (observed->watch != NULL && is_settled(observed->changed_ms)) {
            uint64_t tokens;
            struct lq_frame actual = state_of(key, &tokens);
            MUST(tokens != observed->tokens ||
                     (state->holder.is_known && state->holder.holders == actual.holders &&
                      state->value_len == actual.value_len &&
                      (actual.value_len == 0 || state->value[0] == actual.value[0])),
                 "an observer has not converged");
        }
    }
    for (size_t i = 0; i < model.n_calls; i++) {
        const struct call *call = &model.calls[i];
        /* After a refusal for an unknown reason, a lease may continue without its watch. */
        MUST(call->forced_ms == 0 || call->lease.state != LQ_LEASE_AUTO_RENEWED ||
                 model.observed[call->key].refused_ms >= call->kept_ms ||
                 !is_settled(lq_later(call->forced_ms, call->kept_ms + LQ_EARLY_NOTICE_AFTER_MS)),
             "a forced release was not noticed early");
    }
}
