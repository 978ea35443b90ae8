/* Internal interface of the fault injection layer (liblqfaults.so).
 *
 * The layer is loaded into a server with LD_PRELOAD and intercepts file operations in one watched
 * directory. It keeps an undo log of every change that is not yet durable. The log is a
 * memory-mapped file, so it survives if the process is killed at any point. powerloss.py then uses
 * the log to put the directory into a state that a power loss could have caused.
 *
 *   faults_watched_dir.c            maps paths and descriptors to files in the watched directory
 *   faults_undo_log.c         appends, retires and compacts undo records
 *   faults_injection_rules.c          injects errors and stalls, and disables syncs, as a test requests
 *   faults_file_writes.c      writes, size changes and syncs
 *   faults_dir_entries.c      creating, renaming and removing files
 *   faults_hooks.c            the libc functions that are replaced
 *   faults_uring.c            writes submitted through liburing
 *   faults_untracked_calls.c  calls that could change a file undetected, which abort the process
 *
 * Invariants:
 * - A record is logged before its change is applied, so a kill between the two leaves a record
 *   whose undo has no effect.
 * - A record is retired after the sync that covers it succeeds, and before that sync returns.
 * - Logging and applying a change happen under one lock. Syncs and stalls do not hold the lock.
 * - An operation that the layer cannot track prints a message and calls abort().
 * - The layer tracks files rather than descriptors, so dup() and similar calls cannot bypass it. */
#ifndef LQ_FAULTS_H
#define LQ_FAULTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <sys/uio.h>

#define LQ_FAULTS_SECTOR     512u
#define LQ_FAULTS_PATH       256 /* maximum size of a path relative to the watched directory */
#define LQ_FAULTS_PER_RECORD 64u /* sectors per undo record, one for each bit of a 64-bit mask */

/* ---- Paths and files (faults_watched_dir.c). */

/* A file or name in the watched directory. The directory itself is ".". */
struct lq_faults_file {
    uint64_t ino;              /* 0 if not looked up, or if the file does not exist */
    int reader;                /* the layer's own read-only descriptor, or -1 */
    char path[LQ_FAULTS_PATH]; /* relative to the watched directory */
};

/* Makes a system call, bypassing all hooks. On failure, returns -1 and sets errno. */
long lq_faults_raw(long number, ...);

/* Calls fstat without going through libc. This function is called from signal handlers, and another
 * library (libfaketime) may replace libc's fstat with a version that allocates memory. */
int lq_faults_fstat(int fd, struct stat *ret_st);

/* Prints a printf-style message and aborts the process. */
void lq_faults_abort(const char *format, ...) __attribute__((noreturn, format(printf, 1, 2)));

/* Returns false if LQ_FAULTS_DIR is not set, in which case the layer does nothing. */
bool lq_faults_active(void);

/* Returns a descriptor of the state directory (LQ_FAULTS_STATE), for openat(). */
int lq_faults_state_fd(void);
/* Returns a descriptor of the watched directory. It is opened on first use, because the directory
 * may not exist at startup. */
int lq_faults_dir_fd(void);

/* Returns true if `fd` refers to a file or directory in the watched directory, and then sets `ino`
 * and `path` in `ret_file`. */
bool lq_faults_is_inside(int fd, struct lq_faults_file *ret_file);

/* Like lq_faults_is_inside(), but for a path relative to `at`, as in openat(). If `follow` is
 * false, a final symbolic link is not resolved. The file does not have to exist. */
bool lq_faults_resolve(int at, const char *path, bool follow, struct lq_faults_file *ret_file);

/* Starts tracking the file that `fd` refers to, and opens a read-only descriptor for it in
 * file->reader. That descriptor stays open until the file is deleted, which also prevents reuse of
 * the inode number. The caller must hold the lock. */
void lq_faults_track(int fd, struct lq_faults_file *file);
/* Stops tracking a permanently deleted file and closes the layer's descriptor for it. */
void lq_faults_untrack(uint64_t ino);

/* ---- The undo log (faults_undo_log.c). These functions require the lock, except for
 * lq_faults_lock() itself. */

enum lq_faults_kind {
    LQ_FAULTS_DATA = 1,   /* sectors starting at `at`; their old contents follow the record */
    LQ_FAULTS_SIZE = 2,   /* a size change; the record's `at` field is the old size */
    LQ_FAULTS_CREATE = 3, /* the new file's path follows the record */
    LQ_FAULTS_UNLINK = 4, /* the path follows the record; `backup` preserves the removed file */
    /* The old and new paths follow the record. `backup` preserves the replaced file, or is 0. */
    LQ_FAULTS_RENAME = 5,
    LQ_FAULTS_MKDIR = 6, /* the new directory's path follows the record */
    LQ_FAULTS_LINK = 7,  /* the new hard link's path follows the record */
};

