/* Helpers for running threads alongside the event loop. */
#ifndef LQ_THREAD_H
#define LQ_THREAD_H

#include <pthread.h>
#include <uv.h>

/* Starts a thread with all signals blocked, because the event loop handles them. Returns 0 or an
 * errno. */
int lq_thread_start(pthread_t *ret_thread, void *(*run)(void *), void *argument);

/* Calls `work` on a new thread, and then `on_done` from the loop, which stays alive until then. If
 * no thread can be created, `work` runs inside this call. libuv's thread pool is not used because
 * it would abort the process in that case. */
void lq_thread_offload(uv_loop_t *loop, void (*work)(void *), void (*on_done)(void *),
                       void *context);

#endif
