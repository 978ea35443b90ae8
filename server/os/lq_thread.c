/* Starts threads that run alongside the event loop. */
#include "lq_thread.h"

#include "lq_check.h"
#include "lq_mem.h"

#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>

struct task {
    void (*work)(void *);
    void (*on_done)(void *);
    void *context;
    uv_async_t finished;
    pthread_t thread;
    bool has_thread;
};

int lq_thread_start(pthread_t *ret_thread, void *(*run)(void *), void *argument)
{
    sigset_t all, before;
    int error;
    LQ_CHECK(sigfillset(&all) == 0 && pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
    error = pthread_create(ret_thread, NULL, run, argument);
    LQ_CHECK(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
    return error;
}

const char *lq_thread_error_text(int error)
{
    return error == EPERM || error == ENOSYS
               ? "a sandbox denies the system call clone3 or clone; allow it"
               : strerror(error);
}

static void *run_task(void *argument)
{
    struct task *task = argument;
    task->work(task->context);
    LQ_CHECK(uv_async_send(&task->finished) == 0);
    return NULL;
}

static void on_closed(uv_handle_t *handle)
{
    lq_free(handle->data);
}

static void on_finished(uv_async_t *async)
{
    struct task *task = async->data;
    LQ_CHECK(!task->has_thread || pthread_join(task->thread, NULL) == 0);
    uv_close((uv_handle_t *)async, on_closed);
    task->on_done(task->context);
}

void lq_thread_offload(uv_loop_t *loop, void (*work)(void *), void (*on_done)(void *),
                       void *context)
{
    struct task *task = lq_malloc(sizeof *task);
    *task = (struct task){.work = work, .on_done = on_done, .context = context};
    LQ_CHECK(uv_async_init(loop, &task->finished, on_finished) == 0);
    task->finished.data = task;
    task->has_thread = lq_thread_start(&task->thread, run_task, task) == 0;
    if (!task->has_thread) {
        (void)run_task(task);
    }
}
