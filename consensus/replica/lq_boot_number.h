/* A boot is one run of a node's process on one disk. Each boot has a number, which is durable
 * before any peer sees it. Peers use boot numbers to detect a disk that was rolled back to an older
 * copy. Such a disk has lost entries that the node acknowledged, so the node must not vote or count
 * toward a quorum.
 *
 *   real disk      boot 70001 | ... boot 78113 | ... boot 83090 ...
 *   old copy       boot 70001 | ... boot 74250 ...     peers know 83090, which the copy lacks
 *
 * Boot numbers grow by random steps, and the HELLO summarizes the earlier boots. A boot is "active"
 * once it may have requested to open its origin, which is the only way for its number to enter a
 * log. Restarts and votes do not make a boot active, so a rolled-back disk reports the same last
 * active boot no matter how often it restarts.
 * See docs/decisions/0025-disk-rollback-detection.md. */
#ifndef LQ_BOOT_NUMBER_H
#define LQ_BOOT_NUMBER_H

#include "lq_message.h"

#include <stdbool.h>
#include <stdint.h>

/* From this feature level on, a release stores which of its boot numbers may appear in a Raft log
 * (the active boots, see lq_boot_history.h). */
#define LQ_BOOT_ACTIVE_LEVEL 3

struct lq_boot {
    uint64_t boot;   /* the boot number; 0: no boot yet */
    uint64_t before; /* the last active boot before this one; 0: none */
    uint64_t since;  /* the first boot after `before` */
    uint64_t near;   /* bitmap: bit i is set if boot - 1 - i was also a boot */
    uint8_t level;   /* feature level of the HELLO; 0: read from the journal */
    /* Whether this boot's number may appear in a Raft log. Known only from the journal, not from a
     * HELLO. If `boot` is 0, true means that there were such boots, with unknown numbers. */
    bool is_active;
};

/* Updates `info`, which describes the latest boot of a disk, for a new boot with the number `boot`.
 */
void lq_boot_begin(struct lq_boot *info, uint64_t boot);

/* Returns a number for the next boot, at least 2 above the last one. `random` may be any value. */
uint64_t lq_boot_next(const struct lq_boot *info, uint64_t random);

/* Extracts the boot history from a HELLO. A level 1 HELLO only implies that all earlier boots had
 * lower numbers. */
struct lq_boot lq_boot_of(const struct lq_hello *hello);

/* Returns whether `boot` may be the current or an earlier boot of the disk that `info` describes.
 * May return false positives, but no false negatives. */
bool lq_boot_may_include(const struct lq_boot *info, uint64_t boot);

/* Like lq_boot_may_include, for a boot number that was found in a Raft log. Such a boot must have
 * been active. The check is stricter if the HELLO came from a release that tracks active boots. */
bool lq_boot_may_include_logged(const struct lq_boot *info, uint64_t boot);

/* Returns whether `info` explicitly lists `boot`. Unlike lq_boot_may_include, this has no false
 * positives. */
bool lq_boot_includes(const struct lq_boot *info, uint64_t boot);

#endif
