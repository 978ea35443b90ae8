/* Makes the use of OpenSSL safe across fork and exit. OpenSSL has process-wide locks and no fork
 * handlers. If a client's thread held one of those locks at a fork, the child would deadlock when
 * it opened its own client. A fork therefore waits until no client is inside OpenSSL. OpenSSL's
 * atexit handler is disabled, so that exit() does not free its state under a thread that is
 * renewing a lock. */
#include "lq_check.h"
#include "lq_client_tls_impl.h"

#include <openssl/err.h>
#include <pthread.h>

static struct {
    pthread_rwlock_t rwlock;
    /* Held while taking `rwlock`, so that new readers cannot starve a fork. Only glibc has locks that
     * prefer writers. */
    pthread_mutex_t gate;
} fork_lock = {PTHREAD_RWLOCK_INITIALIZER, PTHREAD_MUTEX_INITIALIZER};

static void lock(int (*take)(pthread_rwlock_t *))
{
    LQ_CHECK(pthread_mutex_lock(&fork_lock.gate) == 0);
    LQ_CHECK(take(&fork_lock.rwlock) == 0);
    LQ_CHECK(pthread_mutex_unlock(&fork_lock.gate) == 0);
}

static void before_fork(void)
{
    lock(pthread_rwlock_wrlock);
}

static void unlock(void)
{
    LQ_CHECK(pthread_rwlock_unlock(&fork_lock.rwlock) == 0);
}

/* Runs in the child after a fork. Reinitializes `fork_lock` instead of unlocking it, because the
 * thread that holds it has a different ID in the child, and the threads waiting for it do not exist
 * there. */
static void in_child(void)
{
    fork_lock.rwlock = (pthread_rwlock_t)PTHREAD_RWLOCK_INITIALIZER;
    fork_lock.gate = (pthread_mutex_t)PTHREAD_MUTEX_INITIALIZER;
}

static void watch_forks(void)
{
    LQ_CHECK(pthread_atfork(before_fork, unlock, in_child) == 0);
}

void lq_client_tls_enter(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    LQ_CHECK(pthread_once(&once, watch_forks) == 0);
    lock(pthread_rwlock_rdlock);
    /* If initialization fails, the following OpenSSL calls report the error. */
    (void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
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
