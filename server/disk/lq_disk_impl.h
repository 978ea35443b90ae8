/* Inside of the running disk; lq_disk*.c share it, nobody else includes it.
 *
 * Life of an operation: submit makes it out of an effect and appends it to a lane's queue; the
 * lane's thread takes it out, carries it out, notes what came of it and appends it to the finished
 * ones; take hands its answer to the loop, and makes it free at the next call. So all memory is
 * taken and given back by the loop's thread, and an operation belongs to one thread at any time. */
#ifndef LQ_DISK_IMPL_H
#define LQ_DISK_IMPL_H

#include "lq_disk.h"
#include "lq_list.h"

#include <pthread.h>
#include <stdatomic.h>

/* Large files are written and made durable in pieces of this size, so that the journal's next write
 * does not wait long behind one. */
#define LQ_DISK_CHUNK ((size_t)256 << 10)

/* Names of a file that is to become a segment: while it is filled, and once it is complete. */
#define LQ_DISK_SPARE_FILLING "spare-making.tmp"
#define LQ_DISK_SPARE_READY   "spare-ready.tmp"

/* Batches that a node writes after its start before the next segment is made. */
#define LQ_DISK_WARMUP_WRITES 256

struct lq_disk_op {
    struct lq_list in_queue; /* a lane's, or of the finished or the free ones */
    struct lq_effect effect; /* its `bytes` are not used */
    uint8_t *bytes;          /* own: what is to be written, or room for what is read */
    size_t room;
    /* what came of it */
    bool has_result; /* else it is only to be freed */
    struct lq_disk_answer result;
    uint64_t took_us;
};

struct lq_disk_worker {
    struct lq_disk *disk;
    const char *name;
    void (*execute)(struct lq_disk *disk, struct lq_disk_op *op);
    /* Does a piece of what nobody waits for, NULL: there is no such thing. Returns how long to
     * leave the disk alone before the next one; UINT64_MAX: nothing is left. */
    uint64_t (*idle)(struct lq_disk *disk);
    _Atomic uint64_t heartbeat; /* counted before and after each piece of work: odd while at one */
    uint64_t seen_heartbeat;    /* by lq_disk_stalled, in the loop's thread */
    atomic_bool is_full;        /* waiting for disk space in lq_disk_worker_retry */
    bool is_started;
    pthread_t thread;
    pthread_mutex_t mutex; /* guards what follows */
    pthread_cond_t wake;
    struct lq_list queue;
    bool is_poked; /* idle is to look again */
};

/* Of the journal's thread, or of the ring while that has nothing to do: the segment that is written now. */
struct lq_disk_journal {
    int fd;                 /* -1: none yet */
    uint64_t number, bytes; /* of the open segment */
    uint64_t n_writes;      /* into it, since it was opened to go on with it */
    bool is_spare_due;      /* the next one is not being made yet */
    bool is_plain;          /* see lq_file_write_durable */
};

/* Of the files' thread: the file that becomes the next segment. */
struct lq_disk_spare {
    int fd;             /* of the one that is being filled, -1: none is */
    uint64_t len, done; /* of it, or of the complete one */
    bool is_ready;
};

/* Of the snapshots' thread: a file that is being written, the own one or the incoming one. */
struct lq_disk_part {
    int fd; /* -1: none */
    struct lq_snapshot_name name;
    bool is_out_of_space; /* the rest is ignored until it is begun anew */
    uint64_t n_unsynced;  /* bytes written since the last sync */
};

struct lq_disk {
    const struct lq_datadir *dir;
    uv_async_t async;
    struct lq_disk_worker journal_worker, files_worker, snapshots_worker;
    struct lq_disk_journal journal;
    struct lq_disk_uring *ring; /* NULL: it has none */
    struct lq_disk_spare spare;
    struct lq_disk_part parts[2]; /* by is_incoming */
    struct {
        int fd; /* of the finished file that was read last, -1: none */
        struct lq_snapshot_name name;
    } reading;
    uint8_t *zeros;          /* LQ_DISK_SLICE of them */
    _Atomic uint64_t wanted; /* size of a spare file to be made ahead; 0: none */
    atomic_bool is_stopping, has_failed;

