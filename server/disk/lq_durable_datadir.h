/* The data directory of a durable server, which is that of a cluster of one (decision 0052). The
 * server creates it from an empty directory or an in-memory server's, in four synced steps:
 *
 *   1. write `tokens`                      now an in-memory server's directory in either case
 *   2. write a snapshot and a journal      with the token bound, revocations and quarantine
 *   3. write `identity`                    now a node's directory
 *   4. remove the in-memory files         `tokens` last
 *
 * Nothing is served before step 4 ends. An unused journal without an identity is thus replaced if
 * `tokens` exists. Any other is a sign of damage. */
#ifndef LQ_DURABLE_DATADIR_H
#define LQ_DURABLE_DATADIR_H

#include "lq_config.h"
#include "lq_datadir.h"

/* Like lq_datadir_open, but takes the steps that remain, so that the directory has an identity. */
bool lq_durable_datadir_open(struct lq_datadir *dir, const struct lq_config *config);

#endif
