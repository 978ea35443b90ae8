/* The journal is a node's write-ahead log: its persistent Raft state, stored in segment files. This
 * module does no I/O. It produces the bytes to write and validates the bytes that were read; the
 * caller provides files, threads, clocks and random numbers. docs/internals/decisions/0010-journal-format.md
 * describes the format and the crash states that it distinguishes.
 *
 * At startup the caller scans all segments, oldest first. The scan replays their records and ends
 * with a verdict. After CLEAN or TORN the caller continues the journal (lq_journal_resume), after
 * BLANK it creates a new one (lq_journal_init), and after CORRUPT it refuses to start.
 *
 * New records are added to the pending batch. Whenever no write is in flight, the pending batch is
 * finished, written and synced as a unit, while the next batch collects records. If a batch does
 * not fit in the current segment, a new segment is started first. Old segments can be deleted once
 * a snapshot's MARK record is durable. */
#ifndef LQ_JOURNAL_H
#define LQ_JOURNAL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The unit that a disk writes atomically. Everything in a segment file is aligned to it. */
#define LQ_SECTOR 512

/* Bounds on the size of a segment file; the size must be a multiple of LQ_SECTOR. The minimum is
 * meant for tests. The maximum limits memory use at startup, when each segment is read as a whole.
 */
#define LQ_JOURNAL_SEGMENT_MIN (8 * LQ_SECTOR)
#define LQ_JOURNAL_SEGMENT_MAX (UINT64_C(1) << 30)

/* ---- Records. */

enum lq_journal_kind {
    LQ_JOURNAL_ENTRY = 1, /* a log entry; replaces any entries from its index onward */
    LQ_JOURNAL_TERM = 2,  /* the current term and the vote cast in it */
    LQ_JOURNAL_BOOT = 3,  /* the boot number, which increases with every start of the node */
    /* This node has written a durable snapshot of its own log, up to the entry (`index`, `term`).
     * The log is not discarded. */
    LQ_JOURNAL_MARK = 4,
    /* A durable snapshot was installed. The log is discarded and restarts after the snapshot.
     */
    LQ_JOURNAL_RESTART = 5,
};

/* A journal record. Fields that its kind does not use are 0. */
struct lq_journal_record {
    uint8_t kind;         /* enum lq_journal_kind */
    uint8_t type;         /* ENTRY: the Raft entry type, which the journal does not interpret */
    uint32_t len;         /* ENTRY: length of `bytes`; may be 0 */
    uint64_t index;       /* ENTRY, MARK, RESTART: a log index */
    uint64_t term;        /* ENTRY, TERM, MARK, RESTART: a Raft term */
    uint64_t vote;        /* TERM: id of the node voted for, or 0 */
    uint64_t boot;        /* BOOT: the boot number */
    uint64_t check;       /* ENTRY: the leader's checksum (lq_journal_entry_check) */
    const uint8_t *bytes; /* ENTRY: the payload; not owned */
};

/* Returns the end-to-end checksum of a log entry. The leader computes it once, and every node that
 * receives or reads the entry verifies it. */
uint64_t lq_journal_entry_check(uint64_t index, uint64_t term, uint8_t type, const uint8_t *bytes,
                                size_t len);

/* Returns the largest entry payload that fits in a segment of `segment_bytes`. A larger entry gets
 * an oversized segment of its own. */
size_t lq_journal_entry_max(uint64_t segment_bytes);

/* ---- The state that results from replaying the records. The writer and the scan compute it in the
 * same way. */

struct lq_journal_point {
    uint64_t index, term; /* both 0 if there is no such entry */
};

/* The Raft state at the end of the journal. Each segment header stores a copy, so that older
 * segments can be deleted. */
struct lq_journal_tail {
    uint64_t term, vote, boot;
    struct lq_journal_point mark; /* last entry covered by the newest snapshot */
    struct lq_journal_point last; /* last entry of the log */
};

struct lq_journal_state {
    struct lq_journal_tail tail;
    /* the log spans first_index .. tail.last.index; this range may be empty */
    uint64_t first_index;
    /* Run-length encoding of the entries' terms: the first index and the term of each run. It
     * covers at least the entries from the newest snapshot to the end of the log. */
    struct lq_journal_point *runs;
    size_t n_runs, runs_cap;
};

