/* Each iteration reads, calls lq_core_tick if a timer is due, and then dials and writes until the
 * core has no more work.
 *
 * Reading precedes writing because the server may have closed an idle connection, and an acquire
 * cannot be resent once it is written. Reading precedes the tick so that a response that has
 * already arrived wins over a deadline that has just passed. */
#include "lq_poll_driver.h"

#include "lq_api_args.h"
#include "lq_error_class.h"
#include "lq_mem.h"
#include "lq_socket.h"
#include "lq_time.h"
#include "lq_transport.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

struct lq_driver_link {
    struct lq_connection *connection;
    struct lq_client_tls_session *session; /* NULL without TLS, or before the socket is connected */
    void *watcher;
    size_t endpoint; /* index of the endpoint that the socket connects to */
    size_t place;    /* index in the driver's `links` */
    int fd;          /* -1 while the host name is being resolved */
    short wanted;    /* the events last requested from the watcher */
    bool dialing;
    bool ready;              /* poll reported an event */
    uint64_t read_iteration; /* the event loop iteration in which the socket was last read */
};

void lq_driver_init(struct lq_driver *driver)
{
    memset(driver, 0, sizeof *driver);
    lq_server_set_init(&driver->cluster);
}

/* ---- Links: the socket of each connection. */

static struct lq_driver_link *add_link(struct lq_driver *driver, struct lq_connection *connection)
{
    struct lq_driver_link *link = lq_malloc(sizeof *link);

    if (driver->n_links == driver->cap_links) {
        driver->cap_links = driver->cap_links * 2 + 4;
        driver->links =
            lq_realloc(driver->links, driver->cap_links, sizeof(struct lq_driver_link *));
    }
    *link = (struct lq_driver_link){
        .connection = connection, .place = driver->n_links, .fd = -1, .dialing = true};
    driver->links[driver->n_links++] = link;
    lq_core_set_io(connection, link);
    return link;
}

static void set_socket(struct lq_driver *driver, struct lq_driver_link *link, int fd)
{
    link->fd = fd;
    driver->changes++;
    if (fd >= 0 && driver->watch != NULL) {
        link->watcher = driver->watch->begin(driver->watch->context, link, fd);
    }
}

static void remove_link(struct lq_driver *driver, struct lq_driver_link *link)
{
    struct lq_driver_link *last = driver->links[--driver->n_links];

    last->place = link->place;
    driver->links[link->place] = last;
    driver->changes++;
    if (link->session != NULL) {
        driver->cluster.tls->calls->end(link->session);
    }
    if (link->watcher != NULL) {
        driver->watch->end(link->watcher, link->fd);
    } else if (link->fd >= 0) {
        (void)close(link->fd);
    }
    lq_free(link);
}

static void close_links(struct lq_driver *driver)
{
    void *io;
    while (lq_core_next_closed(driver->cluster.core, &io) != NULL) {
        remove_link(driver, io);
    }
}

void lq_driver_drop(struct lq_driver *driver)
{
    if (driver->cluster.core != NULL) {
        lq_core_drop_all(driver->cluster.core, lq_time_now_ms());
        close_links(driver);
    }
}

void lq_driver_done(struct lq_driver *driver)
{
    lq_driver_drop(driver);
    lq_name_lookups_done(&driver->lookups);
    lq_server_set_done(&driver->cluster);
    lq_free(driver->links);
    lq_free(driver->pollfds);
    driver->links = NULL;
    driver->pollfds = NULL;
}

/* ---- Requests. */

/* Lists the names whose name servers have failed, so that requests resolve them again. Returns
 * whether there are any. */
static bool keep_timed_out_names(struct lq_endpoints *endpoints)
{
    endpoints->n_addresses = 0;
    for (size_t i = 0; i < endpoints->n; i++) {
        if (endpoints->items[i].has_timed_out) {
            endpoints->addresses[endpoints->n_addresses++] =
                (struct lq_endpoint_address){.endpoint = i, .is_missing = true};
        }
    }
    return endpoints->n_addresses > 0;
}

