/* The blocking client: one driver, and the threads that share it.
 *
 * A thread that makes a call takes the mutex, submits its request, and writes it to the socket
 * itself. Then it waits for its outcome. If nobody polls the sockets, it polls, and gives other
 * threads the outcomes that come in; else it sleeps until it gets its own. So a single thread needs
 * no other, and for a thousand threads one poll is enough.
 *
 *              nobody polls             its outcome came
 *     submit ----------------> polls ----------------------> leaves: if others wait, the worker
 *        |                       ^                             ^     polls from now on
 *        |                       | nobody polls, and           |
 *        | somebody polls        | the worker is busy          |
 *        '--------------------> sleeps ------------------------'
 *
 * The worker is the client's own thread (lq_worker.c). It rests while nobody waits, or while a
 * caller polls. It polls for callers that sleep, and for automatic renewals and releases of late
 * grants. It runs callbacks, without the mutex; meanwhile a caller polls in its place. Names are
 * looked up again in another thread (lq_dns_refresh.h), since that may take long.
 *
 * All share one alarm. It is set to the earliest time at which something is due, and not moved to a
 * later time before it rings. So requests that are answered in time cost no system call for the
 * alarm. */
#ifndef LQ_CLIENT_H
#define LQ_CLIENT_H

#include "lq_driver.h"
#include "lq_fork.h"
#include "lq_list.h"

#include <pthread.h>

struct lq_dns_refresh;

struct loquet_client {
    unsigned process;      /* the process that opened it (lq_fork.h); never changes */
    pthread_mutex_t mutex; /* guards all of this, and the client's tickets and cancels */
    struct lq_driver driver;
    int alarm_fd, wake_fd, worker_fd; /* the last two: eventfds that wake the poller, the worker */
    uint64_t alarm_ms;                /* what the alarm is set to */

    bool polling;            /* somebody polls the sockets */
    bool woken;              /* and was told to look again */
    uint64_t polled_changes; /* what it polls for, see lq_driver.changes */

    struct lq_list callers; /* threads whose outcome has not come */
    size_t n_inside;        /* threads in a call */
    struct lq_list tickets;

    pthread_t worker;
    bool worker_idle;                  /* it waits to be nudged */
    bool busy;                         /* it can't poll: it runs a callback, or has ended */
    struct lq_list lost;               /* tickets whose callback it has to run */
    struct loquet_ticket *in_callback; /* whose callback runs now */

    struct lq_dns_refresh *lookup; /* of names, under way; NULL: none */

    bool closing;
    uint64_t close_by_ms;   /* when closing must end; LQ_NEVER while not closing */
    pthread_cond_t changed; /* a call or a callback is over, or the worker has ended */

    struct loquet_client *abandoned; /* in a child that closed it: the next such client */
};

/* Gives up acquires; guarded by the client's mutex. */
struct loquet_cancel {
    struct loquet_client *client;
    struct lq_list callers; /* acquires under way with it */
    bool fired;
};

/* What a call belongs to besides its client. NULL: nothing. */
struct lq_call_context {
    struct loquet_cancel *cancel;
    struct lq_lock_state
        *lock_state; /* being released or renewed; gets the outcome as soon as it comes */
    bool is_legacy;  /* a call of 0.1.0, which knows no LOQUET_DENIED */
};

/* See loquet_open_with; the options are of this library's size. Takes `tls` (or NULL), also when it
 * fails. */
struct loquet_client *lq_client_open(const struct loquet_options *options,
                                     struct lq_client_tls *tls, struct loquet_why *ret_why);

/* Whether it was opened before this process was forked. Then nothing else of it may be touched, not
 * even its mutex: all calls refuse. */
static inline bool lq_client_is_inherited(const struct loquet_client *client)
{
    return !lq_fork_is_current(client->process);
}

/* Take the mutex, and give it back. lq_client_unlock makes sure that somebody polls if anybody
 * waits. */
void lq_client_lock(struct loquet_client *client);
void lq_client_unlock(struct loquet_client *client);

/* Does what can be done without blocking: a turn of the driver, outcomes to their callers, lost
 * leases to their tickets. */
void lq_client_turn(struct loquet_client *client);

/* Polls once, without holding the mutex, and does a turn. Nobody else may be polling. */
void lq_client_poll(struct loquet_client *client);

/* Submits a request and waits for its outcome, mostly without holding the mutex. Returns the
 * outcome's result (lq_api_args_result), or INVALID without outcome; fills `ret_why` (or NULL). */
enum loquet_result lq_client_run(struct loquet_client *client, struct lq_order *params,
                                 const struct lq_call_context *call,
                                 struct lq_operation_outcome *ret_outcome,
                                 struct loquet_why *ret_why);

/* Between these two calls a loquet_close in another thread does not free the client. */
void lq_client_enter(struct loquet_client *client);
void lq_client_leave(struct loquet_client *client);

/* Whether anybody waits for bytes. */
bool lq_client_has_to_poll(const struct loquet_client *client);

/* Makes the worker look for work. */
void lq_client_wake_worker(struct loquet_client *client);

/* Starts a thread with all signals blocked: signals are for the program's own threads. Returns what
 * pthread_create does. */
int lq_client_start_thread(pthread_t *ret_thread, void *(*run)(void *), void *argument);

/* The worker (lq_worker.c), a thread's function; `argument` is the client. */
void *lq_worker_main(void *argument);

#endif
