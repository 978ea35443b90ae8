/* Tells the cluster how a backup ended, for its status and metrics. */
#ifndef LQ_BACKUP_RESULT_H
#define LQ_BACKUP_RESULT_H

#include "lq_snapshot_download.h"

/* `code` is the result of saving, and `fetched` is zeroed if no download began. A report that cannot
 * be delivered does not make the backup fail. */
void lq_backup_result_report(const struct lq_endpoints *admins, const struct lq_fetched *fetched,
                             enum lq_exit code);

#endif
