/* What the tests of the journal share: segment files in memory, a journal that writes to them,
 * prints of all records that were written, by batch, and a scan that collects what it is told. */
#ifndef JOURNAL_RIG_H
#define JOURNAL_RIG_H

#include "hot_assert.h"
#include "lq_journal_impl.h"
#include "lq_test.h"

#include <stdlib.h>
#include <string.h>

#define FILES_MAX 64
#define CLUSTER   UINT64_C(0xC1)
#define NODE      UINT64_C(3)

/* ---- Files. */

/* Segment files in ascending order; `names` are their numbers. */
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

/* A record in 64 bits; equal records have equal prints, others hardly ever. */
uint64_t fingerprint_of(const struct lq_journal_record *record);

/* Records in the order of writing, with the segment and the sequence number of their batch. */
struct traced {
    struct lq_journal_record record; /* without its bytes */
    uint64_t fingerprint, segment, seq;
};

struct trace {
    struct traced *items;
    size_t n, cap;
};

struct lq_journal_record entry_of(uint64_t index, uint64_t term, const uint8_t *bytes, size_t len);

/* The term of the entry at `index`, from the last one down to where terms are known; 0: not known. */
uint64_t term_at(const struct lq_journal_state *state, uint64_t index);

/* Draws a record of any kind that makes sense after `state`; an entry has at most `len_max` of the
 * `bytes`. */
struct lq_journal_record random_record(struct lq_rand *rand, const struct lq_journal_state *state,
                                       const uint8_t *bytes, size_t len_max);

/* ---- A journal and its files. */

struct rig {
    struct lq_journal journal;
    struct files files;
    struct trace written; /* records of finished batches, then those of the batch being gathered */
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

/* Puts an entry of the present term at `index` with `len` (at most 4096) random bytes. */
void rig_put_entry(struct rig *rig, uint64_t index, size_t len);

void rig_append(struct rig *rig, size_t len);

/* Begins a segment and makes it durable, seal included. */
void rig_begin_segment(struct rig *rig);

/* Finishes the batch, in a new segment if need be, without writing it. */
struct lq_journal_write rig_finish(struct rig *rig);

/* Finishes the batch and makes it durable. */
void rig_flush(struct rig *rig);

/* ---- Reading. */

/* A scan and what it told. */
struct reading {
    struct lq_journal_scan scan;
    struct lq_journal_finding finding;
    enum lq_journal_verdict verdict;
    struct trace trace;
};

void reading_on_record(void *context, const struct lq_journal_record *record,
                       const struct lq_journal_state *state);

/* Each segment lies in memory of exactly its size, so that a sanitizer sees a read beyond. */
void reading_init(struct reading *ret_reading, const struct files *files);

void reading_done(struct reading *reading);

/* Whether what was read are the records written to segments from `oldest` on in batches up to
 * `seq`. */
bool reading_equals(const struct reading *reading, const struct trace *written, uint64_t oldest,
                    uint64_t seq);

/* Scans the files and asserts the verdict, and for CORRUPT the fault. */
void expect(const struct files *files, enum lq_journal_verdict verdict,
            enum lq_journal_fault fault);

#endif
