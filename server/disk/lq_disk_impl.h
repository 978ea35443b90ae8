/* Internal declarations for disk I/O, private to lq_disk*.c.
 *
 * The replica describes each I/O request in a struct lq_effect. lq_disk_submit turns the request
 * into an operation and appends it to a worker thread's queue. The worker executes the operation,
 * records the result and appends the operation to the finished list. lq_disk_take returns the
 * result to the event loop. The next call to lq_disk_take recycles the operation.
 *
 * Operations are thus allocated and freed by the event loop's thread, and only one thread owns an
 * operation at a time. */
#ifndef LQ_DISK_IMPL_H
#define LQ_DISK_IMPL_H

#include "lq_disk.h"
#include "lq_list.h"

#include <pthread.h>
#include <stdatomic.h>

/* Large files are written to the disk in chunks of this size, so that they do not delay the next
 * journal write for long. */
#define LQ_DISK_CHUNK ((size_t)256 << 10)

/* Alignment of the buffers, offsets and lengths of direct writes. */
#define LQ_DISK_BLOCK ((size_t)4096)

/* Names of the spare file (the preallocated next segment) while it is being filled, and once it is
 * complete. */
#define LQ_DISK_SPARE_FILLING "spare-making.tmp"
#define LQ_DISK_SPARE_READY   "spare-ready.tmp"

/* How often in a row a deleted spare file is created again. If it keeps vanishing, the node stops
 * with an error instead of hanging. */
#define LQ_DISK_RECREATIONS 8

/* After startup, a node waits for this many journal writes before it preallocates the next segment.
 */
#define LQ_DISK_WARMUP_WRITES 256

struct lq_disk_op {
    struct lq_list in_queue; /* in a worker's queue, the finished list or the free list */
    /* what to do; snapshot data is in `bytes` below, not in `effect.bytes` */
    struct lq_effect effect;
    uint8_t *bytes; /* owned: the data to write, or the buffer to read into */
    size_t capacity;
    /* The remaining fields hold the outcome of the operation. */
    /* if false, the operation goes back to the free list without reporting a result */
    bool has_result;
    struct lq_disk_result result;
    uint64_t took_us;
};

struct lq_disk_worker {
    struct lq_disk *disk;
    const char *name;
    void (*execute)(struct lq_disk *disk, struct lq_disk_op *op);
    /* Does one step of background work; NULL if the worker has none. Returns the pause before the
     * next step in microseconds, or UINT64_MAX if no work is left. */
    uint64_t (*idle)(struct lq_disk *disk);
    /* incremented before and after each operation or `idle` call, so it is odd while the worker is
     * busy */
    _Atomic uint64_t heartbeat;
    /* the value of `heartbeat` that lq_disk_stalled last saw; used only by the loop's thread */
    uint64_t seen_heartbeat;
    atomic_bool is_full; /* waiting for disk space in lq_disk_worker_retry */
    bool is_started;
    pthread_t thread;
    pthread_mutex_t mutex; /* guards the fields below */
    pthread_cond_t wake;
    struct lq_list queue;
    bool is_poked; /* the worker should call its `idle` function again */
};

/* The segment that is being written. Owned by the journal worker, or by the io_uring path while
 * that worker is idle. */
struct lq_disk_journal {
    int fd;                   /* -1 if no segment is open yet */
    uint64_t number, bytes;   /* number and size of the open segment */
    uint64_t n_writes;        /* number of journal writes since an existing segment was reopened */
    bool is_spare_due;        /* preallocation of the next segment has not been requested yet */
    bool needs_separate_sync; /* writing and syncing in one call is impossible or not trusted */
};

/* The spare file: a preallocated file that becomes the next journal segment. Owned by the files
 * worker. */
struct lq_disk_spare {
    int fd;             /* open while the file is being filled; otherwise -1 */
    uint64_t len, done; /* target size and bytes written so far */
    uint64_t sync_from; /* chunks before this offset get no sync of their own */
    bool is_direct;     /* `fd` has O_DIRECT */
    bool is_ready;
};

/* A partially written snapshot, either this node's own or an incoming one. Owned by the snapshots
 * worker. */
struct lq_disk_part {
    uint64_t len;   /* the end of the latest write */
    uint8_t *piece; /* during SNAPSHOT_LOAD: the operation's buffer */
    int fd;         /* -1 if no file is open */
    struct lq_snapshot_name name;
    /* the snapshot has failed, so further writes are ignored until it restarts at offset 0 */
    bool is_abandoned;
    uint64_t n_unsynced; /* bytes written since the last sync */
};

struct lq_disk {
    const struct lq_datadir *dir;
    uv_async_t async;
    struct lq_disk_worker journal_worker, files_worker, snapshots_worker;
    struct lq_disk_journal journal;
    struct lq_disk_uring *ring; /* NULL without io_uring */
    struct lq_disk_spare spare;
    struct lq_disk_part parts[2]; /* indexed by is_incoming */
    struct {
        int fd; /* the snapshot file that was read most recently, or -1 */
        struct lq_snapshot_name name;
    } reading;
    uint8_t *zeros;                      /* LQ_DISK_CHUNK zero bytes, aligned for direct writes */
    _Atomic uint64_t wanted_spare_bytes; /* size of the spare file to preallocate, or 0 */
    _Atomic uint64_t ready_spare_bytes;  /* size of the latest LQ_DISK_SPARE_READY */
    atomic_bool is_journal_direct;       /* journal writes bypass the page cache */
    atomic_bool is_stopping, has_failed;

