/* Disk I/O for a running node. The replica (lq_replica.h) hands out I/O requests, called effects.
 * This module executes them on three worker threads and reports their results. Each worker executes
 * its effects in submission order and never waits for another worker:
 *
 *   journal     SEGMENT, WRITE   (the journal is the write-ahead log)
 *   files       ALLOCATE, DELETE
 *   snapshots   SNAPSHOT_*
 *
 * A result is reported only once the change is durable, including directory entries.
 *
 * If the disk is full (ENOSPC, EDQUOT), ALLOCATE and snapshot writes report that in their result,
 * while journal writes and removals wait for space. A write or sync that fails for any other reason
 * is never retried, because the page cache cannot be trusted afterwards. LQ_DISK_FAILED is then the
 * last result, and the node stops. */
#ifndef LQ_DISK_H
#define LQ_DISK_H

#include "lq_datadir.h"
#include "lq_histogram.h"
#include "lq_replica.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <uv.h>

struct lq_disk;

enum lq_disk_result_kind {
    LQ_DISK_ALLOCATED,
    LQ_DISK_NO_SPACE, /* ALLOCATE found the disk full */
    LQ_DISK_SEGMENT_READY,
    LQ_DISK_WRITTEN,
    LQ_DISK_DELETED,
    LQ_DISK_SNAPSHOT_FINISHED, /* `is_incoming` is true for a snapshot from the leader */
    /* the disk is full, or the partial file was deleted; sets `is_incoming` */
    LQ_DISK_SNAPSHOT_FAILED,
    LQ_DISK_SNAPSHOT_LOADED, /* sets `restored` */
    LQ_DISK_SNAPSHOT_READ,   /* sets `offset` and `bytes`; `len` is 0 if the read failed */
    LQ_DISK_FAILED,          /* sets `text`; no further results follow */
};

struct lq_disk_result {
    enum lq_disk_result_kind kind;
    bool is_incoming;
    uint64_t offset;
    const uint8_t *bytes; /* valid until the next lq_disk_take */
    size_t len;
    /* Valid until the next lq_disk_take. Parts that the caller moves out stay valid longer. */
    struct lq_snapshot_load *restored;
    const char *text;
};

/* Statistics since startup, for the status and metrics. */
struct lq_disk_counters {
    uint64_t writes, bytes;       /* journal writes and their total size */
    uint64_t last_us, longest_us; /* latency of one journal write, until it is durable */
    uint64_t free_bytes;          /* free space in the file system at the time of the call */
    struct lq_histogram times;    /* journal write latencies */
};

/* Starts the worker threads. `dir` must stay open while they run. The loop is woken whenever a
 * result is available. Logs and returns NULL if a thread cannot be created. */
struct lq_disk *lq_disk_start(uv_loop_t *loop, const struct lq_datadir *dir);

/* Enables io_uring for journal writes if it is available, and logs which method is used. Call this
 * before the first lq_disk_submit. */
void lq_disk_use_uring(struct lq_disk *disk);

/* Submits an I/O request (an effect) of the replica: ALLOCATE, SEGMENT, WRITE, DELETE or
 * SNAPSHOT_*. The bytes of a WRITE or SEGMENT are not copied, so the replica must leave them
 * unchanged until the result arrives. The bytes of other requests are copied. */
void lq_disk_submit(struct lq_disk *disk, const struct lq_effect *effect);

/* Fetches the next result. Returns false if there is none. */
bool lq_disk_take(struct lq_disk *disk, struct lq_disk_result *ret_result);

/* Returns whether an I/O request is waiting because the disk is full. The event loop is woken when
 * this changes. */
bool lq_disk_is_waiting_for_space(const struct lq_disk *disk);

/* Returns how many submitted bytes of an incoming snapshot lq_disk_take has not seen written. */
uint64_t lq_disk_incoming_backlog(const struct lq_disk *disk);

struct lq_disk_counters lq_disk_counters(struct lq_disk *disk);

/* Returns the name of a stalled worker thread, or NULL if there is none. Never blocks. A worker is
 * stalled if it is still busy with the same operation as at the last call that returned NULL. */
const char *lq_disk_stalled(struct lq_disk *disk);

/* Waits for operations in progress, drops queued ones, joins the threads and closes the libuv
 * handle. The memory is freed in the next event loop iteration, so the loop must run once more. */
void lq_disk_stop(struct lq_disk *disk);

#endif
