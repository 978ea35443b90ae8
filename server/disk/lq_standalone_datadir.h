/* The data directory of a standalone server. It contains `lock`, which the running process holds,
 * `tokens` (lq_token_state.h) and the revocations. A standalone server refuses a cluster node's
 * directory, and vice versa, but a durable server converts it (lq_durable_datadir.h). */
#ifndef LQ_STANDALONE_DATADIR_H
#define LQ_STANDALONE_DATADIR_H

#include "lq_datadir.h"
#include "lq_revocation.h"
#include "lq_token_state.h"

#include <stdbool.h>

/* Opens and locks the directory, creating it if needed, and reads the previous run's state (zeros
 * if there is none). On failure, sets dir->text, leaves nothing open and returns false. Close the
 * directory with lq_datadir_close. */
bool lq_standalone_datadir_open(struct lq_datadir *dir, const char *path,
                                struct lq_tokens *ret_tokens);

/* Reads the token state of an open directory. On failure, sets dir->text and returns false. */
bool lq_standalone_datadir_read(struct lq_datadir *dir, struct lq_tokens *ret_tokens);

/* Durably writes the token state. On failure, sets dir->text and returns false; the file then has
 * either the old or the new content. May be called from any thread, but only one at a time. */
bool lq_standalone_datadir_write(struct lq_datadir *dir, const struct lq_tokens *tokens);

/* ---- Revocations. */

/* The file in which a standalone server keeps its revocations: the encoded set (lq_revocation.h),
 * followed by its XXH3 checksum. These functions block, and may run on any thread. They return 0 or
 * an errno. */
#define LQ_STANDALONE_REVOCATIONS "revocations.subjects"

/* Reads into an empty set, which the caller frees even on failure. A missing file is an empty set,
 * and a damaged one is EBADMSG. */
int lq_standalone_revocations_read(const char *data_dir, struct lq_revocations *set);

/* Replaces the file atomically and durably. */
int lq_standalone_revocations_write(const char *data_dir, const struct lq_revocations *set);

#endif
