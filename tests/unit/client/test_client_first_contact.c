/* The warning of a client that has never reached a ready server (lq_first_contact.h). */
#include "lq_reporter.h"
#include "support/client_rig.h"

#include <errno.h>
#include <stdio.h>
#include <syslog.h>

static struct lq_server_set cluster;
static struct lq_reporter events;
static char message[1024];
static int n_warnings;

static void on_event(const struct loquet_event *event, void *context)
{
    (void)context;
    if (event->kind == LOQUET_EVENT_NEVER_CONNECTED) {
        ck_assert(event->priority == LOG_WARNING && event->error == LOQUET_ERROR_UNAVAILABLE);
        ck_assert_str_eq(event->name, "never_connected");
        (void)snprintf(message, sizeof message, "%s", event->message);
        n_warnings++;
    }
}

static void use_endpoints(const char *text)
{
    struct lq_endpoints endpoints;
    char error[256];

    ck_assert(lq_endpoints_parse(&endpoints, text, "7311", error, sizeof error));
    (void)lq_endpoints_resolve_numeric(&endpoints);
    lq_server_set_endpoints(&cluster, &endpoints);
    core = cluster.core;
    core->selection.at = 0;
    lq_reporter_init(&events, &cluster);
    lq_reporter_subscribe(&events, on_event, NULL);
    n_warnings = 0;
    (void)acquire(60000, 30, 0);
}

static void teardown_cluster(void)
{
    teardown();
    lq_reporter_done(&events);
    lq_server_set_init(&cluster);
}

LQ_FIXTURE(.teardown = teardown_cluster);

static int warnings_at(uint64_t now_ms)
{
    lq_core_tick(core, now_ms);
    while (events.n_queued > 0) {
        lq_event_deliver(lq_reporter_take(&events));
    }
    return n_warnings;
}

LQ_TEST(names_each_endpoint_and_its_cause_once)
{
    use_endpoints("127.0.0.1:1,missing.invalid:2,127.0.0.1:3,127.0.0.1:4,127.0.0.1:5");
    lq_core_lost(core, dial(0), 0, LQ_WHY_DIAL, ECONNREFUSED);
    lq_core_lost(core, dial(0), 0, LQ_WHY_DIAL, 0);
    lq_core_lost(core, dial(0), 0, LQ_WHY_NEEDS_TLS, 0);
    (void)connect_unready(LQ_REASON_NO_LEADER, 0);
    ck_assert_int_eq(warnings_at(LQ_FIRST_CONTACT_TIMEOUT_MS - 1), 0);
    ck_assert_uint_eq(lq_core_timer_ms(core), LQ_FIRST_CONTACT_TIMEOUT_MS);
    ck_assert_int_eq(warnings_at(LQ_FIRST_CONTACT_TIMEOUT_MS), 1);
    ck_assert_str_eq(
        message,
        "never connected to a ready server: could not connect to 127.0.0.1:1: Connection refused; "
        "no address is known for missing.invalid:2: the DNS lookup timed out; "
        "127.0.0.1:3 speaks only TLS: set ca, cert and key "
        "on the client; 127.0.0.1:4 has no leader; 127.0.0.1:5 has not been tried yet");
    lq_core_lost(core, dial(4000), 4000, LQ_WHY_DIAL, ECONNREFUSED);
    ck_assert_int_eq(warnings_at(9000), 1);
}

LQ_LOOP_TEST(silent_once_a_server_was_ready, 0, 2)
{
    struct lq_connection *connection;

    use_endpoints("127.0.0.1:1");
    connection = _i == 0 ? connect_now(0) : connect_unready(LQ_REASON_NO_LEADER, 0);
    if (_i == 1) {
        inform(connection, true, 0);
    }
    lq_core_lost(core, connection, 0, LQ_WHY_EOF, 0);
    lq_core_lost(core, dial(100), 100, LQ_WHY_DIAL, ECONNREFUSED);
    ck_assert_int_eq(warnings_at(9000), 0);
}
