/* Checks the libraft that this process has loaded. Revisions with the same version number and
 * soname behave differently, so the probe runs a scratch node in memory and watches what it does. */
#ifndef LQ_LIBRAFT_PROBE_H
#define LQ_LIBRAFT_PROBE_H

#include <stdbool.h>

/* Memory that libraft 0.22.1 frees itself or never allocates, and later revisions leave to their
 * caller. */
enum lq_libraft_memory {
    /* the array of an update's entries */
    LQ_LIBRAFT_SUBMITTED_ARRAY,
    LQ_LIBRAFT_RECEIVED_ARRAY,
    LQ_LIBRAFT_BARRIER_ARRAY,
    /* the configuration of an event */
    LQ_LIBRAFT_START_CONFIGURATION,
    LQ_LIBRAFT_COMMITTED_CONFIGURATION,
    LQ_LIBRAFT_TAKEN_CONFIGURATION,
    LQ_LIBRAFT_OFFERED_CONFIGURATION,
    LQ_LIBRAFT_INSTALLED_CONFIGURATION,
};

#define LQ_LIBRAFT_MEMORIES (LQ_LIBRAFT_INSTALLED_CONFIGURATION + 1)

struct lq_libraft_ownership {
    bool caller_frees[LQ_LIBRAFT_MEMORIES];
};

/* Returns NULL if libraft has the struct layout and the behavior that the engine relies on.
 * Otherwise returns a static text that completes the sentence "libraft ...". No other thread may
 * use libraft during the call. */
const char *lq_libraft_probe(struct lq_libraft_ownership *ret_ownership);

#endif
