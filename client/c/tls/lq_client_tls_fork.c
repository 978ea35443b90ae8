/* OpenSSL has locks for the whole process, and does nothing about them at a fork: if a client's thread
 * held one, the child would hang when it opens a client of its own. So a fork waits until no client is
 * inside of OpenSSL. Nor must exit() free OpenSSL under a thread that renews a lock. */
#include "lq_check.h"
#include "lq_client_tls_impl.h"

#include <openssl/err.h>
#include <pthread.h>

static pthread_rwlock_t fork_lock = PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;

static void before_fork(void)
{
    LQ_CHECK(pthread_rwlock_wrlock(&fork_lock) == 0);
}

static void unlock(void)
{
    LQ_CHECK(pthread_rwlock_unlock(&fork_lock) == 0);
}

/* The thread has another number here, and those that waited do not exist. */
static void in_child(void)
{
    fork_lock = (pthread_rwlock_t)PTHREAD_RWLOCK_WRITER_NONRECURSIVE_INITIALIZER_NP;
}

static void watch_forks(void)
{
    LQ_CHECK(pthread_atfork(before_fork, unlock, in_child) == 0);
}

void lq_client_tls_enter(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    LQ_CHECK(pthread_once(&once, watch_forks) == 0);
    LQ_CHECK(pthread_rwlock_rdlock(&fork_lock) == 0);
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL); /* if it fails, so does what follows */
    if (ERR_peek_error() != 0) {
        ERR_clear_error();
    }
}

void lq_client_tls_leave(void)
{
    if (ERR_peek_error() != 0) {
        ERR_clear_error();
    }
    unlock();
}
