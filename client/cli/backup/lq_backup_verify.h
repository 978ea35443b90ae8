/* Checks a snapshot file of a cluster, and tells what it is of. The server's lq_snapfile.h,
 * lq_members.h and lq_snapshot.h define the format. This is a reader of its own, which builds no table:
 * every byte is checked against its checksums and unpacked, in memory that does not grow. Pure. */
#ifndef LQ_BACKUP_VERIFY_H
#define LQ_BACKUP_VERIFY_H

#include "lq_snapshot_format.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_backup {
    char cluster_id[17];
    char instance_id[17];  /* below level 3 the cluster id */
    uint64_t max_lease_ms; /* 0: not recorded */
    uint64_t index, term;  /* of the last entry of the log that it includes */
    uint8_t level;
    uint64_t locks, last_token;
    uint64_t len, check; /* of the file */
    size_t n_members;
    struct lq_backup_member {
        uint32_t node;
        const char *role; /* static */
        char address[LQ_ADDRESS_MAX + 1];
    } members[LQ_MEMBERS_MAX];
};

/* Returns NULL, or what is wrong with the file, to follow its name; `ret_backup` is undefined then. */
const char *lq_backup_read(const uint8_t *bytes, size_t len, struct lq_backup *ret_backup);

/* Reads only as much as tells the instance id, and checks no more than the header. False: the file does
 * not tell. */
bool lq_backup_instance(const uint8_t *bytes, size_t len, char ret_instance_id[17]);

#endif
