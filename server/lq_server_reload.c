/* An explicit reload. It rereads the configuration on another thread, then reloads the TLS and ACL
 * files, and finally reports every change that it could not apply. */
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_option_parse.h"
#include "lq_reload_request.h"
#include "lq_server_impl.h"
#include "lq_thread.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct lq_reload {
    struct lq_server *server;
    int requester_fd;
    struct lq_config read, adopted;
    bool is_read;
    int unreadable_error; /* why the configuration file was skipped, or 0 */
    struct lq_config_error error;
    struct lq_option_keys applied, pending;
};

/* A server that was started as root, or with its configuration on a pipe, may be unable to read the
 * file again. That is an error only if the file is known to have changed. */
static void read_configuration(void *context)
{
    struct lq_reload *reload = context;
    const struct lq_config *config = reload->server->config;
    struct stat status;
    int error = stat(config->config, &status) == 0 ? 0 : errno;
    if (config->config[0] == '\0') {
        return;
    }
    bool is_special_file = error == 0 && !S_ISREG(status.st_mode);
    if (error == EACCES || is_special_file) {
        reload->unreadable_error = error == 0 ? ESPIPE : error;
    } else if (error == 0 && access(config->config, R_OK) != 0 &&
               (uint64_t)status.st_mtim.tv_sec * 1000000 + (uint64_t)status.st_mtim.tv_nsec / 1000 <
                   reload->server->started_wall_us) {
        reload->unreadable_error = errno;
    } else {
        reload->is_read = lq_config_reread(config, &reload->read, &reload->error);
    }
}

static void log_options(enum lq_log_level level, const char *msg, const struct lq_option_keys *keys)
{
    char text[sizeof keys->items];
    if (keys->n > 0) {
        lq_option_keys_format(keys, text, sizeof text);
        lq_log(level, msg, LQ_TEXT("options", text));
    }
}

static void respond(const struct lq_reload *reload, const char *error)
{
    const struct lq_option_keys *pending = &reload->server->reload_status.pending_restart;
    char text[LQ_RELOAD_RESULT] = "", keys[sizeof pending->items];
    lq_option_keys_format(pending, keys, sizeof keys);
    if (error[0] != '\0') {
        (void)snprintf(text, sizeof text, "the reload failed: %s", error);
    } else if (pending->n > 0) {
        /* deploy/setup/service.sh tells this from a failed reload by the word "restart". */
        (void)snprintf(text, sizeof text, "reloaded, but these options need a restart: %s", keys);
    }
    lq_reload_request_finish(reload->requester_fd, text);
}

void lq_server_on_reloaded(void *context, bool is_applied)
{
    struct lq_server *server = context;
    struct lq_reload *reload = server->reload;
    struct lq_reload_status *status = &server->reload_status;
    const struct lq_config_error *error =
        is_applied ? &reload->error : &server->security->reload_error;
    status->config_error = reload->error;
    if (reload->is_read) {
        status->pending_restart = reload->pending;
        log_options(LQ_LOG_WARN, "changed options need a restart", &reload->pending);
    }
    if (is_applied) {
        log_options(LQ_LOG_INFO, "changed options were applied", &reload->applied);
        server->options = reload->adopted;
        lq_log_set_level((enum lq_log_level)lq_log_level_of(server->options.log_level));
    } else if (reload->applied.n > 0) {
        /* The error must outlast a successful automatic reload of the files with the old names. */
        status->config_error = *error;
    }
    respond(reload, error->text);
    lq_free(reload);
    server->reload = NULL;
    if (server->is_reload_queued) {
        lq_server_reload(server);
    }
}

static void on_read(void *context)
{
    struct lq_reload *reload = context;
    struct lq_server *server = reload->server;
    if (uv_is_closing((uv_handle_t *)&server->check)) {
        return;
    }
    reload->adopted = server->options;
    if (reload->is_read) {
        lq_config_adopt(&reload->adopted, &reload->read, &reload->applied, &reload->pending);
    } else if (reload->unreadable_error != 0) {
        lq_log(LQ_LOG_WARN, "cannot reread the configuration, so changed options need a restart",
               LQ_TEXT("file", server->config->config),
               LQ_TEXT("reason", strerror(reload->unreadable_error)));
    } else if (reload->error.text[0] != '\0') {
        lq_log(LQ_LOG_ERROR, "the configuration is invalid, so the options stay as they were",
               LQ_TEXT("why", reload->error.text));
    }
    if (server->security != NULL) {
        lq_security_reload(server->security, &reload->adopted);
    } else {
        lq_server_on_reloaded(server, true);
    }
}

void lq_server_reload(struct lq_server *server)
{
    server->is_reload_queued = server->reload != NULL;
    if (server->reload == NULL) {
        server->reload = lq_calloc(1, sizeof *server->reload);
        server->reload->server = server;
        server->reload->requester_fd = lq_reload_request_accept();
        lq_thread_offload(&server->loop, read_configuration, on_read, server->reload);
    }
}
