/* The state machine of a slot: one loop that acquires a key, releases it, and moves on to the next
 * key. See the diagram in load.h. */
#include "keys.h"
#include "load.h"

static void choose_key(struct lq_bench_load *load, struct lq_bench_slot *slot)
{
    const struct lq_bench_options *o = load->options;
    if (load->phase == LQ_BENCH_PHASE_HOLD) {
        slot->key = load->next_held++;
    } else if (o->keys == LQ_BENCH_SHARED) {
        slot->key = lq_bench_random_below(&load->random, o->key_set);
    } else {
        uint32_t share = (o->key_set - slot->id + load->n_slots - 1) / load->n_slots;
        slot->key = slot->id + load->n_slots * lq_bench_random_below(&load->random, share);
    }
    lq_bench_key_renumber(slot->text, o->key_bytes, slot->key);
}

static void send_acquire(struct lq_bench_load *load, struct lq_bench_slot *slot, uint64_t now_ns)
{
    struct lq_bench_conn *conn = slot->conn;
    choose_key(load, slot);
    slot->owner += (uint64_t)1 << 32;
    slot->sent_ns = now_ns;
    slot->state = LQ_BENCH_SLOT_ACQUIRING;
    conn->out_len =
        (size_t)(load->driver->put_acquire(slot, conn->out + conn->out_len) - conn->out);
}

static void send_release(struct lq_bench_load *load, struct lq_bench_slot *slot, uint64_t now_ns)
{
    struct lq_bench_conn *conn = slot->conn;
    slot->sent_ns = now_ns;
    slot->state = LQ_BENCH_SLOT_RELEASING;
    conn->out_len =
        (size_t)(load->driver->put_release(slot, conn->out + conn->out_len) - conn->out);
    if (load->keys != NULL)
        load->keys[slot->key].released_ns = now_ns;
}

void lq_bench_load_start(struct lq_bench_load *load, struct lq_bench_slot *slot, uint64_t now_ns)
{
    slot->conn->active++;
    load->active++;
    send_acquire(load, slot, now_ns);
}

void lq_bench_load_park(struct lq_bench_slot *slot)
{
    slot->next = slot->conn->idle;
    slot->conn->idle = slot;
}

/* Sends the next acquire for a slot that holds no lock, or makes the slot idle if the current phase
 * has no more work or the loop is open. */
static void next_request(struct lq_bench_load *load, struct lq_bench_slot *slot, uint64_t now_ns)
{
    if (load->pacer.rate > 0 || load->phase == LQ_BENCH_PHASE_DRAIN ||
        (load->phase == LQ_BENCH_PHASE_HOLD && load->next_held >= load->options->hold)) {
        slot->state = LQ_BENCH_SLOT_IDLE;
        slot->conn->active--;
        load->active--;
        if (load->pacer.rate > 0)
            lq_bench_load_park(slot);
    } else {
        send_acquire(load, slot, now_ns);
    }
}

/* Handles a grant on a contended key: checks that the token increased, and records the handover
 * latency. That latency is the time from the previous holder's release to this grant. It is
 * recorded only if `slot` was already waiting when the release was sent, because only then is the
 * delay entirely the server's. */
static void watch_grant(struct lq_bench_load *load, const struct lq_bench_slot *slot,
                        uint64_t token, uint64_t now_ns)
{
    struct lq_bench_key_state *key = &load->keys[slot->key];
    bool handed_over = load->options->wait_s > 0 && slot->sent_ns < key->released_ns;
    if (token <= key->last_token)
        lq_bench_load_error(load, "token %llu on key %u came after token %llu",
                            (unsigned long long)token, slot->key,
                            (unsigned long long)key->last_token);
    key->last_token = token;
    if (handed_over && load->phase == LQ_BENCH_PHASE_MEASURE)
        lq_bench_histogram_record(&load->counts.hand_over, now_ns - key->released_ns);
    key->released_ns = 0;
}

/* Returns whether the latency of the slot's acquire counts. An open loop selects acquires by the
 * time at which they were due, so that it also counts those that outlast the measurement. */
static bool is_measured(const struct lq_bench_load *load, const struct lq_bench_slot *slot)
{
    if (load->pacer.rate > 0)
        return slot->sent_ns >= load->pacer.measure_ns;
    return load->phase == LQ_BENCH_PHASE_MEASURE;
}

static void granted(struct lq_bench_load *load, struct lq_bench_slot *slot, uint64_t token,
                    uint64_t now_ns)
{
    if (load->phase == LQ_BENCH_PHASE_HOLD) {
        load->held++;
        next_request(load, slot, now_ns);
        return;
    }
    if (load->keys != NULL)
        watch_grant(load, slot, token, now_ns);
    if (is_measured(load, slot))
        lq_bench_histogram_record(&load->counts.acquire, now_ns - slot->sent_ns);
    slot->token = token;
    send_release(load, slot, now_ns);
}

static void refused(struct lq_bench_load *load, struct lq_bench_slot *slot, uint64_t *count,
                    uint64_t now_ns)
{
    if (load->phase == LQ_BENCH_PHASE_HOLD)
        load->hold_refused++;
    else if (load->phase == LQ_BENCH_PHASE_MEASURE)
        ++*count;
    next_request(load, slot, now_ns);
}

void lq_bench_load_on_response(struct lq_bench_load *load, struct lq_bench_slot *slot,
                               enum lq_bench_response response, uint64_t token, uint64_t now_ns)
{
    struct lq_bench_load_counts *counts = &load->counts;
    switch (response) {
    case LQ_BENCH_RESPONSE_GRANTED:
        granted(load, slot, token, now_ns);
        return;
    case LQ_BENCH_RESPONSE_TIMEOUT:
        refused(load, slot, &counts->timeouts, now_ns);
        return;
    case LQ_BENCH_RESPONSE_BUSY:
        refused(load, slot, &counts->busy, now_ns);
        return;
    case LQ_BENCH_RESPONSE_RELEASED:
        if (load->phase == LQ_BENCH_PHASE_MEASURE) {
            counts->pairs++;
            lq_bench_histogram_record(&counts->release, now_ns - slot->sent_ns);
        }
        next_request(load, slot, now_ns);
        return;
    case LQ_BENCH_RESPONSE_NOT_HELD:
        refused(load, slot, &counts->not_held, now_ns);
        return;
    }
}
