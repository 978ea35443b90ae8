/* Lives: the runs of a node's process over one disk. Each has a boot number, which is durable before
 * any peer hears of it. Peers use these numbers to detect a disk that was rolled back to an older
 * copy. Such a disk has lost what the node acknowledged since, so it must neither vote nor count.
 *
 *   disk           life 70001 | ... life 78113 | ... life 83090 ...
 *   copy of it     life 70001 | ... life 74250 ...       the others know 83090: it is none of these
 *
 * Numbers grow by random steps, and the hello summarizes the earlier lives. A life is "active" once
 * it may have asked to open its origin, the only way for its number to enter a log. Restarts and
 * votes make no life active, so a copy names the same last active life however often it starts.
 * See docs/decisions/0025-lives-and-hellos.md. */
#ifndef LQ_BOOT_H
#define LQ_BOOT_H

#include "lq_message.h"

#include <stdbool.h>
#include <stdint.h>

/* Programs that know this feature level record which lives are active (lq_boot_history.h). */
#define LQ_BOOT_ACTIVE_LEVEL 3

struct lq_boot {
    uint64_t boot;   /* its number; 0: there was none yet */
    uint64_t before; /* the last active life before it, 0: there is none */
    uint64_t since;  /* the first life after that one */
    uint64_t near;   /* bit i: boot - 1 - i was a life, too */
    uint8_t level;   /* of the hello that described this life; 0: it comes from the journal */
    bool is_active;  /* journal only; with boot 0: active lives with unknown numbers came before */
};

/* A life with this number begins on the disk on which `life` was the last one, or still is. */
void lq_boot_begin(struct lq_boot *info, uint64_t boot);

/* A number for the life that follows, at least 2 above the last; `random` is any number. */
uint64_t lq_boot_next(const struct lq_boot *info, uint64_t random);

/* What a hello tells. The first form tells no more than that all earlier lives had lower numbers. */
struct lq_boot lq_boot_of(const struct lq_hello *hello);

/* Whether a life with that number may have been on the same disk: it is this one, or an earlier one.
 * True for all that were. */
bool lq_boot_may_include(const struct lq_boot *info, uint64_t boot);

/* The same for a life that a log records, and that therefore was active. Stricter if the hello came
 * from a program that tracks active lives. */
bool lq_boot_may_include_logged(const struct lq_boot *info, uint64_t boot);

/* Whether it surely was: for numbers of lives that are none of this disk. */
bool lq_boot_includes(const struct lq_boot *info, uint64_t boot);

#endif