/* Returns true if the log is known to contain the entry (`index`, `term`). Entries before the last
 * snapshot that the journal has recorded do not count.
 *
 * At startup, the snapshot file may be newer than the recorded snapshot. In that case, pass the
 * last entry that the file covers. If the result is true, write a MARK record. If it is false, the
 * log is obsolete, so write a RESTART record. */
bool lq_journal_state_has(const struct lq_journal_state *state, uint64_t index, uint64_t term);

/* ---- Kinds of corruption. */

enum lq_journal_fault {
    LQ_JOURNAL_OK = 0,
    /* Missing segments. */
    LQ_JOURNAL_SEGMENT_MISSING = 1, /* there is a gap in the segment numbers */
    LQ_JOURNAL_NEWEST_MISSING = 2,  /* the last segment says that a newer one exists */
    LQ_JOURNAL_OLDEST_MISSING = 3,  /* there is a gap between the snapshot and the log */
    /* Errors in a segment's size, header or seal. The seal is a trailer that is written to a
     * segment once the next segment exists. */
    LQ_JOURNAL_SIZE = 4,
    LQ_JOURNAL_HEADER = 5,
    LQ_JOURNAL_VERSION = 6,
    LQ_JOURNAL_OTHER_CLUSTER = 7,
    LQ_JOURNAL_OTHER_NODE = 8,
    LQ_JOURNAL_OTHER_SEGMENT = 9,
    LQ_JOURNAL_CHAIN = 10,
    LQ_JOURNAL_SEAL = 11,
    LQ_JOURNAL_SEAL_MISSING = 12,
    /* Errors in a batch. */
    LQ_JOURNAL_BATCH_HEAD = 13,
    LQ_JOURNAL_BATCH_SEQ = 14,
    LQ_JOURNAL_BATCH_LENGTH = 15,
    LQ_JOURNAL_BATCH_CHECKSUM = 16,
    LQ_JOURNAL_STAMP = 17,
    LQ_JOURNAL_STRAY = 18, /* data beyond the last batch */
    LQ_JOURNAL_BATCH_LOST = 19,
    /* Errors in a record. */
    LQ_JOURNAL_BAD_RECORD = 20,
    LQ_JOURNAL_BAD_ENTRY_CHECKSUM = 21,
    LQ_JOURNAL_ENTRY_GAP = 22,
    LQ_JOURNAL_ENTRY_COVERED = 23,
    LQ_JOURNAL_ENTRY_TERM = 24,
    LQ_JOURNAL_TERM_BACK = 25,
    LQ_JOURNAL_VOTE_CHANGED = 26,
    LQ_JOURNAL_BOOT_BACK = 27,
    LQ_JOURNAL_MARK_BACK = 28,
    LQ_JOURNAL_MARK_NOT_IN_LOG = 29,
};

/* Returns the operator-facing message for `fault`. The caller adds the file name and offset. */
const char *lq_journal_fault_text(enum lq_journal_fault fault);

/* ---- Segments. */

/* The segment header, which occupies the first sector of the file. */
struct lq_journal_header {
    uint64_t segment_bytes; /* size of the file */
    uint64_t cluster, node;
    uint64_t number; /* segments are numbered consecutively from 1 */
    uint64_t salt;   /* random and never 0; seeds every checksum and sector tag in the segment */
    /* The next three fields describe the end of the previous segment, and are 0 in segment 1. */
    uint64_t prev_salt;
    uint64_t prev_end; /* file offset at which the previous segment's last batch ends */
    uint64_t prev_seq; /* sequence number of the last batch before this segment */
    struct lq_journal_tail tail;
};

/* The last log index at the end of each segment except the newest. */
struct lq_journal_ends {
    uint64_t oldest; /* number of the oldest existing segment */
    uint64_t *last_indexes;
    size_t n, cap;
};

/* ---- Reading. */

