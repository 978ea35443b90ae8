/* A program that test_libraries.py builds with a release's headers and libraries. It checks that a
 * library fills the release's structs correctly, and writes nothing beyond them.
 *
 * usage: released_program ENDPOINT KEY */
#include <loquet_uv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FILLER 0x5A

#define CHECK(condition) check(condition, #condition, __LINE__)

static struct {
    struct loquet_why why;
    char guard[256];
} reason;

static struct loquet_request request = {.lease_s = 200};
static enum loquet_result last_result;

static void check(bool is_true, const char *condition, int line)
{
    if (!is_true) {
        (void)fprintf(stderr, "line %d: %s (%.255s)\n", line, condition, reason.why.text);
        exit(EXIT_FAILURE);
    }
}

static bool is_intact(const char *guard)
{
    char expected[sizeof reason.guard];

    memset(expected, FILLER, sizeof expected);
    return memcmp(guard, expected, sizeof expected) == 0;
}

static void check_reason(const char *endpoint)
{
    CHECK(memchr(reason.why.text, '\0', sizeof reason.why.text) != NULL);
    CHECK(strcmp(reason.why.endpoint, endpoint) == 0);
    CHECK(is_intact(reason.guard));
    memset(&reason, FILLER, sizeof reason);
}

static void on_done(void *context, enum loquet_result result, const struct loquet_why *why)
{
    (void)context;
    last_result = result;
    reason.why = *why;
}

static void on_acquired(void *ret_ticket, enum loquet_result result,
                        struct loquet_uv_ticket *ticket, const struct loquet_why *why)
{
    *(struct loquet_uv_ticket **)ret_ticket = ticket;
    on_done(NULL, result, why);
}

static enum loquet_result run(void)
{
    last_result = 0;
    CHECK(uv_run(uv_default_loop(), UV_RUN_DEFAULT) == 0);
    return last_result;
}

#ifdef LOQUET_READER /* since 0.2.0 */
static struct {
    struct loquet_holder holder;
    char guard[sizeof reason.guard];
} told;

static void reset_holder(void)
{
    memset(&told, FILLER, sizeof told);
    told.holder.size = sizeof told.holder;
}

static void check_holder(void)
{
    CHECK(told.holder.size == sizeof told.holder && is_intact(told.guard));
    CHECK(told.holder.holders == 1 && told.holder.limit == 1 && told.holder.waiters == 0);
    CHECK(strcmp(told.holder.address, "127.0.0.1") == 0);
    CHECK(strstr(told.holder.name, "released_program") != NULL);
    reset_holder();
}

static void on_told(void *context, enum loquet_result result, const struct loquet_holder *holder,
                    const struct loquet_why *why)
{
    told.holder = *holder;
    told.holder.size = sizeof told.holder;
    on_done(context, result, why);
}

static void check_holders(struct loquet_client *client, struct loquet_uv *async)
{
    const struct loquet_lock_request lock = {
        .size = sizeof lock, .key = request.key, .lease_ms = 1500, .holder = &told.holder};
    struct loquet_uv_ticket *async_ticket;
    struct loquet_ticket *ticket;

    reset_holder();
    CHECK(loquet_who(client, request.key, 0, 0, &told.holder, NULL) == LOQUET_ALIVE);
    check_holder();
    loquet_uv_who(async, request.key, 0, 0, on_told, NULL);
    CHECK(run() == LOQUET_ALIVE);
    check_holder();
    /* After an acquire, the holder is unknown if the server is slow, so only the bounds are certain. */
    CHECK(loquet_lock(client, &lock, &ticket, NULL) == LOQUET_TIMEOUT);
    CHECK(told.holder.holders <= 1 && is_intact(told.guard));
    reset_holder();
    (void)loquet_uv_lock(async, &lock, on_acquired, &async_ticket);
    CHECK(run() == LOQUET_TIMEOUT);
    CHECK(told.holder.holders <= 1 && is_intact(told.guard));
}
#endif

/* Checks the longest endpoint, which reaches closest to the end of struct loquet_why. Its host is
 * not a valid name, so the resolver rejects it without a query. */
static void check_longest_endpoint(void)
{
    char endpoint[sizeof reason.why.endpoint];
    struct loquet_uv_ticket *ticket;
    struct loquet_uv *async;

    memset(endpoint, 'a', 255);
    memcpy(endpoint + 255, ":65535", sizeof ":65535");
    async = loquet_uv_open(uv_default_loop(), endpoint, &reason.why);
    CHECK(async != NULL);
    (void)loquet_uv_acquire(async, &request, on_acquired, &ticket);
    CHECK(run() == LOQUET_CLOSED);
    check_reason(endpoint);
    loquet_uv_close(async, NULL, NULL);
    (void)run();
}

int main(int argc, char **argv)
{
    struct loquet_uv_ticket *async_ticket, *no_ticket;
    struct loquet_ticket *ticket;
    struct loquet_client *client;
    struct loquet_uv *async;

    CHECK(argc == 3);
    request.key = argv[2];
    memset(&reason, FILLER, sizeof reason);
    CHECK(loquet_open(":", &reason.why) == NULL && is_intact(reason.guard));
    client = loquet_open(argv[1], NULL);
    async = loquet_uv_open(uv_default_loop(), argv[1], NULL);

    CHECK(loquet_acquire(client, &request, &ticket, &reason.why) == LOQUET_ACQUIRED);
    CHECK(reason.why.text[0] == '\0');
    check_reason(argv[1]);
    (void)loquet_uv_acquire(async, &request, on_acquired, &no_ticket);
    CHECK(run() == LOQUET_TIMEOUT && no_ticket == NULL);
    check_reason(argv[1]);
#ifdef LOQUET_READER
    check_holders(client, async);
#endif
    CHECK(loquet_renew(ticket, 200, NULL) == LOQUET_RENEWED);
    CHECK(loquet_release(ticket, NULL) == LOQUET_RELEASED);
    CHECK(loquet_release(ticket, &reason.why) == LOQUET_NOT_HELD);
    check_reason(argv[1]);

    (void)loquet_uv_acquire(async, &request, on_acquired, &async_ticket);
    CHECK(run() == LOQUET_ACQUIRED && loquet_uv_keep(async_ticket, NULL, NULL));
    CHECK(loquet_uv_ticket_token(async_ticket) > loquet_ticket_token(ticket));
    loquet_uv_release(async_ticket, on_done, NULL);
    loquet_uv_ticket_free(async_ticket);
    CHECK(run() == LOQUET_RELEASED);

    loquet_ticket_free(ticket);
    loquet_close(client);
    loquet_uv_close(async, NULL, NULL);
    check_longest_endpoint();
    return EXIT_SUCCESS;
}
