/* The in-memory Raft log: the entries after a base position, each with its term, type, checksum and
 * payload. Indexes run from base + 1 to the last index without gaps. The journal (the write-ahead
 * log) is the on-disk counterpart. */
#ifndef LQ_RAFTLOG_H
#define LQ_RAFTLOG_H

#include <stddef.h>
#include <stdint.h>

struct lq_raftlog_entry {
    uint64_t term;
    uint64_t check; /* checksum (lq_journal_entry_check), as computed by the leader */
    uint8_t *bytes; /* owned by the log */
    uint64_t end;   /* running total of payload bytes, including this entry */
    uint32_t len;
    uint8_t type; /* enum lq_entry_type */
};

/* A log position: an entry's index and term. {0, 0} is the position before the first entry. */
struct lq_raftlog_point {
    uint64_t index, term;
};

/* In these invariants, a log includes the entries that its snapshot has replaced.
 * docs/internals/audit.md explains the citations and the exceptions.
 *
 * Invariant (Leader Append-Only, Raft 3.5): a leader never overwrites or removes an entry of its
 * log. Check: check_append_only.
 *
 * Invariant (Log Matching, Raft 3.5): two logs that have an entry with the same index and term are
 * equal up to that entry. Check: check_log_matching.
 *
 * Invariant (Leader Completeness, Raft 3.6): a leader's log has every entry that was committed in
 * an earlier term, because voters refuse a candidate whose log is behind theirs (Raft 3.6.1).
 * Check: check_leader_completeness. */
struct lq_raftlog {
    struct lq_raftlog_point base;     /* the position before the first entry */
    struct lq_raftlog_entry *entries; /* ring buffer */
    size_t cap, first, count;
    uint64_t bytes; /* total payload size of the entries */
    uint64_t base_end;
};

/* Initializes an empty log that starts after `base`. Free it with lq_raftlog_done. */
void lq_raftlog_init(struct lq_raftlog *log, struct lq_raftlog_point base);
void lq_raftlog_done(struct lq_raftlog *log);

/* Returns the position of the last entry, or the base if the log is empty. */
struct lq_raftlog_point lq_raftlog_last(const struct lq_raftlog *log);

/* Returns the term at `index`, which may be the base. Returns 0 if the index is not in the log. */
uint64_t lq_raftlog_term_of(const struct lq_raftlog *log, uint64_t index);

/* Returns the entry at `index`, or NULL if there is none. The pointer is valid until the log
 * changes. */
const struct lq_raftlog_entry *lq_raftlog_at(const struct lq_raftlog *log, uint64_t index);

/* Returns the running total of payload bytes up to and including entry `index`. Subtracting two
 * such totals gives the size of the entries in between. If `index` is before the first entry,
 * returns the total as it was just before the first entry. */
uint64_t lq_raftlog_end(const struct lq_raftlog *log, uint64_t index);

/* Appends an entry and copies its payload. `term` must be at least the term of the last entry. */
void lq_raftlog_append(struct lq_raftlog *log, uint64_t term, uint8_t type, uint64_t check,
                       const uint8_t *bytes, size_t len);

/* Removes the entries from `index` to the end. `index` must be above the base. */
void lq_raftlog_truncate(struct lq_raftlog *log, uint64_t index);

/* Removes the entries up to and including `index`, which becomes the base. Does nothing if `index`
 * is at or below the base. It must not exceed the last index. */
void lq_raftlog_compact(struct lq_raftlog *log, uint64_t index);

/* Removes all entries and sets a new base. */
void lq_raftlog_restart(struct lq_raftlog *log, struct lq_raftlog_point base);

#endif
