/* Internal declarations for the offline operations, private to server/disk. */
#ifndef LQ_OFFLINE_COMMANDS_IMPL_H
#define LQ_OFFLINE_COMMANDS_IMPL_H

#include "lq_disaster_recovery.h"

#include <stdbool.h>
#include <stdio.h>

/* Creates the data directory `to`, which must be absent or empty, with the files in `recovered`.
 * The result is either complete and durable or absent. On failure, prints the reason to `out` and
 * returns false. */
bool lq_offline_write(const char *to, const struct lq_disaster_recovery_options *options,
                      const struct lq_disaster_recovery *recovered, FILE *out);

#endif
