/* The data directory of a node or durable server: its layout, locking and recovery.
 *
 *   lock                  locked by the process that uses the directory
 *   identity              text: layout version, cluster id, node id; written once
 *   creation              text: present while cluster creation is in progress or forbidden
 *   rejoin                text: the node id that `loquet member replace` assigned
 *   segment-NUMBER        segments of the journal (the write-ahead log, lq_journal.h)
 *   snapshot-INDEX-TERM   snapshots (lq_snapfile.h)
 *   old-copy              present once a disk rollback has been detected
 *   *.tmp                 unfinished files, removed at startup
 *
 * Numbers in file names have 20 digits. The directory is opened and read before the node starts
 * serving. On every failure, dir->text tells the operator what failed, the path and what to do. */
#ifndef LQ_DATADIR_H
#define LQ_DATADIR_H

#include "lq_cluster_creation.h"
#include "lq_startup_recovery.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#define LQ_DATADIR_TEXT 1024 /* buffer size for an error message */
#define LQ_DATADIR_NAME 64   /* buffer size for a file name */

/* Version of the directory layout. A directory with another version is refused. */
#define LQ_DATADIR_VERSION 1

struct lq_datadir {
    char path[256];
    int fd;             /* the directory itself */
    int lock_fd;        /* -1 if opened read-only */
    struct stat opened; /* of `fd`, when it was opened */
    bool has_identity;
    uint64_t cluster; /* from the identity file; 0 if there is none yet */
    uint32_t node;
    bool is_damaged;                        /* a failure has shown that the node must be replaced */
    char text[LQ_DATADIR_TEXT];             /* the latest error message, or "" */
    char skipped_snapshot[LQ_DATADIR_NAME]; /* name of the newest damaged snapshot, or "" */
};

/* Opens a node's data directory, locks it and reads the identity. Creates the directory with mode
 * 0700 if needed; its parent must exist. A directory with unknown files and no identity is refused,
 * because the path is probably wrong. On failure, sets dir->text, leaves nothing open and returns
 * false. */
bool lq_datadir_open(struct lq_datadir *dir, const char *path);

/* Like lq_datadir_open, but creates, changes and locks nothing. */
bool lq_datadir_open_read_only(struct lq_datadir *dir, const char *path);

/* Writes the identity file, which must not exist yet, and syncs the file and the directory. */
bool lq_datadir_write_identity(struct lq_datadir *dir, uint64_t cluster, uint32_t node);

/* Returns whether the identity file is missing, or the path no longer leads to this directory.
 * The next start would then not find what is written now. Any thread may call this. */
bool lq_datadir_is_lost(const struct lq_datadir *dir);

/* Durably marks the directory as rolled back (restored from an old copy). `reason` is for the
 * operator. On failure, sets dir->text and returns false. */
bool lq_datadir_mark_rolled_back(struct lq_datadir *dir, const char *reason);

/* Returns whether the directory is marked as rolled back (restored from an old copy). If so,
 * dir->text tells the operator what to do. */
bool lq_datadir_is_rolled_back(struct lq_datadir *dir);

struct lq_datadir_creation {
    enum lq_creation_record record;
    /* lq_config_members_hash at the time of `loquet cluster init`; only for
     * LQ_CREATION_WAS_INITIALIZED */
    uint64_t members_hash;
    /* how long the new cluster grants no locks; only for LQ_CREATION_WAS_INITIALIZED */
    uint64_t quarantine_ms;
};

/* These functions read and write the `creation` file, which tracks cluster creation. Writes are
 * durable, and writing LQ_CREATION_UNRECORDED removes the file. On failure, both set dir->text and
 * return false. */
bool lq_datadir_read_creation(struct lq_datadir *dir, struct lq_datadir_creation *ret_creation);
bool lq_datadir_write_creation(struct lq_datadir *dir, const struct lq_datadir_creation *creation);

/* The id that `loquet member replace` assigned to a node that had lost its disk. */
struct lq_datadir_rejoin {
    uint32_t configured; /* the `node_id` option that `node` overrides */
    uint32_t node;       /* the assigned id, or 0 if there is none */
    uint32_t replaces;   /* the member that lost its disk */
    uint64_t cluster;
};

/* These functions read and write the `rejoin` file. Writes are durable, and writing node 0 removes
 * the file. On failure, both set dir->text and return false. */
bool lq_datadir_read_rejoin(struct lq_datadir *dir, struct lq_datadir_rejoin *ret_rejoin);
bool lq_datadir_write_rejoin(struct lq_datadir *dir, const struct lq_datadir_rejoin *rejoin);

/* Removes the journal, the `creation` file and the identity of a directory that holds no Raft
 * state. On failure, sets dir->text and returns false. */
bool lq_datadir_discard_identity(struct lq_datadir *dir);

void lq_datadir_close(struct lq_datadir *dir);

/* Recovers the node's state. Tries the snapshots, newest first, until one is valid. Then reads the
 * journal segments, oldest first. `secret` is the key for the lock table's hashes.
 *
 * If the directory is writable, each file is synced before it is read. Unless recovery refuses the
 * directory, obsolete files are then removed: all temporary files, and all snapshots that are older
 * than the valid snapshot's immediate predecessor.
 *
 * Returns the finished recovery, which the caller frees with lq_recovery_free. If a file cannot be
 * read, sets dir->text and returns NULL. */
struct lq_recovery *lq_datadir_recover(struct lq_datadir *dir, const uint8_t secret[16],
                                       enum lq_recovery_verdict *ret_verdict);

/* These functions format file names, relative to the directory. */
void lq_datadir_segment_name(uint64_t number, char ret_name[LQ_DATADIR_NAME]);
void lq_datadir_snapshot_name(uint64_t index, uint64_t term, char ret_name[LQ_DATADIR_NAME]);

#endif
