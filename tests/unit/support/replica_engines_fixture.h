/* The Raft engines of an engine test program, with their usual setup. */
#ifndef LQ_REPLICA_ENGINES_FIXTURE_H
#define LQ_REPLICA_ENGINES_FIXTURE_H

#include "replica_engines.h"

static struct lq_engines engines;

/* Configures three voters, and starts none. */
static inline void set_up_stopped(void)
{
    lq_engines_init(&engines, 3, 3);
}

static inline void tear_down(void)
{
    lq_engines_done(&engines);
}

#endif
