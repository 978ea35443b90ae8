/* Tests a client that is inherited through fork. Calls in the child fail with an error message,
 * whatever other threads were doing at the fork, and the parent is not affected. */
#include "blocking_fixture.h"
#include "forked_child.h"
#include "idle_threads.h"
#include "loquet.h"
#include "lq_test.h"

#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define THREADS 6
#define FORKS   60

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

/* Runs `job` in a child process, and fails the test if the child fails. Forks whatever the other
 * threads are doing, so `job` must not allocate memory (see idle_threads.h). */
static void in_child_at_once(void (*job)(void *context), void *context)
{
    int status;
    pid_t pid = fork();

    if (pid == 0) {
        (void)alarm(CHILD_S);
        job(context);
        _exit(0);
    }
    ck_assert_int_gt(pid, 0);
    ck_assert_int_eq(waitpid(pid, &status, 0), pid);
    ck_assert_int_eq(status, 0);
}

/* Like in_child_at_once, but first waits for the other threads, so that `job` may allocate. */
static void in_child(void (*job)(void *context), void *context)
{
    await_idle_threads();
    in_child_at_once(job, context);
}

static enum loquet_result acquire(struct loquet_client *from, const char *key, uint32_t wait_ms,
                                  struct loquet_ticket **ret_ticket, struct loquet_why *ret_why)
{
    struct loquet_request request = {.key = key, .wait_ms = wait_ms, .lease_s = 5};
    return loquet_acquire(from, &request, ret_ticket, ret_why);
}

static struct loquet_ticket *take(const char *key)
{
    struct loquet_ticket *ticket = NULL;
    ck_assert_int_eq(acquire(client, key, 0, &ticket, NULL), LOQUET_ACQUIRED);
    return ticket;
}

static void must_refuse(enum loquet_result result, struct loquet_why *why)
{
    MUST(result == LOQUET_INVALID);
    MUST(strstr(why->text, "before fork") != NULL && why->endpoint[0] == '\0');
    why->text[0] = '\0';
}

/* ---- Calling every function on an inherited client, ticket or cancel handle. */

static void use_ticket(struct loquet_ticket *ticket)
{
    struct loquet_why why = {0};

    must_refuse(loquet_release(ticket, &why), &why);
    must_refuse(loquet_renew(ticket, 5, &why), &why);
    MUST(loquet_release(ticket, NULL) == LOQUET_INVALID);
    MUST(!loquet_keep(ticket, NULL, NULL));
    MUST(!loquet_ticket_is_held(ticket));
    MUST(loquet_ticket_ends_ms(ticket) == 0);
    MUST(strcmp(loquet_ticket_key(ticket, NULL), "k") == 0);
}

static void use_all(void *context)
{
    struct loquet_ticket *ticket = context, *other = NULL, *made;
    struct loquet_cancel *cancel = loquet_cancel_new(client);
    struct loquet_why why = {0};
    uint64_t unused;

    must_refuse(acquire(client, "k", 0, &other, &why), &why);
    must_refuse(acquire(client, "free", 5000, &other, &why), &why);
    must_refuse(loquet_ping(client, &unused, &why), &why);
    MUST(other == NULL);
    use_ticket(ticket);
    MUST(loquet_ticket_lease_s(ticket) == 5);
    made = loquet_ticket_make(client, "k", 0, loquet_ticket_token(ticket));
    use_ticket(made);
    loquet_cancel_fire(cancel);
    loquet_ticket_free(made);
    loquet_close(client);
    loquet_ticket_free(ticket);
    loquet_cancel_free(cancel);
}

LQ_TEST(calls_on_an_inherited_client_fail)
{
    struct loquet_ticket *ticket = take("k");

    ck_assert(loquet_keep(ticket, NULL, NULL));
    in_child(use_all, ticket);
    ck_assert(loquet_ticket_is_held(ticket));
    ck_assert_int_eq(loquet_release(ticket, NULL), LOQUET_RELEASED);
    loquet_ticket_free(ticket);
}

/* ---- A forked child that opens its own client and then forks again. */

#ifndef __SANITIZE_THREAD__ /* TSan does not allow threads in a forked child */
static void use_both(void *context)
{
    struct loquet_ticket *ticket = NULL;
    MUST(acquire(client, "k", 0, &ticket, NULL) == LOQUET_INVALID);
    MUST(acquire(context, "k", 0, &ticket, NULL) == LOQUET_INVALID);
    loquet_close(context);
    loquet_close(client);
}

static void open_another(void *unused)
{
    struct loquet_client *own = open_client(server.endpoint, NULL);
    struct loquet_ticket *ticket = NULL;

    (void)unused;
    MUST(own != NULL && acquire(own, "k", 0, &ticket, NULL) == LOQUET_ACQUIRED);
    MUST(loquet_keep(ticket, NULL, NULL));
    in_child(use_both, own);
    MUST(loquet_ticket_is_held(ticket));
    MUST(loquet_release(ticket, NULL) == LOQUET_RELEASED);
    loquet_ticket_free(ticket);
    loquet_close(own);
}

LQ_TEST(a_child_can_open_its_own_client)
{
    in_child(open_another, NULL);
}
#endif

/* ---- Forks while other threads are in calls. */

static atomic_bool is_over;

