/* Verifies a snapshot file and extracts its metadata. The format is defined in
 * lq_snapshot_format.h. Unlike the server's reader, this one builds no lock table: it verifies all
 * checksums and decompresses every byte in constant memory. No I/O. */
#ifndef LQ_BACKUP_VERIFY_H
#define LQ_BACKUP_VERIFY_H

#include "lq_limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_backup {
    char cluster_id[17];
    /* identifies the cluster instance; below feature level 3, this is the cluster ID */
    char instance_id[17];
    uint64_t max_lease_ms; /* 0 if not recorded */
    uint64_t index, term;  /* the last Raft log entry included */
    uint8_t level;
    bool lacks_quarantine; /* it records that its cluster never had one */
    uint64_t locks, last_token;
    uint64_t len, check;    /* file size and checksum */
    uint64_t members_index; /* the log index at which the members last changed */
    size_t n_members;
    struct lq_backup_member {
        uint32_t node;
        const char *role; /* name of the member's role; a static string */
        char address[LQ_ADDRESS_MAX + 1];
    } members[LQ_MEMBERS_MAX];
};

/* Verifies a whole file. Returns NULL on success, or an error phrase to print after the file name.
 * On error, `*ret_backup` is undefined. */
const char *lq_backup_read(const uint8_t *bytes, size_t len, struct lq_backup *ret_backup);

/* The bytes that lq_backup_read_header needs at most: an LZ4 block of 256 KiB, and room for the
 * members and the headers before it. */
#define LQ_BACKUP_HEADER_MAX ((256 + 8) * 1024)

/* Like lq_backup_read, but verifies only the header, and sets neither `len` nor `check`. Returns
 * false if the header cannot be read. */
bool lq_backup_read_header(const uint8_t *bytes, size_t len, struct lq_backup *ret_backup);

enum lq_backup_relation {
    LQ_BACKUP_UNRELATED,
    LQ_BACKUP_MAY_SUCCEED, /* the new backup's cluster may have been restored from the old one's */
    LQ_BACKUP_SAME_CLUSTER,
};

enum lq_backup_relation lq_backup_relate(const struct lq_backup *old,
                                         const struct lq_backup *fresh);

#endif