/* The scan calls this for each record, in the order written, after verifying the record's whole
 * batch. The record's bytes are valid only during the call. `state` already reflects the record.
 *
 * After each call, the log consists of exactly the entries state->first_index ..
 * state->tail.last.index. The callback must drop any entries that it has stored outside this range:
 * an ENTRY record with a lower index has replaced them, or a RESTART record has discarded them. If
 * the scan ends with CORRUPT, all records must be discarded. */
typedef void lq_journal_on_record(void *context, const struct lq_journal_record *record,
                                  const struct lq_journal_state *state);

enum lq_journal_verdict {
    LQ_JOURNAL_BLANK,  /* there are no segments */
    LQ_JOURNAL_CLEAN,  /* every byte is valid */
    LQ_JOURNAL_TORN,   /* valid except for an incomplete last batch */
    LQ_JOURNAL_CORRUPT /* the node must not start; struct lq_journal_finding has the details */
};

/* The location of a problem. For CORRUPT: the fault, the segment number and the file offset. For
 * TORN: LQ_JOURNAL_OK, the segment number, and the offset and sequence number of the torn batch. */
struct lq_journal_finding {
    enum lq_journal_fault fault;
    uint64_t number, offset, seq;
};

struct lq_journal_scan {
    lq_journal_on_record *on_record; /* may be NULL */
    void *context;
    uint64_t cluster, node;
    struct lq_journal_state state;
    struct lq_journal_ends ends;
    struct lq_journal_header header; /* header of the newest segment so far; number 0 if none */
    uint64_t end;                    /* file offset at which the last valid batch ends */
    uint64_t seq;                    /* sequence number of the last valid batch */
    /* salt of the next segment, read from this segment's trailer; 0 if there is no trailer */
    uint64_t successor_salt;
    bool is_torn;        /* a partially written batch follows `end` */
    bool follows_sealed; /* the previous segment has its seal (trailer) or was deleted */
    struct lq_journal_finding finding; /* set when a torn batch or corruption is found */
    uint8_t *body; /* scratch copy of one batch, with the last 4 bytes of each sector removed */
    size_t body_cap;
};

/* Initializes a scan. Every segment must have the ids `cluster` and `node`; pass 0 to adopt the id
 * in the first segment. Free the scan with lq_journal_scan_done. */
void lq_journal_scan_init(struct lq_journal_scan *scan, uint64_t cluster, uint64_t node,
                          lq_journal_on_record *on_record, void *context);
void lq_journal_scan_done(struct lq_journal_scan *scan);

/* Scans the segment `number`, whose whole file is in `bytes`. Pass every segment in the directory,
 * in ascending order. The input is untrusted, and time and memory are linear in `len`. Returns
 * false if the journal is corrupt, after which no more segments are accepted. */
bool lq_journal_scan_segment(struct lq_journal_scan *scan, uint64_t number, const uint8_t *bytes,
                             size_t len);

/* Returns the verdict after the last segment. Fills `ret_finding` if the verdict is TORN or
 * CORRUPT. */
enum lq_journal_verdict lq_journal_scan_end(struct lq_journal_scan *scan,
                                            struct lq_journal_finding *ret_finding);

/* ---- Writing. */

/* A pending or in-flight batch, in its on-disk layout. */
struct lq_journal_batch {
    uint8_t *sectors;
    size_t cap; /* capacity of `sectors` in bytes */
    /* size of the batch header and records, without the 4 bytes that end each sector */
    size_t used;
};

struct lq_journal {
    struct lq_journal_state state; /* the state after every record added so far */
    /* the state after the last finished batch, so without the pending batch */
    struct lq_journal_tail placed;
    uint64_t durable_mark; /* snapshot index in the newest durable MARK record */
    struct lq_journal_ends ends;
    uint64_t cluster, node;
    uint64_t segment_bytes; /* size of new segments */
    struct {
        uint64_t number; /* segment number; 0 before the first segment */
        uint64_t salt, bytes;
        uint64_t end; /* file offset of the next batch */
        uint64_t seq; /* sequence number of the last finished batch */
        bool is_closed;
    } segment;
    bool is_in_flight;
    struct lq_journal_batch pending, in_flight;
    uint8_t header[LQ_SECTOR], seal[LQ_SECTOR];
};

