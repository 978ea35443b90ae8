/* Sets up TLS for the server, and applies a reloaded trust store to existing connections. */
#include "lq_file.h"
#include "lq_mem.h"
#include "lq_server_impl.h"

/* Applies a new trust store and ACL in a single step, so that no request sees a partial update.
 * This is cheap because it needs no cryptography. */
static void on_change(void *context)
{
    struct lq_server *server = context;
    lq_hub_set_acl(server->hub, server->security->trust->rights);
    if (server->http != NULL) {
        lq_server_set_http_credentials(server);
    }
    if (server->clients != NULL) {
        lq_clients_check_certificates(server->clients);
    }
    if (server->node != NULL && !lq_node_has_failed(server->node)) {
        lq_links_check_certificates(lq_node_links(server->node));
    }
    if (server->admin != NULL) {
        lq_admin_check_certificates(server->admin);
    }
    lq_server_wake(server);
}

bool lq_server_start_security(struct lq_server *server)
{
    if (server->config->cert[0] == '\0') {
        return true;
    }
    server->security = lq_malloc(sizeof *server->security);
    *server->security = (struct lq_security){.config = *server->config,
                                             .notices = &server->notices,
                                             .handshakes_max = lq_server_handshakes_max(),
                                             .on_change = on_change,
                                             .on_reloaded = lq_server_on_reloaded,
                                             .context = server};
    return lq_security_start(server->security, &server->loop);
}

size_t lq_server_handshakes_max(void)
{
    return (size_t)lq_earlier(lq_file_descriptor_limit().rlim_max / 16 + 1, LQ_HANDSHAKES_MAX);
}
