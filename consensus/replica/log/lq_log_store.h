/* Drives the journal (the write-ahead log). The store queues records, groups them into batches,
 * writes one batch at a time, and tracks which records are durable. It does no I/O itself. It hands
 * each disk operation to the I/O layer as a request (an "effect"), and continues when that layer
 * reports completion. */
#ifndef LQ_LOG_STORE_H
#define LQ_LOG_STORE_H

#include "lq_effects.h"
#include "lq_journal.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Delay before retrying after the disk was full. */
#define LQ_STORE_RETRY_MS 500

enum lq_store_state {
    LQ_STORE_IDLE,
    LQ_STORE_ALLOCATING, /* the file for the next segment is being allocated */
    LQ_STORE_FULL,       /* the disk was full; retry at `retry_ms` */
    LQ_STORE_BEGINNING,  /* the header of the next segment is being written */
    LQ_STORE_WRITING,    /* a batch is in flight */
};

/* A log truncation: the journal record numbered `position` replaced the log entries from `index`
 * on. The store remembers the truncation until that record is durable. */
struct lq_replaced {
    uint64_t position, index;
};

/* Invariant (decision 0010): records become durable in order, so n_durable <= n_in_flight <=
 * n_journal <= n_put. Every change of the Raft log's end is queued at once, so `last_index` equals
 * its last index. Check: check_store_order.
 *
 * Invariant (Raft 3.8): an index counts as stored only if the entry that is now at that index is
 * durable. The write of an entry that was since replaced does not count.
 * Check: check_replaced_entries. */
struct lq_store {
    struct lq_journal journal;
    struct lq_effects *effects;
    enum lq_store_state state;
    uint64_t retry_ms;
    uint64_t n_put;           /* number of records queued so far; the nth record has position n */
    uint64_t n_journal;       /* number of records added to batches */
    uint64_t n_in_flight;     /* number of records that are durable or being written */
    uint64_t n_durable;       /* number of records that are durable */
    uint64_t in_flight_index; /* last log index, including the batch being written */
    uint64_t last_index;      /* last log index, including all queued records */
    struct lq_list waiting;   /* records that did not fit into the batch being built */
    uint64_t waiting_bytes;
    struct lq_replaced *replaced;
    size_t n_replaced, replaced_cap;
    bool is_deleting;
    bool is_waiting_for_space; /* see lq_replica_waiting_for_space */
};

/* Takes ownership of a new or resumed journal. */
void lq_store_init(struct lq_store *store, const struct lq_journal *journal,
                   struct lq_effects *effects);
void lq_store_done(struct lq_store *store);

/* Queues a copy of `record` and returns its position. The record is durable once lq_store_durable
 * reaches that position. */
uint64_t lq_store_put(struct lq_store *store, const struct lq_journal_record *record);

uint64_t lq_store_durable(const struct lq_store *store);

/* Returns whether the disk is full: either a new segment could not be allocated, or the I/O layer
 * has reported that a disk operation is waiting for free space. */
bool lq_store_is_full(const struct lq_store *store);

/* Returns the number of bytes that are not yet durable. */
uint64_t lq_store_backlog(const struct lq_store *store);

/* Starts the next disk operation if possible. Call this at the end of each iteration and at
 * `retry_ms`. */
void lq_store_run(struct lq_store *store, uint64_t now_ms);

/* The I/O layer calls these functions to report that a disk operation has finished. */
void lq_store_allocated(struct lq_store *store, uint64_t salt);
void lq_store_no_space(struct lq_store *store, uint64_t now_ms);
void lq_store_segment_ready(struct lq_store *store);

/* Reports that the batch in flight is now durable. Returns the log index up to which entries are
 * durable as a result, or 0 if there is none. Entries that were replaced during the write do not
 * count. */
uint64_t lq_store_written(struct lq_store *store);

/* Deletes the oldest journal segment, unless it is needed to recover the log entries from
 * `first_index` on. */
void lq_store_trim(struct lq_store *store, uint64_t first_index);
void lq_store_deleted(struct lq_store *store);

/* Returns whether a disk operation is pending. */
bool lq_store_is_busy(const struct lq_store *store);

/* Returns when lq_store_run is next due if no event occurs. */
uint64_t lq_store_deadline(const struct lq_store *store);

#endif
