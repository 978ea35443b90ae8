/* A node's simulated disk: its files and its pending requests. Four I/O workers run independently,
 * like threads, and each handles its requests in order with a random latency. In a crash, each
 * worker's current request completes only in part: any subset of a write's sectors may be stored,
 * and a rename or deletion may be lost. A request that was reported complete is durable. */
#ifndef SIM_DISK_H
#define SIM_DISK_H

#include "lq_list.h"
#include "lq_startup_recovery.h"
#include "sim.h"

enum sim_file_kind {
    SIM_FILE_SPARE,   /* preallocated file that is not yet a segment */
    SIM_FILE_SEGMENT, /* journal (write-ahead log) segment, identified by `number` */
    /* unfinished snapshot, identified by `number` (its log index), `term` and `is_incoming` */
    SIM_FILE_PART,
    SIM_FILE_SNAPSHOT, /* complete snapshot, identified by `number` (its log index) and `term` */
};

struct sim_file {
    enum sim_file_kind kind;
    bool is_incoming;
    uint64_t number, term;
    uint8_t *bytes;
    size_t len, cap;
};

enum sim_io_worker_kind {
    SIM_WORKER_SPARES,
    SIM_WORKER_JOURNAL,
    SIM_WORKER_REMOVALS,
    SIM_WORKER_SNAPSHOTS,
    SIM_N_WORKERS,
};

struct sim_node;

struct sim_io_worker {
    struct sim_disk *disk;
    struct lq_list ops;
    uint64_t event; /* the simulator event that will complete the first of `ops`; 0 if idle */
};

/* What loquetd keeps in the files `identity` and `creation`. */
struct sim_identity {
    uint64_t cluster; /* 0 in an empty directory */
    enum lq_creation_record record;
};

struct sim_disk {
    struct sim_node *node;
    struct sim_identity identity, saved_identity;
    struct sim_file *files;
    size_t n_files, cap_files;
    struct sim_file *saved; /* the copy made by sim_disk_save */
    size_t n_saved;
    struct sim_io_worker workers[SIM_N_WORKERS];
    uint32_t latency_us;    /* typical latency of a write */
    uint64_t sync_us;       /* what each sync takes in addition, while the disk is slow */
    uint64_t slow_until_us; /* when the requests that began on a slow disk will be complete */
    uint64_t stalled_until_us;
    /* The node's timeouts reflect a delay for this many more writes, or until they have run out. */
    unsigned n_writes_to_recover;
    uint64_t recovered_us;
    bool is_full;
    /* Whether writing a snapshot ran out of space: [0] for this node's own snapshot, [1] for one
     * that it is receiving. */
    bool has_failed[2];
};

void sim_disk_init(struct sim_disk *disk, struct sim_node *node);
void sim_disk_done(struct sim_disk *disk);

/* Queues a disk request (an effect) from the replica. Its completion is delivered to the node as a
 * struct sim_input. */
void sim_disk_submit(struct sim_disk *disk, const struct lq_effect *effect);

/* Stalls all requests until `until_us`. A time that is not in the future ends a stall. */
void sim_disk_stall(struct sim_disk *disk, uint64_t until_us);

/* Makes each sync that begins from now on take `sync_us` longer. 0 makes the disk fast again. */
void sim_disk_slow(struct sim_disk *disk, uint64_t sync_us);

/* Returns whether the disk is full, slow or stalled, or its node cannot know yet that it is fast. */
bool sim_disk_is_impaired(const struct sim_disk *disk);

/* Simulates a crash: requests in progress complete partially, and no completion is reported. Call
 * before freeing the replica, which owns the data being written. */
void sim_disk_crash(struct sim_disk *disk);

/* Deletes all files. */
void sim_disk_wipe(struct sim_disk *disk);

/* These functions save a copy of a node's files, replace a stopped node's files with that copy,
 * and discard the copy. */
void sim_disk_save(struct sim_disk *disk);
void sim_disk_restore(struct sim_disk *disk);
void sim_disk_drop_saved(struct sim_disk *disk);

/* Flips a random bit in a random file. Returns false, changing nothing, unless the chosen file is a
 * nonempty segment or snapshot. */
bool sim_disk_flip(struct sim_disk *disk);

/* Runs startup recovery on the files. `ret_verdict` receives the result of lq_recovery_end. The
 * caller frees the returned object. */
struct lq_recovery *sim_disk_recover(struct sim_disk *disk, const uint8_t secret[16],
                                     enum lq_recovery_verdict *ret_verdict);

#endif
