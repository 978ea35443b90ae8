/* Watches the file system of the data directory, and logs its warnings. After the start, a thread
 * measures it, because statfs can block on a network or FUSE mount. */
#include "lq_log.h"
#include "lq_node_impl.h"
#include "lq_thread.h"

#define MEASURE_MS  2000
#define FULL_LOG_MS 600000

static void measure(void *context)
{
    struct lq_node *node = context;
    if (statfs(node->dir.path, &node->volume.measured) != 0) {
        node->volume.measured = (struct statfs){0};
    }
    node->volume.lacks_identity = lq_datadir_is_lost(&node->dir);
}

bool lq_node_volume_check_lost(struct lq_node *node)
{
    if (!node->volume.is_lost && node->dir.has_identity && lq_datadir_is_lost(&node->dir)) {
        node->volume.is_lost = true;
        lq_log(LQ_LOG_ERROR, "the data directory was deleted or moved: nothing is stored any more",
               LQ_TEXT("data_dir", node->dir.path),
               LQ_TEXT("advice", "if other voters have a quorum, replace this node. Do not restart "
                                 "your only server on an empty directory, because it would grant "
                                 "held locks again (docs/install/servers.md)"));
    }
    return node->volume.is_lost;
}

static void on_measured(void *context)
{
    struct lq_node *node = context;
    struct lq_node_volume *volume = &node->volume;
    volume->latest = lq_volume_of(&volume->measured, node->config->segment_bytes);
    volume->measure_at_ms = node->now_ms + MEASURE_MS;
    if (volume->lacks_identity) {
        (void)lq_node_volume_check_lost(node); /* the file may have been written meanwhile */
    }
    if (!volume->latest.is_nearly_full) {
        volume->log_at_ms = 0;
    } else if (node->now_ms >= volume->log_at_ms) {
        volume->log_at_ms = node->now_ms + FULL_LOG_MS;
        lq_log(LQ_LOG_WARN, "the disk is nearly full", LQ_TEXT("data_dir", node->dir.path),
               LQ_TEXT("lacks", volume->latest.lacks_inodes ? "inodes" : "space"),
               LQ_NUMBER("free_bytes", volume->latest.free_bytes),
               LQ_TEXT("advice", LQ_VOLUME_FULL_ADVICE));
    }
}

void lq_node_volume_start(struct lq_node *node, uv_loop_t *loop)
{
    node->volume.loop = loop;
    measure(node);
    on_measured(node);
    if (node->volume.latest.is_in_memory) {
        lq_log(LQ_LOG_WARN, "the data directory is in memory (tmpfs), so a reboot erases it",
               LQ_TEXT("data_dir", node->dir.path), LQ_TEXT("advice", LQ_VOLUME_MEMORY_ADVICE));
    }
    if (node->volume.latest.is_on_overlay) {
        lq_log(LQ_LOG_WARN,
               "the data directory is on overlayfs, so replacing the container erases it",
               LQ_TEXT("data_dir", node->dir.path), LQ_TEXT("advice", LQ_VOLUME_OVERLAY_ADVICE));
    }
}

void lq_node_volume_iterate(struct lq_node *node)
{
    if (node->now_ms >= node->volume.measure_at_ms) {
        node->volume.measure_at_ms = LQ_NEVER;
        lq_thread_offload(node->volume.loop, measure, on_measured, node);
    }
}
