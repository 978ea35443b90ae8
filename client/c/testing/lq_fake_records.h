/* The records of the test double: what it remembers of a claim that no longer holds or waits
 * (docs/internals/protocol.md, "Records"). It does no I/O. */
#ifndef LQ_FAKE_RECORDS_H
#define LQ_FAKE_RECORDS_H

#include "lq_frame.h"
#include "lq_list.h"

struct lq_fake_record {
    struct lq_list link;
    struct lq_claim claim; /* its latest attempt */
    uint64_t arrival;      /* the position that a waiter kept, or 0 */
    uint64_t ends_ms;
    uint16_t key_len;
    uint8_t key[];
};

struct lq_fake_records {
    struct lq_list list; /* oldest first */
    size_t n;
};

void lq_fake_records_init(struct lq_fake_records *records);

/* Drops the records that have ended by `now_ms`. LQ_NEVER frees all. */
void lq_fake_records_expire(struct lq_fake_records *records, uint64_t now_ms);

/* Returns the record of the request's key and claim, or NULL. */
struct lq_fake_record *lq_fake_records_find(const struct lq_fake_records *records,
                                            const struct lq_frame *request);

/* Records the request's attempt, in place of any record of its claim. */
void lq_fake_records_put(struct lq_fake_records *records, const struct lq_frame *request,
                         uint64_t arrival, uint64_t now_ms);

#endif