/* A write to segment `number` that the caller must perform. `offset` and `len` are multiples of
 * LQ_SECTOR. */
struct lq_journal_write {
    uint64_t number, offset;
    const uint8_t *bytes; /* owned by the journal */
    size_t len;           /* 0 if there is nothing to write */
};

/* Initializes an empty journal with segments of `segment_bytes`. The caller must still start the
 * first segment. Free the journal with lq_journal_done. */
void lq_journal_init(struct lq_journal *journal, uint64_t cluster, uint64_t node,
                     uint64_t segment_bytes);

/* Continues writing a journal whose scan ended with CLEAN or TORN. Takes over the state in `scan`;
 * afterward, the only valid use of `scan` is lq_journal_scan_done. `segment_bytes` is the size of
 * new segments.
 *
 * Before this call, the caller must sync the scanned files, because a batch can be in the page
 * cache without being on disk. After this call, the caller must add a BOOT record to the first
 * batch. */
void lq_journal_resume(struct lq_journal *journal, struct lq_journal_scan *scan,
                       uint64_t segment_bytes);

void lq_journal_done(struct lq_journal *journal);

/* Copies a record into the pending batch. Returns false and changes nothing if the batch would
 * outgrow a segment; finish the batch and retry. An empty batch accepts any record, even an entry
 * larger than lq_journal_entry_max. The record must be consistent with the earlier records: indexes
 * have no gaps, terms never decrease, each term has one vote, and a TERM record precedes the
 * entries of its term. */
bool lq_journal_put(struct lq_journal *journal, const struct lq_journal_record *record);

/* Returns true if the pending batch has no records. */
bool lq_journal_is_empty(const struct lq_journal *journal);

/* Closes the pending batch and describes the disk write for it in `ret_write`. The batch must not
 * be empty, and no other batch may be in flight.
 *
 * On success, the caller must write and sync all of `ret_write`. Its bytes stay valid and unchanged
 * until the caller calls lq_journal_durable. Records that are added meanwhile go into the next
 * batch.
 *
 * Returns false if the segment is full or does not exist yet. The caller must then start a new
 * segment and retry. */
bool lq_journal_finish(struct lq_journal *journal, struct lq_journal_write *ret_write);

/* Reports that the in-flight batch is on disk. If the write fails instead, the node must stop and
 * never use the journal again. */
void lq_journal_durable(struct lq_journal *journal);

/* Returns the file size that the next segment needs. This is normally journal->segment_bytes. It is
 * more if the pending batch is a single entry that is too large for a normal segment. Once
 * lq_journal_finish has returned false, the size does not change until lq_journal_begin_segment is
 * called. */
uint64_t lq_journal_next_segment_bytes(const struct lq_journal *journal);

/* Starts the next segment. No batch may be in flight, and `salt` must be random and nonzero. The
 * caller must take these steps in order:
 * 1. Before this call, allocate a zero-filled file of lq_journal_next_segment_bytes under a
 *    temporary name. This is the only step that can fail for lack of disk space.
 * 2. Write `ret_header` to the file and sync it.
 * 3. Rename the file to the name of segment ret_header->number and sync the directory.
 * 4. Unless its `len` is 0, write `ret_seal` to segment ret_seal->number and sync it.
 * 5. Only then finish a batch.
 * The returned bytes are valid until the next call. If a step fails, the journal must not be used
 * again. */
void lq_journal_begin_segment(struct lq_journal *journal, uint64_t salt,
                              struct lq_journal_write *ret_header,
                              struct lq_journal_write *ret_seal);

/* Returns the number of the oldest segment if it can be deleted, and 0 otherwise. `first_index` is
 * the lowest index that the log must retain for the next start. Entries after the snapshot of the
 * newest durable MARK record are always retained.
 *
 * To delete the segment, remove its file, sync the directory and call lq_journal_deleted. Do all
 * three before calling this function again, or a crash could leave a gap in the segment numbers. */
uint64_t lq_journal_deletable(const struct lq_journal *journal, uint64_t first_index);
void lq_journal_deleted(struct lq_journal *journal);

#endif
