/* Detects that a client is being used in a forked child of the process that opened it. */
#include "lq_fork.h"

#include "lq_check.h"

#include <pthread.h>

/* `generation` needs no lock. It changes only in a child right after fork, when the child has a
 * single thread. */
static unsigned generation = 1;

static void enter_child(void)
{
    generation++;
}

static void watch_forks(void)
{
    LQ_CHECK(pthread_atfork(NULL, NULL, enter_child) == 0);
}

unsigned lq_fork_generation(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    LQ_CHECK(pthread_once(&once, watch_forks) == 0);
    return generation;
}

bool lq_fork_is_current(unsigned number)
{
    return number == generation;
}