    pthread_mutex_t mutex; /* guards the next three */
    struct lq_list finished;
    struct lq_disk_op failure; /* the last answer of all, once has_failed */
    char text[LQ_DATADIR_TEXT];

    /* the loop's thread */
    struct lq_list free;
    struct lq_disk_op *taken; /* whose answer was handed out last */
    size_t n_journal_ops;     /* submitted, and not taken back yet */
    bool is_over;             /* FAILED was taken */
    struct lq_disk_counters counters;
    uint64_t incoming_len; /* of the incoming snapshot's file, once all that was submitted is
                              written */
};

/* ---- lq_disk_worker.c: threads and queues. */

/* Returns 0, or the errno of pthread_create. The lane must be joined in either case. */
int lq_disk_worker_start(struct lq_disk_worker *worker);
void lq_disk_worker_add(struct lq_disk_worker *worker, struct lq_disk_op *op);

/* Lets the lane look whether there is something to be done while it is idle. */
void lq_disk_worker_poke(struct lq_disk_worker *worker);

/* Decides whether the lane's thread repeats a call that returned `error` (0 for success). If the
 * disk is full, reports that to the loop, sleeps and returns true, unless the disk is stopping.
 * Only for calls that redo all of their work, never for a bare sync (docs/decisions/0016). */
bool lq_disk_worker_retry(struct lq_disk_worker *worker, int error);

/* Removes a file, waiting for space if a copy-on-write file system needs some. 0, or an errno. */
int lq_disk_worker_remove(struct lq_disk_worker *worker, const char *name);

/* Waits until the thread has ended; disk->is_stopping is set already. */
void lq_disk_worker_join(struct lq_disk_worker *worker);

/* ---- lq_disk.c. */

/* Appends an operation to the finished ones and wakes the loop. */
void lq_disk_finish(struct lq_disk *disk, struct lq_disk_op *op);

/* The same in the loop, which is awake. */
void lq_disk_finish_on_loop(struct lq_disk *disk, struct lq_disk_op *op);

/* Notes the answer of an operation. */
void lq_disk_set_result(struct lq_disk_op *op, enum lq_disk_result_kind kind);

/* The end: FAILED becomes the last answer, unless it is already. Says what could not be done with
 * which file. */
void lq_disk_fail(struct lq_disk *disk, const char *name, const char *what, int error);

/* ---- lq_disk_journal.c, lq_disk_prealloc.c, lq_disk_snapshots.c: what each thread does. */

void lq_disk_journal_execute(struct lq_disk *disk, struct lq_disk_op *op);
void lq_disk_files_execute(struct lq_disk *disk, struct lq_disk_op *op);
void lq_disk_snapshots_execute(struct lq_disk *disk, struct lq_disk_op *op);

/* A WRITE that began then is durable. */
void lq_disk_journal_written(struct lq_disk *disk, struct lq_disk_op *op, uint64_t start_us);

/* Makes a spare file ahead of its time, if one is wanted. */
uint64_t lq_disk_spare_idle(struct lq_disk *disk);

/* ---- lq_disk_uring.c. But for the write, each does nothing without a ring. */

/* The journal's thread has written the open segment up to `end`. */
void lq_disk_uring_prepare(struct lq_disk *disk, uint64_t end);

/* Begins a WRITE while the journal's lane has nothing else. False: it is for the thread. */
bool lq_disk_uring_write(struct lq_disk *disk, struct lq_disk_op *op);

/* Finishes that write if it is over; or once it is. */
void lq_disk_uring_poll(struct lq_disk *disk);
void lq_disk_uring_wait(struct lq_disk *disk);

/* After the wait, and the end of the journal's thread. */
void lq_disk_uring_close(struct lq_disk *disk);

#endif
