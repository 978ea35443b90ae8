/* Tests how the clusters of two backups are related. */
#include "lq_backup_verify.h"
#include "lq_test.h"

static const struct {
    uint8_t old_level;
    char cluster, instance;
    unsigned members_index, token;
    enum lq_backup_relation relation;
} rows[] = {
    {5, 'a', 'a', 1, 99, LQ_BACKUP_SAME_CLUSTER},  /* from a follower that is behind */
    {2, 'a', 'b', 1, 200, LQ_BACKUP_SAME_CLUSTER}, /* upgraded */
    {5, 'b', 'b', 3, 200, LQ_BACKUP_MAY_SUCCEED},
    {2, 'b', 'c', 3, 200, LQ_BACKUP_MAY_SUCCEED}, /* restored, and then upgraded */
    {5, 'a', 'b', 9, 200, LQ_BACKUP_UNRELATED},   /* created again */
    {5, 'b', 'b', 2, 200, LQ_BACKUP_UNRELATED},   /* created empty */
    {5, 'b', 'b', 3, 99, LQ_BACKUP_UNRELATED},    /* older */
};

LQ_TABLE_TEST(relation, rows)
{
    const struct lq_backup old = {
        .cluster_id = "a", .instance_id = "a", .level = rows[_i].old_level, .last_token = 100};
    const struct lq_backup fresh = {.cluster_id = {rows[_i].cluster},
                                    .instance_id = {rows[_i].instance},
                                    .level = 5,
                                    .members_index = rows[_i].members_index,
                                    .last_token = rows[_i].token};

    ck_assert_int_eq(lq_backup_relate(&old, &fresh), rows[_i].relation);
}
