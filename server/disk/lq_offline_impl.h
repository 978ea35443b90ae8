/* Inside of the offline operations. Nobody else includes this. */
#ifndef LQ_OFFLINE_IMPL_H
#define LQ_OFFLINE_IMPL_H

#include "lq_disaster_recovery.h"

#include <stdbool.h>
#include <stdio.h>

/* Makes the data directory `to` with the files of `rebirth`: whole and durable, or not at all. It
 * must not exist, or be empty. False: `out` was told why. */
bool lq_offline_write(const char *to, const struct lq_disaster_recovery_options *options,
                      const struct lq_disaster_recovery *recovered, FILE *out);

#endif