enum loquet_result lq_driver_set_endpoints(struct lq_driver *driver, const char *text,
                                           struct loquet_why *ret_why)
{
    struct lq_endpoints endpoints;

    lq_error_class_report(ret_why, LOQUET_ERROR_INVALID, "");
    if (!lq_endpoints_parse(&endpoints, text, LQ_ENDPOINTS_PORT, ret_why->text,
                            sizeof ret_why->text)) {
        return LOQUET_INVALID;
    }
    bool can_dial = lq_name_lookups_resolve(&driver->lookups, &endpoints) ||
                    (driver->retries_lookups && keep_timed_out_names(&endpoints));
    if (!can_dial) {
        lq_error_class_report(ret_why, LOQUET_ERROR_UNAVAILABLE, driver->lookups.error);
        return LOQUET_CLOSED;
    }
    ret_why->text[0] = '\0';
    lq_driver_resolved(driver, &endpoints);
    for (size_t i = 0; i < endpoints.n; i++) {
        if (endpoints.items[i].is_name) {
            lq_core_resolved(driver->cluster.core, lq_time_now_ms());
        }
    }
    return LOQUET_ALIVE;
}

void lq_driver_set_transport(struct lq_driver *driver, struct loquet_transport *transport)
{
    const struct lq_endpoints endpoints = {.n = 1,
                                           .n_addresses = 1,
                                           .items = {{.host = "fake", .port = LQ_ENDPOINTS_PORT}},
                                           .addresses = {{.len = sizeof(sa_family_t)}}};

    driver->transport = transport;
    lq_driver_resolved(driver, &endpoints);
}

struct lq_operation *lq_driver_submit(struct lq_driver *driver, struct lq_request_params *params,
                                      struct loquet_why *ret_why)
{
    const char *problem = lq_api_args_validate(params);

    if (problem == NULL && driver->cluster.core == NULL) {
        problem = "no endpoints were set";
    }
    if (problem != NULL) {
        (void)lq_api_args_refuse(problem, ret_why);
        return NULL;
    }
    return lq_core_submit(driver->cluster.core, params, lq_time_now_ms());
}

bool lq_driver_take(struct lq_driver *driver, struct lq_operation_outcome *ret_outcome)
{
    return lq_core_take(driver->cluster.core, lq_time_now_ms(), ret_outcome);
}

uint64_t lq_driver_due_ms(const struct lq_driver *driver)
{
    const struct lq_core *core = driver->cluster.core;

    if (core == NULL) {
        return LQ_NEVER;
    }
    if (driver->lookups.n_pending > 0 && lq_core_is_waiting(core)) {
        return lq_earlier(lq_core_due_ms(core),
                          lq_time_now_ms() + lq_name_lookups_pause_ms(&driver->lookups));
    }
    return lq_core_due_ms(core);
}

/* ---- Event loop iterations. */

static short wanted_events(const struct lq_driver *driver, const struct lq_driver_link *link)
{
    bool is_full = lq_core_is_full(link->connection) ||
                   (link->session != NULL && driver->cluster.tls->calls->is_full(link->session));

    if (link->dialing) {
        return POLLOUT;
    }
    return is_full ? POLLIN | POLLOUT : POLLIN;
}

static void finish_dial(struct lq_driver *driver, struct lq_driver_link *link)
{
    struct lq_core *core = driver->cluster.core;
    struct lq_client_tls *tls = driver->cluster.tls;

    if (!lq_socket_finish_dial(core, link->connection, link->fd)) {
        return;
    }
    link->dialing = false;
    if (tls != NULL) {
        const char *host = driver->cluster.endpoints.items[link->endpoint].host;
        link->session = tls->calls->begin(tls, core, link->connection, link->fd, host);
    } else {
        lq_core_connected(core, link->connection, lq_time_now_ms());
    }
}

