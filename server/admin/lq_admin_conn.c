/* Connections of the admin port, from the accepted socket until libmicrohttpd closes it:
 *
 *   lq_admin_conn_add -> pending -> started -> closed
 *                           \-> dropped */
#include "lq_admin_impl.h"
#include "lq_admin_input_limits.h"
#include "lq_clock.h"
#include "lq_mem.h"

#include <sys/socket.h>

#define TLS_HANDSHAKE_RECORD 0x16

/* libmicrohttpd needs up to this many runs to start or resume a connection, read a request that has
 * already arrived, and write the response. */
#define RUNS_BEFORE_EVICTION 3

void lq_admin_conn_refresh(struct lq_admin *admin, struct lq_admin_conn *conn)
{
    lq_list_remove(&conn->in_conns);
    conn->since_ms = lq_clock_ms();
    lq_list_append(&admin->conns, &conn->in_conns);
}

void lq_admin_conn_allow_eviction(struct lq_admin *admin, struct lq_admin_conn *conn)
{
    if (!conn->is_protected && !conn->is_closing && !lq_eviction_is_member(&conn->in_evictable)) {
        lq_eviction_add(&admin->evictable, &conn->in_evictable, conn->address, conn->opened_ms);
        conn->evictable_run = admin->n_runs + RUNS_BEFORE_EVICTION;
    }
}

void lq_admin_conn_shut_down(struct lq_admin *admin, struct lq_admin_conn *conn)
{
    admin->n_closing += !conn->is_closing;
    conn->is_closing = true;
    lq_list_remove(&conn->in_conns);
    lq_eviction_remove(&admin->evictable, &conn->in_evictable);
    (void)shutdown(conn->fd, SHUT_RDWR); /* the client may have closed already */
    if (conn->tunnel != NULL) {
        lq_admin_tunnel_flush(conn->tunnel);
        lq_admin_tunnel_close(conn->tunnel);
    }
}

static void free_conn(struct lq_admin *admin, struct lq_admin_conn *conn)
{
    if (conn->tunnel != NULL) {
        lq_admin_tunnel_detach(conn->tunnel);
    }
    lq_list_remove(&conn->in_conns);
    lq_eviction_remove(&admin->evictable, &conn->in_evictable);
    admin->n_closing -= conn->is_closing;
    lq_free(conn);
    admin->n_conns--;
    lq_admin_listen_resume(admin);
}

static struct lq_admin_conn *find_pending(struct lq_admin *admin, int fd)
{
    for (struct lq_list *at = admin->pending.next; at != &admin->pending; at = at->next) {
        struct lq_admin_conn *conn = LQ_CONTAINER(at, struct lq_admin_conn, in_conns);
        if (conn->fd == fd) {
            return conn;
        }
    }
    return NULL;
}

/* Called when libmicrohttpd reports a new connection. Finds our record of the connection and starts
 * its timeout. If the record has already been dropped, shuts down the socket and returns NULL,
 * because the client can no longer be identified. */
static struct lq_admin_conn *start_conn(struct lq_admin *admin, struct MHD_Connection *connection)
{
    int fd = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    struct lq_admin_conn *conn = find_pending(admin, fd);
    if (conn == NULL) {
        (void)shutdown(fd, SHUT_RDWR);
    } else {
        lq_admin_conn_refresh(admin, conn);
    }
    return conn;
}

void lq_admin_conn_notify(void *admin, struct MHD_Connection *connection, void **socket_context,
                          enum MHD_ConnectionNotificationCode code)
{
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
        *socket_context = start_conn(admin, connection);
    } else if (code == MHD_CONNECTION_NOTIFY_CLOSED && *socket_context != NULL) {
        free_conn(admin, *socket_context);
    }
}

/* libmicrohttpd 0.9 reports a new connection from inside MHD_add_connection, whereas 1.0 reports it
 * in the next MHD_run. Both versions have the same soname, so either may be loaded. This function
 * therefore creates our record of the connection first. The record stays in `admin->pending` until
 * libmicrohttpd reports the connection. */
struct lq_admin_conn *lq_admin_conn_add(struct lq_admin *admin, int fd)
{
    const struct sockaddr_in unused = {.sin_family = AF_INET};
    struct lq_admin_conn *conn = lq_calloc(1, sizeof *conn);
    conn->fd = fd;
    lq_stream_address(fd, conn->address);
    lq_list_append(&admin->pending, &conn->in_conns);
    admin->n_conns++;
    if (MHD_add_connection(admin->daemon, fd, (const struct sockaddr *)&unused, sizeof unused) ==
        MHD_YES) {
        return conn;
    }
    /* libmicrohttpd may already have started and closed the connection, which frees `conn`. Look it
     * up again to avoid a double free. */
    conn = find_pending(admin, fd);
    if (conn != NULL) {
        free_conn(admin, conn);
    }
    return NULL;
}

/* Responds to a TLS handshake with plain HTTP, which shows the client that this port has no TLS.
 * libmicrohttpd 1.0 would close the connection without a response. */
static void reject_handshake(struct lq_admin_conn *conn)
{
    static const char response[] = "HTTP/1.1 400 Bad Request\r\nContent-Length: 0\r\n\r\n";
    uint8_t bytes[4096];
    if (conn->has_input || recv(conn->fd, bytes, 1, MSG_PEEK) != 1) {
        return;
    }
    conn->has_input = true;
    /* Read the input first, because closing with unread bytes would reset the connection. */
    if (bytes[0] == TLS_HANDSHAKE_RECORD && recv(conn->fd, bytes, sizeof bytes, 0) > 0) {
        (void)send(conn->fd, response, sizeof response - 1, MSG_NOSIGNAL);
        (void)shutdown(conn->fd, SHUT_RDWR);
    }
}

void lq_admin_conns_run(struct lq_admin *admin)
{
    struct lq_list *dropped;
    for (struct lq_list *at = admin->conns.next; at != &admin->conns; at = at->next) {
        reject_handshake(LQ_CONTAINER(at, struct lq_admin_conn, in_conns));
    }
    admin->is_running = true;
    (void)MHD_run(admin->daemon);
    admin->is_running = false;
    admin->n_runs++;
    admin->may_be_stuck = false;
    for (struct lq_list *at = admin->conns.next, *next; at != &admin->conns; at = next) {
        next = at->next;
        if (lq_admin_limit_stuck(admin, LQ_CONTAINER(at, struct lq_admin_conn, in_conns))) {
            admin->may_be_stuck = true;
        }
    }
    /* Free the records that are still in `admin->pending`. libmicrohttpd could not start these
     * connections, and has closed them without notifying us. */
    while ((dropped = lq_list_take(&admin->pending)) != NULL) {
        free_conn(admin, LQ_CONTAINER(dropped, struct lq_admin_conn, in_conns));
    }
}
