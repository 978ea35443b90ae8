/* Records in the data directory which revocations a server enforces, so that a truncated --revoked
 * file lifts none at its next start. These functions block, and may run on any thread. */
#ifndef LQ_REVOCATION_RECORD_H
#define LQ_REVOCATION_RECORD_H

#include "lq_trust_store.h"

/* Returns whether there is a record, which is the case once a server has run with --revoked. */
bool lq_revocation_record_exists(const struct lq_config *config);

/* Returns the number of recorded revocations, or 0 if there is no record or no data directory. */
size_t lq_revocation_record_count(const struct lq_config *config);

/* Adds the recorded revocations to `trust`, which must not be shared yet, unless --revoked is unset.
 * Returns whether any of them was missing. */
bool lq_revocation_record_restore(const struct lq_config *config, struct lq_trust_store *trust);

/* Returns whether `trust` has every recorded revocation. */
bool lq_revocation_record_is_enforced(const struct lq_config *config,
                                      const struct lq_trust_store *trust);

/* Records the revocations of `trust` durably, if there is a data directory. Returns 0 or an errno. */
int lq_revocation_record_write(const struct lq_config *config, const struct lq_trust_store *trust);

/* Fails if the --revoked file of `trust` was empty although `n_before` revocations were in force. */
bool lq_revocation_record_check(const struct lq_config *config, const struct lq_trust_store *trust,
                                size_t n_before, struct lq_config_error *ret_error);

#endif
