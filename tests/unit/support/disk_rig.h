/* What the tests of the running disk share: a data directory, a loop, a disk, and a writer that
 * drives a journal through it as a replica does. */
#ifndef DISK_RIG_H
#define DISK_RIG_H

#include "datadir_rig.h"
#include "lq_disk.h"

#define SIZE (UINT64_C(64) << 10) /* of segments */

extern uv_loop_t loop;
extern struct lq_disk *disk;
extern struct lq_disk_answer answer; /* the last one */
extern struct lq_journal journal;
extern struct lq_journal_write last_write;

/* ---- Life. */

void start_disk(void);

void stop_disk(void);

void disk_set_up(void);

void disk_tear_down(void);

/* ---- Effects and answers. */

void submit(struct lq_effect effect);

/* Waits until the disk has an answer; Check's timeout ends a wait for nothing. */
void await(void);

void expect_result(enum lq_disk_result_kind kind);

/* The answer is the end: what is said, and that nothing follows. */
void assert_failed(const char *expected);

void expect_failure(const char *expected);

void allocate(void);

/* ---- The journal. */

void submit_segment(void);

void next_segment(void);

void submit_write(void);

/* Finishes the batch, in a new segment if need be, and writes it. */
void flush(void);

void put_term(uint64_t term);

/* Batch number `term` of a journal that holds nothing but terms. */
void write_term(uint64_t term);

/* ---- Snapshots. */

struct lq_effect snapshot_effect(enum lq_effect_kind kind, uint64_t index, bool is_incoming);

void write_snapshot_at(uint64_t index, bool is_incoming, uint64_t offset, const char *text);

void assert_file_equals(const char *name, const char *text);

#endif
