/* The fixture of the blocking client's tests: a real server, and a client of it. */
#ifndef BLOCKING_FIXTURE_H
#define BLOCKING_FIXTURE_H

#include "lq_test.h"
#include "open_client.h"
#include "server_process.h"

#include <time.h>

static struct server server;
static struct loquet_client *client;

static inline void setup(void)
{
    struct loquet_why failure;

    server_start(&server);
    client = open_client(server.endpoint, &failure);
    ck_assert_msg(client != NULL, "%s", failure.text);
}

static inline void teardown(void)
{
    loquet_close(client);
    server_kill(&server);
}

static inline void pause_ms(unsigned ms)
{
    struct timespec time = {.tv_sec = ms / 1000, .tv_nsec = (long)(ms % 1000) * 1000000};
    (void)nanosleep(&time, NULL);
}

#endif
