/* Tells from the environment which keys the enclosing `loquet run` processes hold. The innermost one
 * has set LOQUET_KEY_1 and so on. LOQUET_OUTER_KEYS has hashes of the keys of all others, because
 * the keys themselves could exceed the size limit of a variable. */
#ifndef LQ_ENCLOSING_RUNS_H
#define LQ_ENCLOSING_RUNS_H

#include <stdbool.h>

/* Returns true if an enclosing run was started with this key. */
bool lq_enclosing_runs_hold(const char *key);

/* Adds the keys of the innermost run to LOQUET_OUTER_KEYS. Call this before replacing them. Returns
 * false and sets errno on failure. */
bool lq_enclosing_runs_export(void);

#endif
