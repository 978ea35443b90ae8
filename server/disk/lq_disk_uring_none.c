/* Replaces lq_disk_uring.c in a build without liburing. The journal worker does all writes. */
#include "lq_disk_impl.h"
#include "lq_log.h"

void lq_disk_use_uring(struct lq_disk *disk)
{
    (void)disk;
    lq_log(LQ_LOG_INFO, "the journal is written by a thread",
           LQ_TEXT("why", "loquetd was built without liburing"));
}

void lq_disk_uring_prepare(struct lq_disk *disk, uint64_t end)
{
    (void)disk;
    (void)end;
}

bool lq_disk_uring_write(struct lq_disk *disk, struct lq_disk_op *op)
{
    (void)disk;
    (void)op;
    return false;
}

void lq_disk_uring_poll(struct lq_disk *disk)
{
    (void)disk;
}

void lq_disk_uring_wait(struct lq_disk *disk)
{
    (void)disk;
}

void lq_disk_uring_close(struct lq_disk *disk)
{
    (void)disk;
}
