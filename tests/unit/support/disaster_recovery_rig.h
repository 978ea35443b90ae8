/* Fixture for the disaster recovery tests: a handcrafted disk of a node from an old cluster, a
 * backup of that cluster, and helpers to recover from both. */
#ifndef DISASTER_RECOVERY_RIG_H
#define DISASTER_RECOVERY_RIG_H

#include "journal_rig.h"
#include "lq_apply_entry.h"
#include "lq_disaster_recovery.h"
#include "lq_engine.h"
#include "lq_entry.h"
#include "lq_snapshot.h"

#define NEW_CLUSTER   UINT64_C(0xC2)
#define SEGMENT_BYTES 65536
#define BOOT          UINT64_C(5) /* the boot counter on the old disk */
#define LAST_INDEX    6
#define LAST_TERM     2
#define SEEN_TERM     4 /* the old node voted in this term, but has no entry from it */

extern const uint8_t secret[16];
extern const struct lq_table_limits table_limits;
extern const struct lq_origin_id one;
extern const struct lq_origin_id three;

/* ---- The old cluster. A client of node 1 holds "a" (token 1, from 5,000 to 15,001 ms) and a
 * client of node 3 holds "b" (token 2, until 23,001 ms). Each waits for the other's lock. The log
 * ends at 5,000 ms. */

struct lq_command acquire(const char *key, uint8_t wait_s, uint8_t lease_s);

void begin_entry(struct lq_buffer *out, uint64_t time_ms);

void add_opening(struct lq_buffer *out, struct lq_origin_id origin);

/* Writes the payload of the entry at `index` to `out`, and returns its type. */
uint8_t make_entry(uint64_t index, struct lq_buffer *out);

uint64_t term_of(uint64_t index);

void put_bytes(struct rig *rig, uint64_t index, uint8_t type, const struct lq_buffer *bytes);

void old_disk_init(struct rig *rig);

struct lq_buffer file_of(struct lq_snapfile_head head, struct lq_table *table);

/* Returns the old cluster's table after the entry at index `last`. */
struct lq_table *table_at(uint64_t last);

struct lq_buffer snapshot_at(uint64_t index, uint64_t cluster);

/* ---- Helpers for running a recovery or a restore. */

struct lq_disaster_recovery_options usual_options(void);

/* Loads a disk's files as a starting node would, and asserts that the result is `verdict`.
 * `snapshot` may be NULL. */
struct lq_recovery *read_disk(uint64_t cluster, const struct files *files,
                              const struct lq_buffer *snapshot, enum lq_recovery_verdict verdict);

void recover(const struct files *files, const struct lq_buffer *snapshot,
             struct lq_disaster_recovery *ret);

void check_refused(bool is_done, struct lq_disaster_recovery *result, const char *why);

void check_not_recovered(const struct files *files, const struct lq_buffer *snapshot,
                         enum lq_recovery_verdict verdict,
                         const struct lq_disaster_recovery_options *options, const char *why);

/* ---- The per-test fixture. */

extern struct rig old;
extern struct lq_buffer backup;

void setup(void);

void teardown(void);

#endif
