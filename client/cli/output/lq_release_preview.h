/* The preview of a bulk release, which sums the pages of GET /v1/grants. No network I/O. */
#ifndef LQ_RELEASE_PREVIEW_H
#define LQ_RELEASE_PREVIEW_H

#include "lq_locks_parser.h"

#include <stdio.h>

/* Maximum number of keys in the sample, and of holders. */
#define LQ_PREVIEW_ROWS 10

struct lq_release_preview {
    uint64_t grants, keys, waiters;
    json_t *sample; /* rows of a lock listing, oldest first */
    /* {"identity", "grants"} objects, largest first. A count omits the pages on which the identity
     * was not among the largest holders. */
    json_t *holders;
};

void lq_release_preview_init(struct lq_release_preview *preview);
void lq_release_preview_done(struct lq_release_preview *preview);

/* Adds a page. `page` must be the result of parsing `json`. */
void lq_release_preview_add(struct lq_release_preview *preview, const json_t *json,
                            const struct lq_locks_json_grants *page);

/* Prints the largest holders, the sample, and the consequences of the release. */
void lq_release_preview_print(FILE *stream, const struct lq_release_preview *preview);

#endif
