/* Tests both clients against a loquetd with mTLS and ACLs. Run it through with_tls.py. */
#include "loquet_uv.h"
#include "lq_test.h"
#include "open_client.h"
#include "server_process.h"

#include <limits.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

static const struct loquet_request old_job = {.key = "job", .wait_ms = 200000, .lease_s = 9};
static const struct loquet_lock_request job = {
    .size = sizeof job, .key = "job", .wait_ms = 200000, .lease_ms = 9000};

static struct server server;
static struct loquet_options options;
static struct loquet_why why;

static void setup(void)
{
    const char *folder = getenv("LQ_PKI");

    ck_assert(folder != NULL && chdir(folder) == 0);
    server = (struct server){0};
    options = (struct loquet_options){
        .size = sizeof options, .endpoints = server.endpoint, .cert = "client", .ca = "ca"};
}

static void teardown(void)
{
    server_kill(&server);
}

LQ_FIXTURE(.setup = setup, .teardown = teardown, .timeout_s = 60);

static void expect_text(const char *fragment)
{
    ck_assert_msg(strstr(why.text, fragment) != NULL, "'%s' is not in: %s", fragment, why.text);
}

static void on_done(void *context, enum loquet_result result, const struct loquet_why *told)
{
    *(enum loquet_result *)context = result;
    why = *told;
}

static void on_acquired(void *context, enum loquet_result result, struct loquet_uv_ticket *ticket,
                        const struct loquet_why *told)
{
    ck_assert_ptr_null(ticket);
    on_done(context, result, told);
}

static void expect_denied_on_loop(enum loquet_result old_result, const char *fragment)
{
    enum loquet_result results[5] = {0};
    struct loquet_uv_ticket *ticket;
    struct loquet_uv *client;
    uv_loop_t loop;

    ck_assert_int_eq(uv_loop_init(&loop), 0);
    client = loquet_uv_open_with(&loop, &options, &why);
    ticket = loquet_uv_ticket_make(client, "job", 0, 1);
    (void)loquet_uv_lock(client, &job, on_acquired, &results[0]);
    loquet_uv_renew_ms(ticket, 1500, on_done, &results[1]);
    (void)loquet_uv_acquire(client, &old_job, on_acquired, &results[2]);
    loquet_uv_renew(ticket, 1, on_done, &results[3]);
    loquet_uv_release(ticket, on_done, &results[4]);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    for (int i = 0; i < 5; i++) {
        ck_assert_int_eq(results[i], i < 2 ? LOQUET_DENIED : old_result);
    }
    expect_text(fragment);
    loquet_uv_ticket_free(ticket);
    loquet_uv_close(client, NULL, NULL);
    (void)uv_run(&loop, UV_RUN_DEFAULT);
    ck_assert_int_eq(uv_loop_close(&loop), 0);
}

/* Expects every call to be denied long before its wait expires. API functions that already existed
 * in release 0.1.0 must return `old_result` instead of LOQUET_DENIED. */
static void expect_denied(enum loquet_result old_result, const char *fragment)
{
    struct loquet_client *client = loquet_open_with(&options, &why);
    struct loquet_holder holder = {.size = sizeof holder};
    struct loquet_ticket *ticket;

    ck_assert_msg(client != NULL, "%s", why.text);
    ck_assert_int_eq(loquet_lock(client, &job, &ticket, &why), LOQUET_DENIED);
    expect_text(fragment);
    ck_assert_int_eq(loquet_who(client, "job", 0, 0, &holder, NULL), LOQUET_DENIED);
    ck_assert_int_eq(loquet_acquire(client, &old_job, &ticket, NULL), old_result);
    ticket = loquet_ticket_make(client, "job", 0, 1);
    ck_assert_int_eq(loquet_renew_ms(ticket, 1500, NULL), LOQUET_DENIED);
    ck_assert_int_eq(loquet_renew(ticket, 1, NULL), old_result);
    ck_assert_int_eq(loquet_release(ticket, &why), old_result);
    ck_assert_int_eq(loquet_why_error(&why),
                     old_result == LOQUET_INVALID ? LOQUET_ERROR_DENIED : LOQUET_ERROR_TLS);
    expect_text(fragment);
    loquet_ticket_free(ticket);
    loquet_close(client);
    expect_denied_on_loop(old_result, fragment);
}

/* ---- Rejections. */

static const struct {
    const char *cert, *ca, *fragment;
} wrong[] = {
    {"client expired", "ca", "refuses this client's certificate: it has expired"},
    {"client not yet valid", "ca", "it is not valid yet"},
    {"client other CA", "ca", "a CA that the server does not trust"},
    {"client self-signed", "ca", "self-signed"},
    {"client no key usage", "ca", "lacks the key usage clientAuth"},
    {"client nameless", "ca", "it has no name"},
    {"client revoked", "ca", "it is revoked"},
    {NULL, "ca", "requires a certificate"},
    {"client", NULL, "a CA that the system does not trust"},
    {"", "", "speaks only TLS"},
};