    pthread_mutex_t mutex; /* guards the next three fields */
    struct lq_list finished;
    struct lq_disk_op failure; /* the final result, once has_failed is set */
    char text[LQ_DATADIR_TEXT];

    /* Used only by the loop's thread. */
    struct lq_list free;
    struct lq_disk_op *taken; /* the operation whose result lq_disk_take last returned */
    size_t n_journal_ops;     /* journal operations whose result has not been fetched yet */
    bool is_failure_reported; /* LQ_DISK_FAILED has been returned */
    struct lq_disk_counters counters;
    uint64_t incoming_backlog; /* bytes of the incoming snapshot that wait to be written */
};

/* ---- lq_disk_worker.c: threads and queues. */

/* Starts the worker's thread. Returns 0 or an errno. The caller must later call
 * lq_disk_worker_join, even if the start failed. */
int lq_disk_worker_start(struct lq_disk_worker *worker);
void lq_disk_worker_add(struct lq_disk_worker *worker, struct lq_disk_op *op);

/* Wakes the worker to check for background work. */
void lq_disk_worker_poke(struct lq_disk_worker *worker);

/* Decides whether the worker should repeat a call that returned `error`. Returns false on success
 * (0) and on any error other than a full disk. If the disk is full, notifies the event loop and
 * sleeps. It then returns true, unless the workers are being stopped or one has failed.
 *
 * Use this only for calls that redo all of their work. Never use it to repeat just a sync
 * (docs/internals/decisions/0016). */
bool lq_disk_worker_retry(struct lq_disk_worker *worker, int error);

/* Removes a file. A copy-on-write file system needs free space even for a removal, so this function
 * waits for space if necessary. Returns 0 or an errno. */
int lq_disk_worker_remove(struct lq_disk_worker *worker, const char *name);

/* Waits for the worker's thread to exit. disk->is_stopping must already be set. */
void lq_disk_worker_join(struct lq_disk_worker *worker);

/* ---- lq_disk.c: reporting results to the event loop. */

/* Appends an operation to the finished list and wakes the loop. */
void lq_disk_finish(struct lq_disk *disk, struct lq_disk_op *op);

/* Like lq_disk_finish, without the wakeup, for callers on the loop's thread. */
void lq_disk_finish_on_loop(struct lq_disk *disk, struct lq_disk_op *op);

/* Records the result of an operation. */
void lq_disk_set_result(struct lq_disk_op *op, enum lq_disk_result_kind kind);

/* Returns whether `error`, from an operation on a temporary file, means that another program has
 * deleted that file but has not emptied the directory. Nothing depends on such a file yet. */
bool lq_disk_can_recreate(const struct lq_disk *disk, int error);

/* Reports a fatal error: the action `what` failed on the file `name`. The first call queues
 * LQ_DISK_FAILED as the final result, and later calls do nothing. */
void lq_disk_fail(struct lq_disk *disk, const char *name, const char *what, int error);

/* ---- lq_disk_journal.c, lq_disk_prealloc.c, lq_disk_snapshots.c: the three workers. */

void lq_disk_journal_execute(struct lq_disk *disk, struct lq_disk_op *op);
void lq_disk_files_execute(struct lq_disk *disk, struct lq_disk_op *op);
void lq_disk_snapshots_execute(struct lq_disk *disk, struct lq_disk_op *op);

/* Completes a WRITE that started at `start_us` and is now durable. */
void lq_disk_journal_written(struct lq_disk *disk, struct lq_disk_op *op, uint64_t start_us);

/* Preallocates one more part of the spare file (the next journal segment), if one was requested. */
uint64_t lq_disk_spare_idle(struct lq_disk *disk);

/* ---- lq_disk_uring.c. Without io_uring, all functions but lq_disk_uring_write are no-ops. */

/* Prepares the next io_uring write, after the journal worker has written the open segment up to
 * `end`. */
void lq_disk_uring_prepare(struct lq_disk *disk, uint64_t end);

/* Starts a journal WRITE through io_uring. The journal worker must be idle. Returns false if the
 * worker must do this write instead. */
bool lq_disk_uring_write(struct lq_disk *disk, struct lq_disk_op *op);

/* These functions finish the write in flight. lq_disk_uring_poll does so only if the write has
 * completed, while lq_disk_uring_wait blocks until it has. */
void lq_disk_uring_poll(struct lq_disk *disk);
void lq_disk_uring_wait(struct lq_disk *disk);

/* Closes the io_uring. Call this after lq_disk_uring_wait and after joining the journal worker. */
void lq_disk_uring_close(struct lq_disk *disk);

#endif
