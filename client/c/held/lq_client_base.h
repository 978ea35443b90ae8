/* The part of a client that the blocking and the libuv client share: the driver, the events, the
 * locks, the alarm and the progress of closing. It is not thread-safe. */
#ifndef LQ_CLIENT_BASE_H
#define LQ_CLIENT_BASE_H

#include "lq_fork.h"
#include "lq_poll_driver.h"
#include "lq_pool_cache.h"
#include "lq_reporter.h"

#define LQ_CLIENT_BASE_BUCKETS 256

struct lq_client_base {
    unsigned process; /* lq_fork_generation() of the opening process; constant */
    struct lq_driver driver;
    struct lq_reporter reporter;
    struct lq_list locks; /* the states of all tickets, linked through `in_client` */
    /* those that this client has acquired, to recognize an acquire that fails because of them */
    struct lq_list by_key[LQ_CLIENT_BASE_BUCKETS];
    struct lq_pool_cache pools; /* has its own mutex, so an inherited client must not use it */
    int alarm_fd;               /* a timerfd, or -1 if no descriptor was left */
    uint64_t alarm_ms;          /* when the alarm is due; set it to 0 once it has fired */
    bool closing;
    uint64_t close_by_ms; /* deadline for closing; LQ_NEVER unless the client is closing */
};

/* Takes ownership of `tls`, which may be NULL. The struct must not move afterwards. */
void lq_client_base_init(struct lq_client_base *base, struct lq_client_tls *tls);

/* Closes all descriptors. No lock may still be renewed. */
void lq_client_base_done(struct lq_client_base *base);

/* Returns why a client that was just initialized cannot work (lq_kernel.h), or NULL if it can. */
const char *lq_client_base_check(const struct lq_client_base *base);

static inline struct lq_core *lq_client_base_core(const struct lq_client_base *base)
{
    return base->driver.cluster.core;
}

/* Returns whether this process inherited the client through fork. If so, every call must fail. */
static inline bool lq_client_base_is_inherited(const struct lq_client_base *base)
{
    return !lq_fork_is_current(base->process);
}

/* Returns whether a call must fail with LOQUET_INVALID, because the client is inherited or `problem`
 * is not NULL. If so, stores the reason in `ret_why`, which may be NULL. It needs no mutex. */
bool lq_client_base_refuses(const struct lq_client_base *base, const char *problem,
                            struct loquet_why *ret_why);

/* Makes the alarm fire at `due_ms` at the latest. A pending alarm is never postponed, so requests
 * that are answered in time cost no system call. */
void lq_client_base_set_alarm(struct lq_client_base *base, uint64_t due_ms, uint64_t now_ms);

/* Marks the locks with this token as lost, because a test double has taken them away. */
void lq_client_base_revoke(struct lq_client_base *base, uint64_t token);

/* Starts closing: stops all renewals, rejects new requests and cancels those in progress. */
void lq_client_base_shut(struct lq_client_base *base);

/* Postpones the deadline for closing, if there is one, so that a release that starts now can finish. */
void lq_client_base_allow_release(struct lq_client_base *base);

#endif
