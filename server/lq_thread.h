/* Threads beside the event loop. */
#ifndef LQ_THREAD_H
#define LQ_THREAD_H

#include <pthread.h>
#include <uv.h>

/* Starts a thread with all signals blocked, since they belong to the loop. Returns 0 or an errno. */
int lq_thread_start(pthread_t *ret_thread, void *(*run)(void *), void *argument);

/* Calls `work` on a new thread, and then `on_done` from the loop, which stays alive until then. If no
 * thread can be created, `work` runs inside this call; libuv's pool would abort the process. */
void lq_thread_offload(uv_loop_t *loop, void (*work)(void *), void (*on_done)(void *),
                       void *context);

#endif
