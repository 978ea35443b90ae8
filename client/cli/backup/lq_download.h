/* Gets a snapshot from one of the nodes of a cluster, and checks it. */
#ifndef LQ_DOWNLOAD_H
#define LQ_DOWNLOAD_H

#include "lq_backup_verify.h"
#include "lq_cli.h"
#include "lq_endpoints.h"
#include "lq_temp_file.h"

struct lq_fetched {
    char admin[LQ_ENDPOINT_TEXT_MAX]; /* whom it is from */
    struct lq_backup backup;
};

/* Fills the draft. Returns LQ_EXIT_OK, or the code after saying why nothing was saved. */
enum lq_exit lq_download(const struct lq_cli *cli, const struct lq_endpoints *admins,
                         const struct lq_temp_file *temp, struct lq_fetched *ret_fetched);

#endif