static void *work(void *context)
{
    char key[16];
    unsigned long n = 0;

    (void)snprintf(key, sizeof key, "k%d", *(int *)context);
    while (!atomic_load(&is_over)) {
        struct loquet_ticket *ticket = take(key);
        ck_assert(loquet_keep(ticket, NULL, NULL));
        ck_assert_int_eq(loquet_release(ticket, NULL), LOQUET_RELEASED);
        loquet_ticket_free(ticket);
        n++;
    }
    ck_assert_uint_gt(n, 0);
    return NULL;
}

static void use_and_close(void *context)
{
    struct loquet_ticket *ticket = NULL;

    MUST(!loquet_ticket_is_held(context));
    MUST(acquire(client, "k", 0, &ticket, NULL) == LOQUET_INVALID);
    loquet_ticket_free(context);
    loquet_close(client);
}

LQ_TEST(fork_while_other_threads_are_in_calls)
{
    pthread_t threads[THREADS];
    int numbers[THREADS];
    struct loquet_ticket *ticket = take("mine");

    ck_assert(loquet_keep(ticket, NULL, NULL));
    for (int i = 0; i < THREADS; i++) {
        numbers[i] = i;
        ck_assert_int_eq(pthread_create(&threads[i], NULL, work, &numbers[i]), 0);
    }
    for (int i = 0; i < FORKS; i++) {
        in_child_at_once(use_and_close, ticket);
    }
    atomic_store(&is_over, true);
    for (int i = 0; i < THREADS; i++) {
        ck_assert_int_eq(pthread_join(threads[i], NULL), 0);
    }
    ck_assert_int_eq(loquet_release(ticket, NULL), LOQUET_RELEASED);
    loquet_ticket_free(ticket);
}

/* ---- daemon() and exec. */

#ifndef __SANITIZE_THREAD__
static void become_daemon(void *context)
{
    const int *fds = context;
    struct loquet_client *early = open_client(server.endpoint, NULL);
    struct loquet_ticket *ticket = NULL;
    struct loquet_why why = {0};

    MUST(early != NULL && daemon(1, 1) == 0);
    (void)alarm(CHILD_S);
    (void)acquire(early, "k", 1000, &ticket, &why);
    MUST(write(fds[1], why.text, strlen(why.text)) > 0);
}

LQ_TEST(calls_fail_after_daemonizing)
{
    int fds[2];
    char text[300] = "";

    ck_assert_int_eq(pipe(fds), 0);
    in_child(become_daemon, fds);
    (void)close(fds[1]);
    ck_assert_int_gt(read(fds[0], text, sizeof text - 1), 0);
    ck_assert_str_eq(text, "this client was opened before fork: open one in the child");
    ck_assert_int_eq(read(fds[0], text, 1), 0); /* the daemon has exited */
    (void)close(fds[0]);
}
#endif

/* Counts the descriptors that would stay open across exec. */
static int count_kept_by_exec(void)
{
    DIR *folder = opendir("/proc/self/fd");
    const struct dirent *entry;
    int n = 0;

    ck_assert_ptr_nonnull(folder);
    while ((entry = readdir(folder)) != NULL) {
        int flags = fcntl((int)strtol(entry->d_name, NULL, 10), F_GETFD);
        n += entry->d_name[0] != '.' && flags >= 0 && (flags & FD_CLOEXEC) == 0;
    }
    (void)closedir(folder);
    return n;
}

LQ_TEST(no_descriptor_survives_exec)
{
    int before = count_kept_by_exec();
    struct loquet_client *other = open_client(server.endpoint, NULL);
    struct loquet_ticket *ticket = NULL, *second = NULL;

    ck_assert_int_eq(acquire(other, "k", 0, &ticket, NULL), LOQUET_ACQUIRED);
    ck_assert_int_eq(acquire(other, "k", 100, &second, NULL), LOQUET_TIMEOUT);
    ck_assert_int_eq(count_kept_by_exec(), before);
    loquet_close(other);
    loquet_ticket_free(ticket);
}

/* ---- A callback that forks. */

static atomic_int child_of_callback;

static void fork_when_lost(struct loquet_ticket *ticket, enum loquet_loss loss, void *context)
{
    pid_t pid = fork();

    (void)ticket;
    (void)loss;
    (void)context;
    if (pid == 0) {
        (void)alarm(CHILD_S);
        return; /* returns into the library's thread, which must exit in the child */
    }
    atomic_store(&child_of_callback, (int)pid);
}

LQ_TEST(a_callback_forks)
{
    struct loquet_ticket *ticket = take("k");
    struct loquet_ticket *thief = loquet_ticket_make(client, "k", 0, loquet_ticket_token(ticket));
    int status;

    ck_assert(loquet_keep(ticket, fork_when_lost, NULL));
    ck_assert_int_eq(loquet_release(thief, NULL), LOQUET_RELEASED);
    while (atomic_load(&child_of_callback) == 0) {
        pause_ms(5);
    }
    ck_assert_int_eq(waitpid(atomic_load(&child_of_callback), &status, 0), child_of_callback);
    ck_assert(WIFEXITED(status));
    ck_assert_int_eq(WEXITSTATUS(status), 0);
    loquet_ticket_free(thief);
    loquet_ticket_free(ticket);
}
