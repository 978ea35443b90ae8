#include "lq_uv_impl.h"

#include "lq_check.h"
#include "lq_error_class.h"
#include "lq_mem.h"
#include "lq_time.h"
#include "lq_transport.h"

#include <sys/socket.h>
#include <unistd.h>

/* ---- Sockets. */

struct lq_uv_socket {
    uv_poll_t poll;
    struct loquet_uv *client;
    struct lq_driver_link *link; /* NULL once the socket is being closed */
    int fd;
    int wanted; /* mask of UV_READABLE and UV_WRITABLE */
};

static void end(struct loquet_uv *client);

static void forget_handle(struct loquet_uv *client)
{
    client->n_handles--;
    if (client->n_handles == 0) {
        end(client);
    }
}

static void on_socket(uv_poll_t *poll, int status, int events)
{
    struct lq_uv_socket *socket = LQ_CONTAINER(poll, struct lq_uv_socket, poll);

    (void)events;
    if (socket->link != NULL) {
        if (status < 0) {
            /* The connection broke, and libuv has stopped watching it. A read may still return
             * buffered data before it reports the error. Restart the watcher, so that a later loop
             * iteration reads the error. */
            LQ_CHECK(uv_poll_start(poll, socket->wanted, on_socket) == 0);
        }
        lq_driver_ready(socket->link);
        lq_uv_wake(socket->client);
    }
}

static void *begin_watch(void *context, struct lq_driver_link *link, int fd)
{
    struct loquet_uv *client = context;
    struct lq_uv_socket *socket = lq_malloc(sizeof *socket);

    *socket = (struct lq_uv_socket){.client = client, .link = link, .fd = fd};
    LQ_CHECK(uv_poll_init(client->loop, &socket->poll, fd) == 0);
    uv_unref((uv_handle_t *)&socket->poll);
    client->n_handles++;
    return socket;
}

static void want_events(void *watcher, short events)
{
    struct lq_uv_socket *socket = watcher;

    socket->wanted =
        ((events & POLLIN) != 0 ? UV_READABLE : 0) | ((events & POLLOUT) != 0 ? UV_WRITABLE : 0);
    LQ_CHECK(uv_poll_start(&socket->poll, socket->wanted, on_socket) == 0);
}

static void socket_closed(uv_handle_t *handle)
{
    struct lq_uv_socket *socket = LQ_CONTAINER(handle, struct lq_uv_socket, poll);
    struct loquet_uv *client = socket->client;

    (void)close(socket->fd);
    lq_free(socket);
    forget_handle(client);
}

static void end_watch(void *watcher, int fd)
{
    struct lq_uv_socket *socket = watcher;

    LQ_CHECK(socket->fd == fd);
    socket->link = NULL;
    if (!lq_uv_is_inherited(socket->client)) { /* an inherited connection belongs to the parent */
        /* Shut the connection down now, before the user's callbacks run. The callbacks may take a
         * long time, and the server must not grant locks on this connection in the meantime. */
        (void)shutdown(fd, SHUT_RDWR);
    }
    uv_close((uv_handle_t *)&socket->poll, socket_closed);
}

/* ---- Event loop iterations. */

static void ignore_idle(uv_idle_t *idle)
{
    (void)idle; /* an active idle handle keeps the loop from blocking in poll */
}

static void on_check(uv_check_t *check);

void lq_uv_wake(struct loquet_uv *client)
{
    if (!client->handles_closing) {
        (void)uv_idle_start(&client->idle, ignore_idle);
        (void)uv_check_start(&client->check, on_check);
    }
}

static void on_alarm(uv_poll_t *poll, int status, int events)
{
    struct loquet_uv *client = LQ_CONTAINER(poll, struct loquet_uv, alarm);

    (void)status;
    (void)events;
    client->base.alarm_ms = 0; /* the alarm has fired, so set_alarm must rearm it */
    lq_uv_wake(client);
}

static bool has_terms(const struct loquet_uv *client)
{
    return !lq_list_is_empty(&client->terms) || !lq_list_is_empty(&client->stopping_terms);
}

static void set_alarm(struct loquet_uv *client)
{
    /* A term may outlast the closing deadline. */
    uint64_t due_ms = lq_earlier(lq_driver_due_ms(&client->base.driver),
                                 has_terms(client) ? LQ_NEVER : client->base.close_by_ms);
    uint64_t linger_ms = lq_core_linger_ms(lq_client_base_core(&client->base));

    if (linger_ms > lq_time_now_ms()) {
        due_ms = lq_earlier(due_ms, linger_ms); /* then the client stops keeping the loop alive */
    }
    lq_client_base_set_alarm(&client->base, due_ms, lq_time_now_ms());
}

