/* Helpers for running threads alongside the event loop. */
#ifndef LQ_THREAD_H
#define LQ_THREAD_H

#include <pthread.h>
#include <uv.h>

/* Starts a thread with all signals blocked, because the event loop handles them. Returns 0 or an
 * errno. */
int lq_thread_start(pthread_t *ret_thread, void *(*run)(void *), void *argument);

/* Returns the description of an error of lq_thread_start. */
const char *lq_thread_error_text(int error);

/* Calls `work` on a new thread, and then `on_done` from the event loop. The loop stays alive until
 * then. If no thread can be created, `work` runs inside this call. This function avoids libuv's
 * thread pool, which aborts the process if it cannot create a thread. */
void lq_thread_offload(uv_loop_t *loop, void (*work)(void *), void (*on_done)(void *),
                       void *context);

#endif
