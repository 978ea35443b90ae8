/* The data directory of a standalone server. It contains `lock`, which the running process holds,
 * and `tokens` (lq_token_state.h). A standalone server refuses a cluster node's directory, and vice
 * versa. */
#ifndef LQ_STANDALONE_DATADIR_H
#define LQ_STANDALONE_DATADIR_H

#include "lq_datadir.h"
#include "lq_token_state.h"

#include <stdbool.h>

/* Opens and locks the directory, creating it if needed, and reads the previous run's state (zeros
 * if there is none). On failure, sets dir->text, leaves nothing open and returns false. Close the
 * directory with lq_datadir_close. */
bool lq_standalone_datadir_open(struct lq_datadir *dir, const char *path,
                                struct lq_tokens *ret_tokens);

/* Durably writes the token state. On failure, sets dir->text and returns false; the file then has
 * either the old or the new content. May be called from any thread, but only one at a time. */
bool lq_standalone_datadir_write(struct lq_datadir *dir, const struct lq_tokens *tokens);

#endif