static void deliver_refused(struct loquet_uv *client)
{
    struct lq_list refused, *member;

    lq_list_init(&refused);
    /* The callbacks may add requests to the list. Detach it first, so that those requests wait for
     * the next event loop iteration. */
    lq_list_splice(&refused, &client->refused);
    while ((member = lq_list_take(&refused)) != NULL) {
        struct lq_operation_outcome outcome = {.result = LOQUET_INVALID};
        lq_uv_wait_end(LQ_CONTAINER(member, struct loquet_uv_wait, in_refused), &outcome);
    }
}

static void deliver_events(struct loquet_uv *client)
{
    while (client->base.reporter.n_queued > 0) {
        lq_event_deliver(lq_reporter_take(&client->base.reporter));
    }
}

/* Returns the next lost lease, or NULL. A callback may have blocked since the sockets were read, so
 * they are read again before an overdue lease is judged. */
static struct lq_lease *take_lost(struct loquet_uv *client, enum loquet_loss *ret_loss)
{
    struct lq_core *core = lq_client_base_core(&client->base);
    uint64_t now_ms = lq_time_now_ms();

    if (lq_core_timer_ms(core) <= now_ms && !client->base.closing && !lq_uv_is_inherited(client)) {
        lq_driver_iterate(&client->base.driver);
    }
    return lq_core_take_lost(core, now_ms, ret_loss);
}

/* Runs all callbacks that are due. A callback may call any API function.
 *
 * While the client is closing, a new request fails immediately, but its callback runs only in the
 * next event loop iteration. Without that delay, a callback that always submits another request
 * would keep this function from returning. */
static void deliver(struct loquet_uv *client)
{
    struct lq_operation_outcome outcome;
    struct lq_lease *lease;
    enum loquet_loss loss;

    deliver_events(client);
    deliver_refused(client);
    for (unsigned n = client->n_waits; n > 0 && lq_driver_take(&client->base.driver, &outcome);
         n--) {
        if (outcome.user != NULL) {
            lq_uv_wait_end(outcome.user, &outcome);
        }
    }
    while ((lease = take_lost(client, &loss)) != NULL) {
        lq_uv_ticket_lose(LQ_CONTAINER(lease, struct loquet_uv_ticket, lock_state.lease), loss);
    }
    lq_uv_observer_deliver_all(client);
    lq_uv_lead_deliver_stops(client);
}

static void handle_closed(uv_handle_t *handle)
{
    forget_handle(handle->data);
}

static void close_handle(struct loquet_uv *client, uv_handle_t *handle)
{
    handle->data = client;
    uv_close(handle, handle_closed);
}

/* Closes the libuv handles, once no work remains or the closing deadline has passed. */
static void close_handles(struct loquet_uv *client)
{
    client->handles_closing = true;
    lq_uv_lookup_forget(client);
    lq_driver_drop(&client->base.driver);
    close_handle(client, (uv_handle_t *)&client->alarm);
    close_handle(client, (uv_handle_t *)&client->idle);
    close_handle(client, (uv_handle_t *)&client->check);
}

/* Frees the client after its last handle has closed. Other callbacks on the loop may have submitted
 * requests since the client last ran. Those requests are completed first. */
static void end(struct loquet_uv *client)
{
    loquet_uv_closed_fn *on_closed = client->on_closed;
    void *context = client->context;

    /* In a forked child no response will arrive, so expire all requests. */
    if (lq_uv_is_inherited(client)) {
        lq_core_tick(lq_client_base_core(&client->base), client->base.close_by_ms);
    }
    do {
        deliver(client);
    } while (client->n_waits > 0);
    while (!lq_list_is_empty(&client->base.locks)) {
        lq_uv_ticket_detach(
            LQ_CONTAINER(client->base.locks.next, struct loquet_uv_ticket, lock_state.in_client));
    }
    lq_client_base_done(&client->base);
    lq_free(client);
    if (on_closed != NULL) {
        on_closed(context);
    }
}

static void keep_loop_alive(struct loquet_uv *client)
{
    bool idle = client->n_waits == 0 && !has_terms(client) &&
                lq_core_linger_ms(lq_client_base_core(&client->base)) <= lq_time_now_ms();

    if (idle && !client->base.closing) {
        uv_unref((uv_handle_t *)&client->alarm);
    } else {
        uv_ref((uv_handle_t *)&client->alarm);
    }
}

/* Runs one iteration in a forked child. The alarm and the connections belong to the parent, so the
 * child closes its descriptors without sending anything, and rejects all requests. */
static void iterate_in_child(struct loquet_uv *client)
{
    lq_driver_drop(&client->base.driver);
    lq_uv_lead_deliver_stops(client);
    if (client->base.closing && !has_terms(client)) {
        close_handles(client);
        return;
    }
    (void)uv_poll_stop(&client->alarm);
    uv_unref((uv_handle_t *)&client->alarm);
    deliver_refused(client);
}

