/* Acquires are sampled in consecutive time windows. At the start of a window, every acquire is
 * recorded. Whenever the sample array fills up, half of the samples are dropped and the sampling
 * rate is halved. Every sample thus represents `window->stride` acquires.
 *
 * The number of acquires between two samples is randomized. Clients often cycle through their keys,
 * so a fixed interval would miss some keys. */
#include "lq_hot_keys.h"

#include "lq_limits.h"
#include "lq_map.h"
#include "lq_mem.h"

#include <stdlib.h>
#include <string.h>

#define SAMPLES 512

/* A key with fewer samples than this is statistical noise. */
#define SAMPLES_MIN 4

struct sample {
    uint64_t key_hash;
    uint32_t key_at;
    uint16_t key_len;
};

struct window {
    uint64_t from_ms;
    uint64_t stride;
    size_t n;
    uint32_t keys_len;
    struct sample samples[SAMPLES];
    uint8_t keys[SAMPLES * LQ_KEY_MAX]; /* the sampled keys, concatenated */
};

struct lq_hot {
    uint64_t skip;   /* number of acquires to skip before the next sample */
    uint64_t end_ms; /* end of the current sampling window */
    uint64_t n_draws;
    struct window windows[2];
};

struct lq_hot *lq_hot_new(void)
{
    return lq_calloc(1, sizeof(struct lq_hot));
}

void lq_hot_free(struct lq_hot *hot)
{
    lq_free(hot);
}

static uint64_t random_below(struct lq_hot *hot, uint64_t below)
{
    return lq_map_hash_u64(lq_map_hash_u64(++hot->n_draws)) % below;
}

static void keep(struct window *window, const uint8_t *key, uint16_t key_len, uint64_t key_hash)
{
    memmove(window->keys + window->keys_len, key, key_len);
    window->samples[window->n++] = (struct sample){key_hash, window->keys_len, key_len};
    window->keys_len += key_len;
}

static void halve(struct lq_hot *hot, struct window *window)
{
    window->n = window->keys_len = 0;
    window->stride *= 2;
    for (size_t i = 0; i < SAMPLES; i += 2) {
        struct sample sample = window->samples[i + random_below(hot, 2)];
        keep(window, window->keys + sample.key_at, sample.key_len, sample.key_hash);
    }
}

static struct window *window_at(struct lq_hot *hot, uint64_t time_ms)
{
    struct window *window = &hot->windows[time_ms / LQ_HOT_WINDOW_MS % 2];
    if (time_ms >= hot->end_ms) {
        window->from_ms = time_ms - time_ms % LQ_HOT_WINDOW_MS;
        window->n = window->keys_len = 0;
        window->stride = 1;
        hot->end_ms = window->from_ms + LQ_HOT_WINDOW_MS;
    }
    return window;
}

void lq_hot_record(struct lq_hot *hot, uint64_t time_ms, const uint8_t *key, uint16_t key_len,
                   uint64_t key_hash)
{
    struct window *window;
    if (hot->skip > 0 && time_ms < hot->end_ms) {
        hot->skip--;
        return;
    }
    window = window_at(hot, time_ms);
    keep(window, key, key_len, key_hash);
    if (window->n == SAMPLES) {
        halve(hot, window);
    }
    hot->skip = random_below(hot, 2 * window->stride - 1);
}

/* ---- Queries. */

struct weighted_sample {
    uint64_t key_hash;
    struct lq_hot_key key;
};

static int by_hash(const void *a, const void *b)
{
    const struct weighted_sample *left = a, *right = b;
    return (left->key_hash > right->key_hash) - (left->key_hash < right->key_hash);
}

static void rank(struct lq_hottest *hottest, struct lq_hot_key key)
{
    for (size_t i = 0; i < hottest->n; i++) {
        if (key.acquires > hottest->keys[i].acquires) {
            struct lq_hot_key lower = hottest->keys[i];
            hottest->keys[i] = key;
            key = lower;
        }
    }
    if (hottest->n < LQ_HOT_KEYS) {
        hottest->keys[hottest->n++] = key;
    }
}

static void rank_samples(struct lq_hottest *hottest, struct weighted_sample *weighted, size_t n)
{
    qsort(weighted, n, sizeof *weighted, by_hash);
    for (size_t first = 0, end; first < n; first = end) {
        struct lq_hot_key key = weighted[first].key;
        for (end = first + 1; end < n && weighted[end].key_hash == weighted[first].key_hash;
             end++) {
            key.acquires += weighted[end].key.acquires;
        }
        if (hottest->is_exact || end - first >= SAMPLES_MIN) {
            rank(hottest, key);
        }
    }
}

struct lq_hottest lq_hot_read(const struct lq_hot *hot, uint64_t time_ms)
{
    uint64_t number = time_ms / LQ_HOT_WINDOW_MS;
    struct lq_hottest hottest = {.from_ms = number == 0 ? 0 : (number - 1) * LQ_HOT_WINDOW_MS,
                                 .is_exact = true};
    struct weighted_sample weighted[2 * SAMPLES];
    size_t n = 0;
    for (const struct window *window = hot->windows; window < hot->windows + 2; window++) {
        for (size_t i = 0; window->from_ms >= hottest.from_ms && i < window->n; i++) {
            const struct sample *sample = &window->samples[i];
            weighted[n++] = (struct weighted_sample){
                sample->key_hash, {window->keys + sample->key_at, sample->key_len, window->stride}};
            hottest.is_exact = hottest.is_exact && window->stride == 1;
        }
    }
    rank_samples(&hottest, weighted, n);
    return hottest;
}
