/* Fixture for the journal tests: in-memory segment files, a journal that writes to them, a trace of
 * all written records by batch, and a scan that collects the records that it replays. */
#ifndef JOURNAL_RIG_H
#define JOURNAL_RIG_H

#include "fast_assert.h"
#include "lq_journal_impl.h"
#include "lq_test.h"

#include <stdlib.h>
#include <string.h>

#define FILES_MAX 64
#define CLUSTER   UINT64_C(0xC1)
#define NODE      UINT64_C(3)

/* ---- Files. */

/* The journal's segment files, in ascending order. `names` holds their segment numbers. */
struct files {
    uint8_t *bytes[FILES_MAX];
    size_t lens[FILES_MAX];
    uint64_t names[FILES_MAX];
    size_t n;
};

uint8_t *files_add(struct files *files, uint64_t name, size_t len);

void files_remove(struct files *files, size_t at);

void files_done(struct files *files);

uint8_t *files_find(const struct files *files, uint64_t name);

void files_write(struct files *files, const struct lq_journal_write *write);

void files_copy(struct files *ret_files, const struct files *files);

/* ---- Records. */

/* Returns a 64-bit fingerprint of a record. Different records almost never have the same
 * fingerprint. */
uint64_t fingerprint_of(const struct lq_journal_record *record);

/* A written record, with the segment number and the sequence number of its batch. */
struct traced {
    struct lq_journal_record record; /* without its payload */
    uint64_t fingerprint, segment, seq;
};

struct trace {
    struct traced *items;
    size_t n, cap;
};

struct lq_journal_record entry_of(uint64_t index, uint64_t term, const uint8_t *bytes, size_t len);

/* Returns the term of the entry at `index`, or 0 if the state does not know it. */
uint64_t term_at(const struct lq_journal_state *state, uint64_t index);

/* Generates a random record, of any kind, that can validly follow `state`. An entry's payload is a
 * prefix of `bytes`, at most `len_max` bytes long. */
struct lq_journal_record random_record(struct lq_rand *rand, const struct lq_journal_state *state,
                                       const uint8_t *bytes, size_t len_max);

/* ---- A journal and its files. */

struct rig {
    struct lq_journal journal;
    struct files files;
    struct trace written; /* records of the finished batches, then of the pending batch */
    size_t n_finished;
    struct lq_rand rand;
};

void rig_init(struct rig *rig, uint64_t segment_bytes, uint64_t stream);

void rig_done(struct rig *rig);

bool rig_try(struct rig *rig, struct lq_journal_record record);

void rig_put(struct rig *rig, struct lq_journal_record record);

void rig_put_term(struct rig *rig, uint64_t term, uint64_t vote);

void rig_put_mark(struct rig *rig, uint64_t index, uint64_t term);

void rig_put_boot(struct rig *rig, uint64_t boot);

/* Adds an entry of the current term at `index`, with `len` (at most 4096) random bytes. */
void rig_put_entry(struct rig *rig, uint64_t index, size_t len);

void rig_append(struct rig *rig, size_t len);

/* Starts a segment, writing its header and the previous segment's seal. */
void rig_begin_segment(struct rig *rig);

/* Finishes the pending batch without writing it. Starts a new segment if necessary. */
struct lq_journal_write rig_finish(struct rig *rig);

/* Finishes the pending batch, writes it and reports it as durable. */
void rig_flush(struct rig *rig);

/* ---- Scanning. */

/* A completed scan with its verdict and the records that it replayed. */
struct reading {
    struct lq_journal_scan scan;
    struct lq_journal_finding finding;
    enum lq_journal_verdict verdict;
    struct trace trace;
};

void reading_on_record(void *context, const struct lq_journal_record *record,
                       const struct lq_journal_state *state);

/* Scans `files`. Each segment is allocated at its exact size, so a sanitizer detects any overread.
 */
void reading_init(struct reading *ret_reading, const struct files *files);

void reading_done(struct reading *reading);

/* Returns true if the scan replayed exactly the records that were written from segment `oldest`
 * onward, up to and including batch `seq`. */
bool reading_equals(const struct reading *reading, const struct trace *written, uint64_t oldest,
                    uint64_t seq);

/* Scans the files and asserts the verdict and the fault, which is LQ_JOURNAL_OK unless the verdict
 * is CORRUPT. */
void expect(const struct files *files, enum lq_journal_verdict verdict,
            enum lq_journal_fault fault);

#endif