static void on_check(uv_check_t *check)
{
    struct loquet_uv *client = LQ_CONTAINER(check, struct loquet_uv, check);
    struct lq_core *core = lq_client_base_core(&client->base);

    (void)uv_idle_stop(&client->idle);
    (void)uv_check_stop(&client->check);
    if (lq_uv_is_inherited(client)) {
        iterate_in_child(client);
        return;
    }
    lq_driver_iterate(&client->base.driver);
    deliver(client);
    if (lq_core_next_output(core) != NULL && !lq_uv_is_inherited(client)) {
        /* Write what the callbacks have submitted now, because the loop's next iteration may be a
         * long time away. */
        lq_driver_iterate(&client->base.driver);
    }
    deliver_events(client);
    if (lq_core_wants_lookup(core)) {
        lq_uv_lookup_start(client);
    }
    bool can_close = client->base.closing && client->n_waits == 0 && !has_terms(client) &&
                     (lq_core_is_idle(core) || lq_time_now_ms() >= client->base.close_by_ms);
    if (can_close) {
        close_handles(client);
        return;
    }
    set_alarm(client);
    keep_loop_alive(client);
}

/* ---- Opening and closing. */

static void open_handles(struct loquet_uv *client)
{
    LQ_CHECK(uv_poll_init(client->loop, &client->alarm, client->base.alarm_fd) == 0);
    LQ_CHECK(uv_poll_start(&client->alarm, UV_READABLE, on_alarm) == 0);
    LQ_CHECK(uv_idle_init(client->loop, &client->idle) == 0);
    LQ_CHECK(uv_check_init(client->loop, &client->check) == 0);
    uv_unref((uv_handle_t *)&client->alarm);
    client->n_handles = 3;
}

/* Takes ownership of `tls`, even on failure. */
static struct loquet_uv *make(uv_loop_t *loop, struct lq_client_tls *tls,
                              struct loquet_why *ret_why)
{
    struct loquet_uv *client = lq_calloc(1, sizeof *client);
    const char *problem;

    client->loop = loop;
    lq_client_base_init(&client->base, tls);
    client->watch = (struct lq_loop_hooks){
        .context = client, .begin = begin_watch, .want = want_events, .end = end_watch};
    lq_list_init(&client->refused);
    lq_list_init(&client->terms);
    lq_list_init(&client->stopping_terms);
    client->base.driver.watch = &client->watch;
    problem = lq_client_base_check(&client->base);
    if (problem != NULL) {
        lq_error_class_report(ret_why, LOQUET_ERROR_UNAVAILABLE, problem);
        lq_client_base_done(&client->base);
        lq_free(client);
        return NULL;
    }
    open_handles(client);
    lq_error_class_report(ret_why, LOQUET_ERROR_NONE, "");
    return client;
}

struct loquet_uv *lq_uv_open(uv_loop_t *loop, const struct loquet_options *options,
                             struct lq_client_tls *tls, struct loquet_why *ret_why)
{
    struct lq_endpoints parsed;
    struct loquet_why unused, *why = ret_why == NULL ? &unused : ret_why;
    struct loquet_uv *client;

    lq_error_class_report(why, LOQUET_ERROR_INVALID, "");
    if (!lq_endpoints_parse(&parsed, options->endpoints, LQ_ENDPOINTS_PORT, why->text,
                            sizeof why->text)) {
        lq_client_tls_close(tls);
        return NULL;
    }
    client = make(loop, tls, why);
    if (client != NULL) {
        (void)lq_endpoints_resolve_numeric(&parsed);
        lq_driver_resolved(&client->base.driver, &parsed);
        lq_server_set_use_name(&client->base.driver.cluster, options->name);
        lq_uv_lookup_start(client);
    }
    return client;
}

struct loquet_uv *loquet_uv_open_transport(uv_loop_t *loop, struct loquet_transport *transport,
                                           const char *name, struct loquet_why *ret_why)
{
    struct loquet_why unused;
    struct loquet_uv *client = make(loop, NULL, ret_why == NULL ? &unused : ret_why);

    if (client != NULL) {
        lq_driver_set_transport(&client->base.driver, transport);
        lq_server_set_use_name(&client->base.driver.cluster, name);
        transport->attach(transport, client, lq_uv_ticket_revoke);
    }
    return client;
}

struct loquet_uv *loquet_uv_open(uv_loop_t *loop, const char *endpoints, struct loquet_why *ret_why)
{
    const struct loquet_options options = {.size = sizeof options, .endpoints = endpoints};

    return lq_uv_open(loop, &options, NULL, ret_why);
}

void loquet_uv_on_event(struct loquet_uv *client, loquet_event_fn *on_event, void *context)
{
    lq_reporter_subscribe(&client->base.reporter, on_event, context);
}

void loquet_uv_close(struct loquet_uv *client, loquet_uv_closed_fn *on_closed, void *context)
{
    LQ_CHECK(!client->base.closing);
    if (client->base.driver.transport != NULL && !lq_uv_is_inherited(client)) {
        client->base.driver.transport->detach(client->base.driver.transport, client);
    }
    client->on_closed = on_closed;
    client->context = context;
    lq_client_base_shut(&client->base);
    lq_uv_lead_stop_all(client);
    lq_uv_wake(client);
}
