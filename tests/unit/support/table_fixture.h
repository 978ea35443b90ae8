/* The lock table of a table test program, at the highest feature level. */
#ifndef LQ_TABLE_FIXTURE_H
#define LQ_TABLE_FIXTURE_H

#include "lq_test.h"
#include "table_rig.h"

static struct lq_table_rig rig;

/* Run a script of table_rig.h, at once or after `ms`, and check its outcomes. */
#define DO(script, outcomes)        ck_assert_str_eq(lq_table_rig_do(&rig, script), outcomes)
#define AFTER(ms, script, outcomes) ck_assert_str_eq(lq_table_rig_after(&rig, ms, script), outcomes)

static inline void setup_table(void)
{
    lq_table_rig_init(&rig, LQ_LEVEL_MAX);
}

static inline void teardown(void)
{
    lq_table_rig_done(&rig);
}

#endif
