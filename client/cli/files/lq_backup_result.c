#include "lq_backup_result.h"

#include "lq_member_change.h"
#include "lq_output.h"

/* Tries the nodes in turn, beginning with `first`, so that the result is counted once. */
static bool post(const struct lq_endpoints *admins, size_t first, const char *path)
{
    struct lq_member_outcome unused;
    for (size_t i = 0; i < admins->n; i++) {
        if (lq_member_post(admins, (first + i) % admins->n, path, "{}", &unused)) {
            return true;
        }
    }
    return false;
}

void lq_backup_result_report(const struct lq_endpoints *admins, const struct lq_fetched *fetched,
                             enum lq_exit code)
{
    if (code == LQ_EXIT_OK) {
        if (fetched->awaits_result && !post(admins, fetched->at, "/v1/snapshot/saved")) {
            lq_out_warn("the backup is saved, but no node could be told, so loquet status does not "
                        "count it");
        }
    } else if (code == LQ_EXIT_FILE || fetched->awaits_result) {
        /* Other failures mean that the cluster is out of reach, or would deny the report too. */
        (void)post(admins, fetched->at, "/v1/snapshot/failed");
    }
}