static void read_link(struct lq_driver *driver, struct lq_driver_link *link)
{
    struct lq_core *core = driver->cluster.core;
    short before = wanted_events(driver, link);

    link->ready = false;
    link->read_iteration = driver->iteration;
    if (link->fd < 0 || lq_core_is_closed(link->connection)) {
        return;
    }
    /* Assume that the socket is writable. If its send buffer is still full, the next write fails
     * harmlessly. */
    lq_core_writable(core, link->connection);
    if (link->dialing) {
        finish_dial(driver, link);
    } else if (link->session != NULL) {
        driver->cluster.tls->calls->receive(link->session);
    } else {
        lq_socket_receive(core, link->connection, link->fd);
    }
    driver->changes += wanted_events(driver, link) != before;
}

static void write_link(struct lq_driver *driver, struct lq_driver_link *link)
{
    if (link->read_iteration != driver->iteration) {
        read_link(driver, link);
    }
    if (!lq_core_is_open(link->connection)) {
        return;
    }
    if (link->session != NULL) {
        driver->cluster.tls->calls->transmit(link->session);
    } else {
        lq_socket_transmit(driver->cluster.core, link->connection, link->fd);
    }
    driver->changes += wanted_events(driver, link) != POLLIN;
}

static void dial(struct lq_driver *driver, struct lq_connection *connection, size_t i)
{
    const struct lq_endpoint_address *address = &driver->cluster.endpoints.addresses[i];
    struct lq_driver_link *link = add_link(driver, connection);

    link->endpoint = address->endpoint;
    if (driver->transport != NULL) {
        set_socket(driver, link, driver->transport->connect(driver->transport));
        if (link->fd < 0) {
            lq_socket_not_opened(driver->cluster.core, connection, errno);
        }
    } else if (address->len > 0) {
        set_socket(driver, link, lq_socket_dial(driver->cluster.core, connection, address));
    } else if (address->is_missing) { /* the host name lookup has failed, so fail the dial now */
        lq_core_lost(driver->cluster.core, connection, lq_time_now_ms(), LQ_WHY_DIAL, EHOSTUNREACH);
    } else {
        lq_core_awaits_address(driver->cluster.core, connection);
    }
}

void lq_driver_resolved(struct lq_driver *driver, const struct lq_endpoints *endpoints)
{
    /* This may abort dials to addresses that are gone, and the next iteration starts others. */
    lq_server_set_endpoints(&driver->cluster, endpoints);
}

/* Performs one dial or write for the core. Returns false if there was nothing to do. Repeated calls
 * eventually return false: the core pauses dialing after all addresses have failed, and does not
 * write to sockets whose send buffer is full. */
static bool serve_core(struct lq_driver *driver)
{
    struct lq_core *core = driver->cluster.core;
    size_t address;
    struct lq_connection *connection = lq_core_next_dial(core, lq_time_now_ms(), &address);

    if (connection != NULL) {
        dial(driver, connection, address);
        return true;
    }
    connection = lq_core_next_output(core);
    if (connection != NULL) {
        write_link(driver, lq_core_io(connection));
        return true;
    }
    return false;
}

static void update_watchers(struct lq_driver *driver)
{
    for (size_t i = 0; driver->watch != NULL && i < driver->n_links; i++) {
        struct lq_driver_link *link = driver->links[i];
        if (link->watcher != NULL && link->wanted != wanted_events(driver, link)) {
            link->wanted = wanted_events(driver, link);
            driver->watch->want(link->watcher, link->wanted);
        }
    }
}

static void read_links(struct lq_driver *driver, bool all)
{
    for (size_t i = 0; i < driver->n_links; i++) {
        if (all || driver->links[i]->ready) {
            read_link(driver, driver->links[i]);
        }
    }
}

static void collect_names(struct lq_driver *driver)
{
    struct lq_endpoints endpoints = driver->cluster.endpoints;

    lq_name_lookups_collect(&driver->lookups, &endpoints);
    lq_driver_resolved(driver, &endpoints);
    if (driver->lookups.n_pending == 0) {
        lq_core_resolved(driver->cluster.core, lq_time_now_ms());
    }
}

