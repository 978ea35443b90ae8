/* A workload in which many threads, called users, share one blocking client. Each user records its
 * requests and their results in the history format of tests/support/judge/history.py. In that history, a
 * user appears as a client with its own logical connection, which ends whenever an outcome is
 * unknown. */
#ifndef LQ_THREADED_WORKLOAD_H
#define LQ_THREADED_WORKLOAD_H

#include "loquet.h"

#include <pthread.h>
#include <stdio.h>

enum lq_user_kind {
    LQ_USER_CHURN,  /* uses many keys, without contention */
    LQ_USER_HOT,    /* waits for a few contended keys */
    LQ_USER_POLL,   /* tries the contended keys without waiting */
    LQ_USER_LONG,   /* holds a lock with automatic renewal, and sometimes abandons it */
    LQ_USER_RENEW,  /* holds a lock with manual renewal */
    LQ_USER_CANCEL, /* waits, then cancels */
    /* releases its lock through a new ticket from loquet_ticket_make, not through the ticket that
     * the acquire returned */
    LQ_USER_FOREIGN,
    LQ_USER_KINDS,
};

/* The state shared by all workload threads. */
struct lq_users {
    struct loquet_client *client;
    FILE *history;
    const char *prefix; /* prefix of all keys */
    int64_t offset_ns;  /* CLOCK_MONOTONIC minus CLOCK_BOOTTIME */
    volatile bool is_over;
};

struct lq_user {
    struct lq_users *all;
    enum lq_user_kind kind;
    unsigned number, conn;
    uint64_t random;
    uint64_t n_owners;
    pthread_t thread;
    /* The lock that this thread currently holds. */
    struct loquet_ticket *ticket;
    char key[64];
    uint64_t token, ends_ms; /* as last recorded in the history */
    uint64_t asked;          /* when the acquire was sent */
    uint32_t lease_s;
    volatile int loss; /* an enum loquet_loss, or 0; written by the library's thread */
};

/* Returns CLOCK_MONOTONIC in nanoseconds. */
uint64_t lq_user_now(void);

/* Returns a random number below `n`. */
uint64_t lq_user_draw(struct lq_user *user, uint64_t n);

void lq_user_sleep_ms(uint64_t ms);

/* ---- Recording the history (threaded_workload_history.c). */

void lq_record_open(struct lq_user *user);

/* Records the end of this thread's logical connection in the history. That is how the history
 * represents an unknown outcome or a lost lock. The real connection stays open. */
void lq_record_close(struct lq_user *user, const char *why);

/* These functions call the library, and record an event before and after the call. */
enum loquet_result lq_record_acquire(struct lq_user *user, uint32_t wait_ms,
                                     struct loquet_cancel *cancel);
enum loquet_result lq_record_release(struct lq_user *user, struct loquet_ticket *ticket);
enum loquet_result lq_record_renew(struct lq_user *user);

/* If the library has automatically renewed this thread's lock since the last check, records the
 * renewal in the history. */
void lq_record_auto_renewal(struct lq_user *user);

/* Records that the library reported this thread's lock as lost. */
void lq_record_loss(struct lq_user *user);

/* Records that the user abandons an auto-renewed lock, which is left to expire. */
void lq_record_abandon(struct lq_user *user);

/* ---- The main function of a workload thread (threaded_workload_behaviors.c). */

void *lq_user_main(void *argument);

#endif
