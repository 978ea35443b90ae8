#include "client_model_series.h"

#include "lq_campaign.h"

static struct series all[MODEL_SERIES];
static size_t n_all;

static struct call *latest(const struct series *series)
{
    return series->calls[series->n_calls - 1];
}

static void use_key(struct call *call, const char *key)
{
    call->params.key = key;
    call->params.key_len = strlen(key);
    call->key = call->params.key_len - 1;
}

static void add_call(struct series *series, struct call *call)
{
    LQ_FAST_ASSERT(series->n_calls < MODEL_SERIES_CALLS);
    series->calls[series->n_calls++] = call;
    series->number = series->request->number;
    call->series = series;
    call->deadline_ms =
        model.now_ms + (call->params.wait_ms == 0 ? LQ_REQUEST_TIMEOUT_MS : call->params.wait_ms);
    track(call, series->request);
}

static struct lq_lock_set *new_set(void)
{
    struct lq_lock_set_key keys[MODEL_KEYS + 1];
    size_t n_keys = 2 + below(MODEL_KEYS);

    for (size_t i = 0; i < n_keys; i++) {
        keys[i].key = model_keys[below(MODEL_KEYS)];
        keys[i].key_len = strlen(keys[i].key);
    }
    return lq_lock_set_new(keys, n_keys);
}

bool begin_series(struct call *call)
{
    struct series *series;

    if (n_all == MODEL_SERIES) {
        return false;
    }
    series = &all[n_all++];
    *series = (struct series){.by_ms = LQ_NEVER};
    call->params.pool = NULL;
    call->pool_request = (struct lq_pool_request){0};
    call->params.is_unlimited = false;
    if (chance(2)) {
        lq_campaign_prepare(&call->params, model.now_ms);
    } else {
        series->set = new_set();
        lq_lock_set_prepare(series->set, &call->params);
        use_key(call, call->params.key);
    }
    series->request = lq_core_submit(core, &call->params, model.now_ms);
    add_call(series, call);
    return true;
}

/* ---- From one acquire to the next. */

/* The core replaces the acquire's own result if a set has lost a member, or a campaign was told to end. */
static bool is_overruled(const struct series *series, const struct lq_operation_outcome *outcome)
{
    if (series->set != NULL) {
        return series->set->loss != 0;
    }
    return (latest(series)->given_up || shut) && !lq_campaign_is_final(outcome);
}

static void end_call(struct series *series, const struct lq_operation_outcome *outcome)
{
    struct call *call = latest(series);

    call->done = true;
    if (is_overruled(series, outcome)) {
        call->result = LOQUET_INDETERMINATE;
        call->done_ms = model.now_ms;
        call->owes_abandon = outcome->is_abandoned;
    } else {
        call->result = outcome->result;
        check_acquire_outcome(call, outcome);
    }
}

static void follow_restart(struct series *series)
{
    const struct call *first = series->calls[0];
    struct call *previous = latest(series), *call = new_call(LQ_GOAL_ACQUIRE);

    MUST(!previous->given_up && !shut, "a request went on after it was told to end");
    call->params = previous->params;
    call->value = previous->value;
    if (series->set == NULL) {
        MUST(previous->done, "a campaign went on without a pause");
        call->key = previous->key;
        model.n_campaigns_repeated++;
    } else {
        uint64_t until_ms = first->submitted_ms + first->params.wait_ms;

        MUST(!previous->done, "a set went on after a failure");
        end_call(series, &series->set->members[series->n_calls - 1].grant);
        use_key(call, series->set->members[series->n_calls].key);
        MUST(call->key > previous->key, "the keys of a set are out of order");
        call->params.wait_ms = (uint32_t)(lq_later(until_ms, model.now_ms) - model.now_ms);
    }
    MUST(series->request->key_len == call->params.key_len, "a wrong key");
    add_call(series, call);
}

void follow_series(void)
{
    for (struct series *series = all; series < all + n_all; series++) {
        const struct lq_operation *request = series->request;
        if (request == NULL) {
            continue;
        }
        if (request->number != series->number) {
            follow_restart(series);
        } else if (request->phase == LQ_PHASE_PAUSED && !latest(series)->done) {
            end_call(series, &request->outcome);
            if (series->set != NULL) {
                series->by_ms = model.now_ms + LQ_CANCEL_MARGIN_MS + LATE_MS;
            }
        } else if (series->set != NULL && series->set->loss != 0) {
            latest(series)->given_up = true; /* by the core */
        }
        MUST(model.now_ms <= series->by_ms, "a paused request has no outcome in time");
    }
}

/* ---- Outcomes. */

void end_series(struct series *series, const struct lq_operation_outcome *outcome,
                void (*hold)(struct call *, const struct lq_operation_outcome *))
{
    const struct lq_lock_set *set = series->set;

    MUST(series->request != NULL, "two outcomes");
    MUST(set != NULL || lq_campaign_is_final(outcome) || latest(series)->given_up || shut,
         "a campaign has ended by itself");
    series->request = NULL;
    if (!latest(series)->done) {
        bool is_set_held = set != NULL && outcome->result == LOQUET_ACQUIRED;
        end_call(series, is_set_held ? &set->members[set->n_members - 1].grant : outcome);
    }
    if (outcome->result != LOQUET_ACQUIRED) {
        return; /* check_given_back expects a release of each member */
    }
    if (set == NULL) {
        hold(latest(series), outcome);
        return;
    }
    MUST(series->n_calls == set->n_members, "a set lacks a key");
    for (size_t i = 0; i < set->n_members; i++) {
        struct call *call = series->calls[i];
        MUST(set->members[i].grant.token == call->token, "the token belongs to another acquire");
        MUST(is_held(call) && outcome->ends_ms <= call->ends_ms, "a set outlasts one of its keys");
        hold(call, &set->members[i].grant);
    }
    model.n_sets_held += set->n_members > 1;
}

void cancel_some_series(void)
{
    for (struct series *series = all; series < all + n_all; series++) {
        bool is_full = series->n_calls == MODEL_SERIES_CALLS;
        if (series->request == NULL || !(is_full || chance(latest(series)->done ? 20 : 400))) {
            continue;
        }
        if (series->set == NULL) {
            series->by_ms = lq_earlier(series->by_ms, model.now_ms + LQ_CANCEL_MARGIN_MS + LATE_MS);
        }
        give_up(latest(series));
    }
}

void finish_series(void)
{
    for (; n_all > 0; n_all--) {
        MUST(all[n_all - 1].request == NULL, "a campaign or set has no outcome");
        lq_lock_set_free(all[n_all - 1].set);
    }
}
