/* Bounds the memory of strangers: HTTP connections that have neither presented a certificate nor
 * sent a valid, authenticated request. No quota applies to them, and max_connections is sized for
 * connections that cost far less.
 *
 * Each kind of stranger has a limit. Beyond it, the oldest from the address that has the most is
 * closed (lq_eviction.h). There is no grace period, because the memory is already in use. */
#include "lq_clients_impl.h"
#include "lq_http_limits.h"

static const size_t limits[LQ_STRANGER_KINDS] = {[LQ_STRANGER_ENCRYPTED] = LQ_HTTP_STRANGERS_MAX,
                                                 [LQ_STRANGER_BUFFERING] =
                                                     LQ_HTTP_BUFFERING_STRANGERS_MAX};

/* Without a CA, an idle connection is no stranger, because any request would make it a client. */
static struct lq_eviction_set *set_for(const struct lq_client_conn *conn, size_t buffered)
{
    struct lq_clients *clients = conn->clients;
    if (!lq_eviction_is_member(&conn->in_unproven)) {
        return NULL;
    }
    if (buffered > LQ_HTTP_STRANGER_BYTES) {
        return &clients->strangers[LQ_STRANGER_BUFFERING];
    }
    return conn->stream.tls != NULL && clients->with.requires_identity
               ? &clients->strangers[LQ_STRANGER_ENCRYPTED]
               : NULL;
}

void lq_strangers_update(struct lq_client_conn *conn, size_t buffered)
{
    struct lq_eviction_set *set = set_for(conn, buffered);
    if (set == conn->strangers) {
        return;
    }
    if (conn->strangers != NULL) {
        lq_eviction_remove(conn->strangers, &conn->in_strangers);
    }
    conn->strangers = set;
    if (set != NULL) {
        lq_eviction_add(set, &conn->in_strangers, lq_eviction_address(&conn->in_unproven), 0);
    }
}

void lq_strangers_evict(struct lq_clients *clients)
{
    for (size_t kind = 0; kind < LQ_STRANGER_KINDS; kind++) {
        while (clients->strangers[kind].count > limits[kind]) {
            struct lq_evictable *victim = lq_eviction_victim(&clients->strangers[kind]);
            struct lq_client_conn *conn = LQ_CONTAINER(victim, struct lq_client_conn, in_strangers);
            lq_eviction_log_record(&conn->listener->evictions, lq_eviction_address(victim));
            lq_client_conn_close(conn);
        }
    }
}
