/* The lock table of a table test program, with a setup for each feature level. */
#ifndef LQ_TABLE_FIXTURE_H
#define LQ_TABLE_FIXTURE_H

#include "lq_test.h"
#include "table_rig.h"

static struct lq_table_rig rig;

/* Run a script of table_rig.h, at once or after `ms`, and check its outcomes. */
#define DO(script, outcomes)        ck_assert_str_eq(lq_table_rig_do(&rig, script), outcomes)
#define AFTER(ms, script, outcomes) ck_assert_str_eq(lq_table_rig_after(&rig, ms, script), outcomes)

static inline void setup_level_1(void)
{
    lq_table_rig_init(&rig);
}

static inline void setup_level_2(void)
{
    setup_level_1();
    lq_table_raise_level(rig.table, &(struct lq_level_entry){.level = 2});
}

static inline void setup_level_3(void)
{
    setup_level_1();
    lq_table_raise_level(rig.table, &(struct lq_level_entry){.level = 3, .instance = 1});
}

static inline void setup_level_4(void)
{
    setup_level_1();
    lq_table_raise_level(rig.table, &(struct lq_level_entry){.level = 4, .instance = 1});
}

static inline void setup_level_6(void)
{
    setup_level_1();
    lq_table_raise_level(rig.table, &(struct lq_level_entry){.level = 6, .instance = 1});
}

static inline void teardown(void)
{
    lq_table_rig_done(&rig);
}

#endif