static void run_turn(struct lq_driver *driver, bool read_all)
{
    struct lq_core *core = driver->cluster.core;
    uint64_t now_ms;

    if (core == NULL) {
        return;
    }
    now_ms = lq_time_now_ms();
    driver->iteration++;
    lq_core_wake(core, now_ms);
    if (lq_name_lookups_have_result(&driver->lookups)) {
        collect_names(driver);
    }
    if (lq_core_timer_ms(core) <= now_ms) {
        read_links(driver, true);
        lq_core_tick(core, lq_time_now_ms());
    } else {
        read_links(driver, read_all);
    }
    do {
        close_links(driver);
    } while (serve_core(driver));
    close_links(driver);
    update_watchers(driver);
    if (driver->watch == NULL && lq_core_wants_lookup(core)) {
        lq_name_lookups_start(&driver->lookups, &driver->cluster.endpoints);
    }
}

void lq_driver_iterate(struct lq_driver *driver)
{
    run_turn(driver, false);
}

void lq_driver_step(struct lq_driver *driver)
{
    run_turn(driver, true);
}

/* ---- Polling. */

struct pollfd *lq_driver_pollfds(struct lq_driver *driver, const struct pollfd *own, size_t n_own,
                                 nfds_t *ret_n)
{
    size_t n = n_own + driver->n_links;

    if (driver->cap_pollfds < n) {
        driver->cap_pollfds = n * 2;
        driver->pollfds = lq_realloc(driver->pollfds, driver->cap_pollfds, sizeof(struct pollfd));
    }
    for (size_t i = 0; i < n_own; i++) {
        driver->pollfds[i] = own[i];
    }
    for (size_t i = 0; i < driver->n_links; i++) {
        const struct lq_driver_link *link = driver->links[i];
        driver->pollfds[n_own + i] =
            (struct pollfd){.fd = link->fd, .events = wanted_events(driver, link)};
    }
    *ret_n = n;
    return driver->pollfds;
}

void lq_driver_ready(struct lq_driver_link *link)
{
    link->ready = true;
}

/* Returns the link for `fd`, trying the index `place` first. Returns NULL if the socket was closed
 * in the meantime. */
static struct lq_driver_link *find_link(const struct lq_driver *driver, int fd, size_t place)
{
    if (place < driver->n_links && driver->links[place]->fd == fd) {
        return driver->links[place];
    }
    for (size_t i = 0; i < driver->n_links; i++) {
        if (driver->links[i]->fd == fd) {
            return driver->links[i];
        }
    }
    return NULL;
}

void lq_driver_polled(struct lq_driver *driver, size_t n_own, nfds_t n)
{
    for (size_t i = n_own; i < n; i++) {
        struct lq_driver_link *link = NULL;
        if (driver->pollfds[i].revents != 0) {
            link = find_link(driver, driver->pollfds[i].fd, i - n_own);
        }
        if (link != NULL) {
            lq_driver_ready(link);
        }
    }
}

void lq_driver_poll(struct lq_driver *driver, const struct pollfd *own, size_t n_own)
{
    nfds_t n;
    struct pollfd *pollfds = lq_driver_pollfds(driver, own, n_own, &n);

    (void)poll(pollfds, n, -1); /* errors are harmless: lq_driver_step checks every socket */
}

bool lq_driver_finish_cleanup(struct lq_driver *driver, uint64_t by_ms)
{
    const struct lq_core *core = driver->cluster.core;

    while (core != NULL && lq_core_has_cleanup(core)) {
        uint64_t now_ms = lq_time_now_ms(), due_ms = lq_earlier(lq_driver_due_ms(driver), by_ms);
        nfds_t n;
        struct pollfd *pollfds = lq_driver_pollfds(driver, NULL, 0, &n);

        if (now_ms >= by_ms) {
            return false;
        }
        /* An outcome that nobody takes keeps the core due, so always pause a little. */
        (void)poll(pollfds, n,
                   (int)lq_earlier(lq_later(due_ms, now_ms + 1) - now_ms, LQ_CLOSE_TIMEOUT_MS));
        lq_driver_step(driver);
    }
    return true;
}
