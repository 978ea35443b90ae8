/* The data directory of a single server: a file `lock`, held by the process that uses the directory,
 * and a file `tokens` (lq_token_state.h). A node's directory is refused, as a node refuses this one. */
#ifndef LQ_TOKENFILE_H
#define LQ_TOKENFILE_H

#include "lq_datadir.h"
#include "lq_token_state.h"

#include <stdbool.h>

/* Opens the directory, which is made if need be, takes its lock, and reads what the run before left:
 * zeros if there was none. False: see dir->text; nothing is left open. Close with lq_datadir_close. */
bool lq_tokenfile_open(struct lq_datadir *dir, const char *path, struct lq_tokens *ret_tokens);

/* Durable when it returns true. False: see dir->text; the file has the old or the new content. For
 * any one thread. */
bool lq_tokenfile_write(struct lq_datadir *dir, const struct lq_tokens *tokens);

#endif
