#include "lq_volume.h"

#include <linux/magic.h>

#ifndef OVERLAYFS_SUPER_MAGIC /* missing from older kernel headers */
#define OVERLAYFS_SUPER_MAGIC 0x794c7630
#endif

/* A tenth of the disk should be free. On a large disk, the threshold of the alert LoquetDiskLow is
 * enough. A small one also needs room for the next segment and its spare. */
#define FREE_DIVISOR  10
#define AMPLE_BYTES   (UINT64_C(1) << 30)
#define FREE_SEGMENTS 2

/* More than the files of a data directory with default options. */
#define FREE_INODES 32

/* A file system without a fixed number of blocks or inodes reports a total of 0. */
struct lq_volume lq_volume_of(const struct statfs *status, uint64_t segment_bytes)
{
    uint64_t free_bytes = status->f_bavail * (uint64_t)status->f_frsize;
    bool is_low = free_bytes < AMPLE_BYTES && status->f_bavail < status->f_blocks / FREE_DIVISOR;
    bool lacks_segments = status->f_blocks > 0 && free_bytes < FREE_SEGMENTS * segment_bytes;
    bool lacks_inodes = status->f_files > 0 && status->f_ffree < FREE_INODES;
    return (struct lq_volume){.is_in_memory =
                                  status->f_type == TMPFS_MAGIC || status->f_type == RAMFS_MAGIC,
                              .is_on_overlay = status->f_type == OVERLAYFS_SUPER_MAGIC,
                              .is_nearly_full = is_low || lacks_segments || lacks_inodes,
                              .lacks_inodes = lacks_inodes,
                              .free_bytes = free_bytes};
}
