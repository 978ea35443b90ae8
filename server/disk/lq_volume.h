/* Describes the file system of a data directory, so that a node can warn before it is affected. */
#ifndef LQ_VOLUME_H
#define LQ_VOLUME_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/vfs.h>

#define LQ_VOLUME_BACKUP_FIRST                                                                     \
    ". Stopping a container can erase the directory, so first save a backup outside it"
#define LQ_VOLUME_MEMORY_ADVICE                                                                    \
    "stop the server, and move the directory to a disk" LQ_VOLUME_BACKUP_FIRST
#define LQ_VOLUME_OVERLAY_ADVICE                                                                   \
    "stop the server, and move the directory to a volume" LQ_VOLUME_BACKUP_FIRST
#define LQ_VOLUME_FULL_ADVICE "free some space, but delete nothing in the data directory"

struct lq_volume {
    bool is_in_memory;  /* tmpfs or ramfs */
    bool is_on_overlay; /* usually a container's writable layer */
    bool is_nearly_full;
    bool lacks_inodes; /* implies `is_nearly_full` */
    uint64_t free_bytes;
};

struct lq_volume lq_volume_of(const struct statfs *status, uint64_t segment_bytes);

#endif