LQ_TABLE_TEST(wrong_credentials_are_denied, wrong)
{
    server_start(&server);
    options.cert = wrong[_i].cert;
    options.ca = wrong[_i].ca;
    expect_denied(LOQUET_CLOSED, wrong[_i].fragment);
}

LQ_TEST(plain_server)
{
    server.is_bare = true;
    server_start(&server);
    expect_denied(LOQUET_CLOSED, "does not speak TLS");
}

LQ_TEST(permission_denied)
{
    server_start(&server);
    options.cert = "client guest";
    expect_denied(LOQUET_INVALID, "guest lacks the right 'lock' on 'job'");
}

/* ---- Certificate files. */

static const struct {
    struct loquet_options options;
    const char *fragment;
} unusable[] = {
    {{.cert = "no\033such"}, "/no?such': No such file"},
    {{.cert = "rights"}, "no certificate in PEM format"},
    {{.cert = "ca"}, "no private key in PEM format"},
    {{.cert = "client", .key = "node"}, "/node': the key does not match the certificate"},
    {{.cert = "client", .key = "locked"}, "needs a password"},
    {{.cert = "client", .key = "-----BEGIN a secret"}, "the path of a file, not its content"},
    {{.cert = "LS0tLS1CRUdJTiBhIHNlY3JldA=="}, "the certificate must be the path of a file"},
    {{.ca = "'MC4CAQAwBQYDK2VwBCIEIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\\n'"},
     "the CA must be"},
    {{.key = "client"}, "without its certificate"},
    {{.ca = "cut off"}, "corrupt or truncated"},
    {{.ca = "."}, "Is a directory"},
    {{.ca = "/dev/zero"}, "too large"},
    {{.server_name = ".test"}, "server_name must be"},
    {{.ca = "ca"}, "no endpoints"},
};

LQ_TABLE_TEST(unusable_options, unusable)
{
    options = unusable[_i].options;
    options.size = sizeof options;
    options.ca = options.ca == NULL ? "ca" : options.ca;
    ck_assert_ptr_null(loquet_open_with(&options, &why));
    expect_text(unusable[_i].fragment);
    ck_assert_ptr_null(loquet_uv_open_with(NULL, &options, NULL));
}

static void point_at(const char *file)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/current", getenv("LQ_PKI"));
    (void)unlink(path);
    ck_assert_int_eq(symlink(file, path), 0);
}

LQ_TEST(files_are_read_again)
{
    struct loquet_client *client;
    uint64_t us;

    server_start(&server);
    point_at("client expired");
    options.cert = "current";
    client = loquet_open_with(&options, &why);
    ck_assert_int_eq(chdir("/"), 0);
    point_at("ca");
    ck_assert_int_eq(loquet_ping(client, &us, &why), LOQUET_CLOSED);
    expect_text("it has expired; the old files are still in use: cannot load the key");
    point_at("from Windows");
    while (loquet_ping(client, &us, &why) != LOQUET_ALIVE) {
        (void)usleep(50000);
    }
    point_at("nothing");
    server_kill(&server);
    server_start(&server);
    ck_assert_int_eq(loquet_ping(client, &us, &why), LOQUET_ALIVE);
    loquet_close(client);
}

/* ---- Forking while another thread uses TLS. */

#if !IS_SANITIZED /* the sanitizer's malloc may deadlock in the child */
static bool visit(void)
{
    struct loquet_client *client = loquet_open_with(&options, NULL);
    bool alive = client != NULL && loquet_ping(client, &(uint64_t){0}, NULL) == LOQUET_ALIVE;

    loquet_close(client);
    return alive;
}

static int pipe_fds[2];
static atomic_bool is_let_go;

/* Makes the library read its CA file from a pipe. The thread then blocks in the middle of an
 * OpenSSL call until the pipe is closed. */
static void *read_pipe(void *unused)
{
    char path[32];

    (void)snprintf(path, sizeof path, "/dev/fd/%d", pipe_fds[0]);
    (void)loquet_open_with(&(struct loquet_options){.size = sizeof options, .ca = path}, NULL);
    return unused;
}

static void *end_pipe(void *unused)
{
    (void)usleep(200000);
    is_let_go = true;
    (void)close(pipe_fds[1]);
    return unused;
}

LQ_TEST(fork_waits_for_a_thread_in_openssl)
{
    pthread_t reader, ender;
    int status = -1;
    pid_t child;

    server_start(&server);
    ck_assert(pipe(pipe_fds) == 0 && write(pipe_fds[1], "\n", 1) == 1);
    ck_assert_int_eq(pthread_create(&reader, NULL, read_pipe, NULL), 0);
    while (poll(&(struct pollfd){.fd = pipe_fds[0], .events = POLLIN}, 1, 0) > 0) {
        (void)usleep(1000);
    }
    ck_assert_int_eq(pthread_create(&ender, NULL, end_pipe, NULL), 0);
    child = fork();
    if (child == 0) {
        _exit(is_let_go && visit() ? 0 : 1);
    }
    ck_assert_int_eq(waitpid(child, &status, 0), child);
    ck_assert_int_eq(status, 0);
    ck_assert(pthread_join(reader, NULL) == 0 && pthread_join(ender, NULL) == 0 && visit());
}
#endif
