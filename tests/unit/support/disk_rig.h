/* Fixture for the disk I/O tests: a data directory, an event loop, an lq_disk, and helpers that
 * write a journal through it as a replica does. */
#ifndef DISK_RIG_H
#define DISK_RIG_H

#include "datadir_rig.h"
#include "lq_disk.h"

#define SIZE (UINT64_C(64) << 10) /* segment size */

extern uv_loop_t loop;
extern struct lq_disk *disk;
extern struct lq_disk_result answer; /* the latest result */
extern struct lq_journal journal;
extern struct lq_journal_write last_write;

/* ---- Setup and teardown. */

void start_disk(void);

void stop_disk(void);

void disk_set_up(void);

void disk_tear_down(void);

/* ---- Submitting I/O requests (effects) and awaiting their results. */

void submit(struct lq_effect effect);

/* Waits for the disk's next result. If none comes, Check's timeout fails the test. */
void await(void);

void expect_result(enum lq_disk_result_kind kind);

/* Asserts that the latest result is a fatal error whose message contains `expected`, and that no
 * result follows it. Stops the disk. */
void assert_failed(const char *expected);

void expect_failure(const char *expected);

void allocate(void);

/* ---- The journal. */

void submit_segment(void);

void next_segment(void);

void submit_write(void);

/* Finishes the current batch and writes it, starting a new segment if needed. */
void flush(void);

void put_term(uint64_t term);

/* Writes a batch that contains only a record for `term`. */
void write_term(uint64_t term);

/* ---- Snapshots. */

struct lq_effect snapshot_effect(enum lq_effect_kind kind, uint64_t index, bool is_incoming);

void write_snapshot_at(uint64_t index, bool is_incoming, uint64_t offset, const char *text);

void assert_file_equals(const char *name, const char *text);

#endif
