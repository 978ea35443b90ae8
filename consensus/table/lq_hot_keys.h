/* The keys that are asked for most. All acquires are counted while they are few; of many, a sample
 * of bounded size. So a busy server pays one decrement for most of them. */
#ifndef LQ_HOT_KEYS_H
#define LQ_HOT_KEYS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define LQ_HOT_KEYS 10

/* Acquires count in the window in which they came, and in the next. */
#define LQ_HOT_WINDOW_MS 5000

struct lq_hot;

struct lq_hot *lq_hot_new(void);
void lq_hot_free(struct lq_hot *hot);

/* An acquire at `time_ms`, which never decreases. Keys are told apart by their hashes. */
void lq_hot_record(struct lq_hot *hot, uint64_t time_ms, const uint8_t *key, uint16_t key_len,
                   uint64_t key_hash);

struct lq_hot_key {
    const uint8_t *key; /* valid until the next lq_hot_record */
    uint16_t key_len;
    uint64_t acquires;
};

struct lq_hottest {
    uint64_t from_ms; /* what came since counts */
    bool is_exact;    /* else keys are left out that are too rare in the sample to tell */
    size_t n;
    struct lq_hot_key keys[LQ_HOT_KEYS]; /* the hottest first */
};

struct lq_hottest lq_hot_read(const struct lq_hot *hot, uint64_t time_ms);

#endif
