/* Tracks the most frequently acquired keys. At low request rates, every acquire is counted. At high
 * rates, only a bounded sample of the acquires is recorded. An acquire that is not sampled costs
 * only the decrement of a counter. */
#ifndef LQ_HOT_KEYS_H
#define LQ_HOT_KEYS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LQ_HOT_KEYS 10

/* Length of a sampling window. The statistics cover the current and the previous window. */
#define LQ_HOT_WINDOW_MS 5000

struct lq_hot;

struct lq_hot *lq_hot_new(void);
void lq_hot_free(struct lq_hot *hot);

/* Records an acquire at `time_ms`, which must never decrease. Keys are compared by hash only. */
void lq_hot_record(struct lq_hot *hot, uint64_t time_ms, const uint8_t *key, uint16_t key_len,
                   uint64_t key_hash);

struct lq_hot_key {
    const uint8_t *key; /* valid until the next lq_hot_record */
    uint16_t key_len;
    uint64_t acquires;
};

struct lq_hottest {
    uint64_t from_ms; /* start of the period covered */
    bool is_exact; /* false if acquires were sampled, in which case rarely seen keys are omitted */
    size_t n;
    struct lq_hot_key keys[LQ_HOT_KEYS]; /* most frequently acquired first */
};

struct lq_hottest lq_hot_read(const struct lq_hot *hot, uint64_t time_ms);

#endif
