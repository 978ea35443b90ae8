/* Records in the data directory how many revocations a server enforces, so that its next start can
 * detect a truncated --revoked file. The record is a file of its own, which earlier releases ignore.
 * These functions block, and may run on any thread. */
#ifndef LQ_REVOCATION_RECORD_H
#define LQ_REVOCATION_RECORD_H

#include "lq_trust_store.h"

/* Returns the recorded number, or 0 if there is no record or no data directory. */
size_t lq_revocation_record_read(const struct lq_config *config);

/* Records `n` durably, if there is a data directory. Returns 0 or an errno. */
int lq_revocation_record_write(const struct lq_config *config, size_t n);

/* Fails if the --revoked file of `trust` was empty although `n_before` revocations were in force. */
bool lq_revocation_record_check(const struct lq_config *config, const struct lq_trust_store *trust,
                                size_t n_before, struct lq_config_error *ret_error);

#endif
