/* Downloads a snapshot from a cluster node and verifies it. */
#ifndef LQ_SNAPSHOT_DOWNLOAD_H
#define LQ_SNAPSHOT_DOWNLOAD_H

#include "lq_atomic_file.h"
#include "lq_backup_verify.h"
#include "lq_cli.h"
#include "lq_endpoints.h"

/* The largest file that loquetd can restore. */
#define LQ_SNAPSHOT_FILE_MAX (UINT64_C(64) << 30)

struct lq_fetched {
    char admin[LQ_ENDPOINT_TEXT_MAX]; /* admin address of the source node */
    size_t at;                        /* its index in the list of addresses */
    bool awaits_result;               /* it counts the backup only when told that it was saved */
    struct lq_backup backup;
};

/* Downloads a snapshot into `temp`. Returns LQ_EXIT_OK, or prints the error and returns its exit
 * code. */
enum lq_exit lq_download(const struct lq_cli *cli, const struct lq_endpoints *admins,
                         const struct lq_atomic_file *temp, struct lq_fetched *ret_fetched);

#endif
