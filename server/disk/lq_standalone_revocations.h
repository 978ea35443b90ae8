/* The file in which a standalone server keeps its revocations: the encoded set (lq_revocation.h),
 * followed by its XXH3 checksum. These functions block, and may run on any thread. They return 0 or
 * an errno. */
#ifndef LQ_STANDALONE_REVOCATIONS_H
#define LQ_STANDALONE_REVOCATIONS_H

#include "lq_revocation.h"

#define LQ_STANDALONE_REVOCATIONS "revocations.subjects"

/* Reads into an empty set, which the caller frees even on failure. A missing file is an empty set,
 * and a damaged one is EBADMSG. */
int lq_standalone_revocations_read(const char *data_dir, struct lq_revocations *set);

/* Replaces the file atomically and durably. */
int lq_standalone_revocations_write(const char *data_dir, const struct lq_revocations *set);

#endif