/* An undo record as stored in the log file, in native byte order. powerloss.py reads it. */
struct lq_faults_record {
    uint32_t bytes; /* total size including the payload, a multiple of 8 */
    uint32_t kind;
    uint64_t seq; /* strictly increasing, never reused */
    uint64_t ino;
    /* Bit mask of the parts of the change that are not yet durable. A DATA record has one bit per
     * sector. A record of a directory change has one bit per path: mask 1 is the directory of the
     * first path, and mask 2 is that of the second. Once `live` is 0, there is nothing left to
     * undo, and the record counts as retired. */
    uint64_t live;
    /* The subset of `live` for which a sync has failed. These parts of the change reach the disk
     * only if they are written again. */
    uint64_t lost;
    uint64_t at;
    /* In a DATA record, a bit mask of the sectors that contained only zeros before the write. The
     * record does not store the old contents of those sectors. */
    uint64_t zero;
    /* number of the hard link in the state directory that preserves a removed file */
    uint64_t backup;
};

void lq_faults_lock(void);
void lq_faults_unlock(void);

/* Returns a new zeroed undo record with `extra` bytes of payload. The record takes effect only
 * after lq_faults_publish(). */
struct lq_faults_record *lq_faults_append(enum lq_faults_kind kind, uint64_t ino, size_t extra);
void lq_faults_publish(struct lq_faults_record *record);

/* Returns the sequence number that the next record will get. */
uint64_t lq_faults_next_seq(void);

/* Selects the undo records that a sync makes durable. A selected record has a sequence number below
 * `scope->mark`, and belongs to the given file or to the entries of the given directory. */
struct lq_faults_scope {
    uint64_t mark;
    uint64_t ino;    /* 0 matches no file */
    uint64_t first;  /* first sector, for DATA records */
    uint64_t end;    /* UINT64_MAX means the end of the file */
    const char *dir; /* NULL matches no directory entries */
    bool everything; /* all files and names (sync, syncfs) */
};

enum lq_faults_outcome {
    LQ_FAULTS_DURABLE, /* the sync succeeded, so the change can no longer be undone */
    LQ_FAULTS_LOST,    /* the sync failed and dropped the data; a later sync does not restore it */
    /* the range was written again after a failed sync, so the next sync can make it durable */
    LQ_FAULTS_DIRTY,
};
void lq_faults_set_outcome(const struct lq_faults_scope *scope, enum lq_faults_outcome outcome);

/* Discards the data and size undo records of a deleted file, because its inode number may be
 * reused. */
void lq_faults_drop_file(uint64_t ino);

/* ---- Fault rules set by a test (faults_injection_rules.c). */

enum lq_faults_op {
    LQ_FAULTS_ON_WRITE = 1,
    LQ_FAULTS_ON_SYNC = 2,
    LQ_FAULTS_ON_ALLOCATE = 4, /* fallocate, and ftruncate when it extends the file */
    LQ_FAULTS_ON_CREATE = 8,   /* open that creates a file, mkdir, link */
    LQ_FAULTS_ON_RENAME = 16,
    LQ_FAULTS_ON_UNLINK = 32,
    LQ_FAULTS_ON_OPEN = 64, /* open of an existing file */
};

/* Applies the matching rules: stalls if requested, and returns the errno to inject, or 0. `grows`
 * is true if the operation needs new disk space. ENOSPC is injected only in that case. */
int lq_faults_inject(enum lq_faults_op op, const char *path, bool grows);
/* Returns true if syncs are disabled, to simulate a program that never syncs. */
bool lq_faults_skips_sync(void);

/* ---- File operations. Return values and errno are those of the libc equivalents. */

/* The arguments of one write. An `offset` of -1 means the current file position. */
struct lq_faults_write_args {
    int fd;
    const struct iovec *parts;
    int count;
    off_t offset;
    int flags; /* RWF_* */
};
/* Performs a tracked write. `file` describes args->fd, which must be in the watched directory. */
ssize_t lq_faults_write(const struct lq_faults_write_args *args, struct lq_faults_file *file);
int lq_faults_truncate(int fd, off_t length);
int lq_faults_allocate(int fd, int mode, off_t offset, off_t length);
int lq_faults_sync(int fd, bool only_data);
void lq_faults_sync_all(void);
/* Logs the data and size that truncating the file to `length` would destroy. The caller must hold
 * the lock. */
void lq_faults_record_truncate(const struct lq_faults_file *file, off_t length);

int lq_faults_open(int at, const char *path, int flags, mode_t mode);
/* Deletes the backup link of a file whose removal can no longer be undone. The caller must hold the
 * lock. */
void lq_faults_drop_backup(uint64_t backup);
int lq_faults_unlink(int at, const char *path, int flags);
int lq_faults_mkdir(int at, const char *path, mode_t mode);
/* The source, destination and flags of renameat2() or linkat(). */
struct lq_faults_move {
    int from_at;
    const char *from;
    int to_at;
    const char *to;
    unsigned flags;
};
int lq_faults_rename(const struct lq_faults_move *move);
int lq_faults_link(const struct lq_faults_move *move);

#endif
