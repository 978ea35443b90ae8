/* Offline operations on a data directory: inspection, and disaster recovery into a new cluster
 * (docs/internals/decisions/0013-disaster-recovery.md). */
#ifndef LQ_OFFLINE_COMMANDS_H
#define LQ_OFFLINE_COMMANDS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

/* Prints the contents of a data directory, as `key: value` lines or as one JSON object. The output
 * covers:
 * - the node's identity, and the verdict of startup recovery with an explanation;
 * - the term, vote, boot counter, and first and last log index;
 * - the snapshots (index, term, size, validity) and the journal segments (number, size);
 * - the state at the end of the log: members, feature level, held keys, waiters, last token and
 *   cluster time.
 *
 * This function only reads, so it is safe to call while a node is running on the directory. The log
 * may then appear to end in a torn write, and the output mentions this.
 *
 * Returns the exit status: 0 on success, 1 if the directory cannot be read, or 2 if its contents
 * are damaged. */
int lq_offline_inspect(const char *path, bool as_json, FILE *out);

struct lq_offline_options {
    /* recover: the data directory of a stopped surviving node, which is not modified; restore: a
     * snapshot file */
    const char *from;
    const char *to;      /* the new data directory, which must be absent or empty */
    uint32_t node;       /* recover: the surviving node's id; restore: any id */
    const char *address; /* the node's peer address (HOST:PORT) in the new cluster */
    uint64_t segment_bytes;
    uint64_t max_lease_s;  /* the old cluster's max_lease; 0 if not given */
    uint64_t quarantine_s; /* minimum length of the quarantine */
    bool is_drill;
    bool is_salvage; /* recover: accept a damaged directory, and any `node` */
    bool is_durable; /* instead of `node` and `address` */
};

/* These functions create the data directory of a new one-node cluster. They print to `out` what was
 * done, what was lost, the new cluster id and the next steps. If they are interrupted, no node can
 * start on the incomplete directory. They return the exit status: 0 on success, or 1 after printing
 * an error and changing nothing. */
int lq_offline_recover(const struct lq_offline_options *options, FILE *out);
int lq_offline_restore(const struct lq_offline_options *options, FILE *out);

#endif
