/* Intercepts writes submitted to io_uring through liburing. The submissions never reach the kernel.
 * A helper thread performs each one as an ordinary tracked write, subject to injected errors and
 * stalls, and posts the completion to the program's ring. As with real io_uring, the program keeps
 * running while its write is stalled. */
#include "faults.h"

#include <dlfcn.h>
#include <errno.h>
#include <liburing.h>
#include <pthread.h>
#include <semaphore.h>

static struct {
    int (*submit)(struct io_uring *ring);
    struct io_uring own;
    sem_t is_free, has_work;
    struct io_uring_sqe entry;
    int ring_fd;
} worker;

static void wait_for(sem_t *semaphore)
{
    while (sem_wait(semaphore) != 0) {
    }
}

static void post_completion(int result)
{
    struct io_uring_sqe *message = io_uring_get_sqe(&worker.own);
    struct io_uring_cqe *end = NULL;
    if (message != NULL) {
        io_uring_prep_msg_ring(message, worker.ring_fd, (unsigned)result, worker.entry.user_data,
                               0);
    }
    if (worker.submit(&worker.own) != 1 || io_uring_wait_cqe(&worker.own, &end) != 0 ||
        end == NULL || end->res < 0) {
        lq_faults_abort("cannot post an io_uring completion: Linux 5.18 or later is required");
    }
    io_uring_cqe_seen(&worker.own, end);
}

static void *work(void *unused)
{
    for (;;) {
        wait_for(&worker.has_work);
        struct iovec part = {(void *)(uintptr_t)worker.entry.addr, worker.entry.len};
        ssize_t n = pwritev2(worker.entry.fd, &part, 1, (off_t)worker.entry.off,
                             (int)worker.entry.rw_flags);
        post_completion(n < 0 ? -errno : (int)n);
        (void)sem_post(&worker.is_free);
    }
    return unused;
}

static void init(void)
{
    pthread_t thread;
    sigset_t all, before;
    *(void **)&worker.submit = dlsym(RTLD_NEXT, "io_uring_submit");
    (void)sem_init(&worker.is_free, 0, 1);
    (void)sem_init(&worker.has_work, 0, 0);
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    if (io_uring_queue_init(2, &worker.own, 0) != 0 ||
        pthread_create(&thread, NULL, work, NULL) != 0) {
        lq_faults_abort("cannot create the io_uring helper's ring or thread");
    }
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}

int io_uring_submit(struct io_uring *ring)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    struct io_uring_sq *queue = &ring->sq;
    const struct io_uring_sqe *entry = &queue->sqes[queue->sqe_head & queue->ring_mask];
    (void)pthread_once(&once, init);
    if (!lq_faults_active()) {
        return worker.submit(ring);
    }
    if (queue->sqe_tail - queue->sqe_head != 1 || entry->opcode != IORING_OP_WRITE ||
        entry->flags != 0) {
        lq_faults_abort("io_uring: only one plain write per submission is supported");
    }
    wait_for(&worker.is_free);
    worker.entry = *entry;
    worker.ring_fd = ring->ring_fd;
    queue->sqe_tail = queue->sqe_head;
    (void)sem_post(&worker.has_work);
    return 1;
}
