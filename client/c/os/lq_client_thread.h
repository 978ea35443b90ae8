/* Starts the library's threads. */
#ifndef LQ_CLIENT_THREAD_H
#define LQ_CLIENT_THREAD_H

#include "lq_check.h"

#include <pthread.h>
#include <signal.h>

/* Starts a thread with all signals blocked, so that signals go to the application's threads.
 * Returns the result of pthread_create. */
static inline int lq_client_thread_start(pthread_t *ret_thread, void *(*run)(void *),
                                         void *argument)
{
    sigset_t all, before;
    int code;

    LQ_CHECK(sigfillset(&all) == 0);
    LQ_CHECK(pthread_sigmask(SIG_SETMASK, &all, &before) == 0);
    code = pthread_create(ret_thread, NULL, run, argument);
    LQ_CHECK(pthread_sigmask(SIG_SETMASK, &before, NULL) == 0);
    return code;
}

#endif
