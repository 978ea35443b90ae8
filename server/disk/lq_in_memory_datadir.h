/* The files that an in-memory server stored up to release 0.12.0: `tokens` (lq_token_state.h) and
 * the revocations. A durable server converts them (lq_durable_datadir.h). */
#ifndef LQ_IN_MEMORY_DATADIR_H
#define LQ_IN_MEMORY_DATADIR_H

#include "lq_datadir.h"
#include "lq_revocation.h"
#include "lq_token_state.h"

#include <stdbool.h>

/* Reads the token state of an open directory. On failure, sets dir->text and returns false. */
bool lq_in_memory_datadir_read(struct lq_datadir *dir, struct lq_tokens *ret_tokens);

/* Durably writes the token state. On failure, sets dir->text and returns false; the file then has
 * either the old or the new content. */
bool lq_in_memory_datadir_write(struct lq_datadir *dir, const struct lq_tokens *tokens);

/* ---- Revocations. */

/* The file in which an in-memory server kept its revocations: the encoded set (lq_revocation.h),
 * followed by its XXH3 checksum. */
#define LQ_IN_MEMORY_REVOCATIONS "revocations.subjects"

/* Reads into an empty set, which the caller frees even on failure. Returns 0 or an errno. A missing
 * file is an empty set, and a damaged one is EBADMSG. */
int lq_in_memory_revocations_read(const char *data_dir, struct lq_revocations *set);

#endif
