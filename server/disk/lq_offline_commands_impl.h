/* Internal declarations for the offline operations, private to server/disk. */
#ifndef LQ_OFFLINE_COMMANDS_IMPL_H
#define LQ_OFFLINE_COMMANDS_IMPL_H

#include "lq_datadir.h"
#include "lq_disaster_recovery.h"
#include "lq_offline_commands.h"

#include <stdbool.h>
#include <stdio.h>

/* Returns the options of a new cluster, with a random id. */
struct lq_disaster_recovery_options
lq_offline_cluster_options(const struct lq_offline_options *options);

/* Reads what is intact in the directory `path` (lq_salvage.h), and prints what is kept and lost. The
 * caller frees the result. If the directory cannot be read, prints the reason and returns NULL. */
struct lq_recovery *lq_offline_salvage(const char *path, FILE *out);

/* Describes what lq_offline_salvage would keep. Returns false if that is nothing, or if the
 * directory cannot be read or is in use. */
bool lq_offline_salvage_summary(const char *path, struct lq_recovery_summary *ret_summary);

/* Durably writes the files in `recovered` into a locked directory, and then its identity. On
 * failure, sets dir->text and returns false. */
bool lq_offline_fill(struct lq_datadir *dir, const struct lq_disaster_recovery_options *options,
                     const struct lq_disaster_recovery *recovered);

/* Creates the data directory `to`, which must be absent or empty, with the files in `recovered`.
 * The result is either complete and durable or absent. On failure, prints the reason to `out` and
 * returns false. */
bool lq_offline_write(const char *to, const struct lq_disaster_recovery_options *options,
                      const struct lq_disaster_recovery *recovered, FILE *out);

#endif
