/* Loads the certificate files when a client is opened. Before each new connection, reloads them if
 * any file has changed.
 *
 * A reload is all-or-nothing. The files may be unusable, for example if the certificate has been
 * replaced but its key has not. The old configuration then stays in use, and the next connection
 * retries the reload. */
#include "lq_api_args.h"
#include "lq_client_tls_impl.h"
#include "lq_list.h"
#include "lq_mem.h"
#include "lq_printable.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void stat_files(const struct lq_client_tls_client *client, struct stat *ret_stats)
{
    for (size_t i = 0; i < LQ_CLIENT_TLS_N_FILES; i++) {
        if (client->paths[i] == NULL || stat(client->paths[i], &ret_stats[i]) != 0) {
            ret_stats[i] = (struct stat){.st_mode = S_IFREG};
        }
    }
}

static bool is_same(const struct stat *one, const struct stat *other)
{
    return one->st_dev == other->st_dev && one->st_ino == other->st_ino &&
           one->st_size == other->st_size && one->st_ctim.tv_sec == other->st_ctim.tv_sec &&
           one->st_ctim.tv_nsec == other->st_ctim.tv_nsec;
}

static bool has_new_files(const struct lq_client_tls_client *client)
{
    struct stat file_stats[LQ_CLIENT_TLS_N_FILES];
    bool changed = false;

    stat_files(client, file_stats);
    for (size_t i = 0; i < LQ_CLIENT_TLS_N_FILES; i++) {
        if (!S_ISREG(file_stats[i].st_mode) || !S_ISREG(client->file_stats[i].st_mode)) {
            return false; /* never reload a pipe, which can be read only once */
        }
        changed |= !is_same(&file_stats[i], &client->file_stats[i]);
    }
    return changed;
}

static bool read_files(struct lq_client_tls_client *client)
{
    struct stat file_stats[LQ_CLIENT_TLS_N_FILES];
    SSL_CTX *context;

    stat_files(client, file_stats);
    lq_client_tls_enter();
    context = lq_client_tls_context_new(client);
    if (context != NULL) {
        SSL_CTX_free(client->context); /* existing sessions hold their own reference */
        client->context = context;
        memcpy(client->file_stats, file_stats, sizeof file_stats);
        lq_client_tls_context_name(context, client->tls.name, sizeof client->tls.name);
    }
    lq_client_tls_leave();
    return context != NULL;
}

SSL_CTX *lq_client_tls_context(struct lq_client_tls *tls)
{
    struct lq_client_tls_client *client = LQ_CONTAINER(tls, struct lq_client_tls_client, tls);

    client->problem[0] = '\0';
    if (has_new_files(client)) {
        (void)read_files(client);
    }
    return client->context;
}

static struct lq_client_tls_session *begin(struct lq_client_tls *tls, struct lq_core *core,
                                           struct lq_connection *connection, int fd,
                                           const char *host)
{
    const struct lq_client_tls_client *client = LQ_CONTAINER(tls, struct lq_client_tls_client, tls);

    return lq_client_tls_session_begin(lq_client_tls_context(tls), core, connection, fd,
                                       client->server_name[0] != '\0' ? client->server_name : host);
}

static void close_client(struct lq_client_tls *tls)
{
    struct lq_client_tls_client *client = LQ_CONTAINER(tls, struct lq_client_tls_client, tls);

    lq_client_tls_enter();
    SSL_CTX_free(client->context);
    lq_client_tls_leave();
    for (size_t i = 0; i < LQ_CLIENT_TLS_N_FILES; i++) {
        lq_free(client->paths[i]);
    }
    lq_free(client);
}

/* Returns an allocated absolute copy of `path`, which stays valid after chdir, or NULL for an empty
 * path. Symlinks are not resolved, because swapping a symlink is a common way to rotate a
 * certificate. */
static char *absolute_path(const char *path)
{
    char folder[PATH_MAX], *copy;
    bool is_relative;
    size_t cap;

    if (!lq_client_tls_is_given(path)) {
        return NULL;
    }
    is_relative = path[0] != '/' && getcwd(folder, sizeof folder) != NULL;
    cap = (is_relative ? strlen(folder) + 1 : 0) + strlen(path) + 1;
    copy = lq_malloc(cap);
    (void)snprintf(copy, cap, "%s%s%s", is_relative ? folder : "", is_relative ? "/" : "", path);
    return copy;
}

static bool is_content(const char *path)
{
    return path != NULL && lq_printable_looks_like_pem(path) && access(path, F_OK) != 0;
}

static const char *validate_options(const struct loquet_options *options)
{
    static const char host_chars[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_.:";
    const char *name = options->server_name;

    if (is_content(options->cert)) {
        return "the certificate must be the path of a file, not its content";
    }
    if (is_content(options->key)) {
        return "the key must be the path of a file, not its content";
    }
    if (is_content(options->ca)) {
        return "the CA must be the path of a file, not its content";
    }
    if (lq_client_tls_is_given(options->key) && !lq_client_tls_is_given(options->cert)) {
        return "a key was given without its certificate (cert)";
    }
    if (name != NULL &&
        (strlen(name) > LQ_HOST_MAX || name[strspn(name, host_chars)] != '\0' || name[0] == '.')) {
        return "server_name must be a host name or IP address, without spaces or brackets";
    }
    return NULL;
}

static struct lq_client_tls_client *make(const struct loquet_options *options)
{
    static const struct lq_client_tls_calls calls = {.begin = begin,
                                                     .receive = lq_client_tls_session_receive,
                                                     .transmit = lq_client_tls_session_transmit,
                                                     .is_full = lq_client_tls_session_is_full,
                                                     .end = lq_client_tls_session_end,
                                                     .explain = lq_client_tls_explain,
                                                     .close = close_client};
    struct lq_client_tls_client *client = lq_calloc(1, sizeof *client);

    client->tls.calls = &calls;
    client->paths[LQ_CLIENT_TLS_CERT] = absolute_path(options->cert);
    client->paths[LQ_CLIENT_TLS_KEY] =
        absolute_path(lq_client_tls_is_given(options->key) ? options->key : options->cert);
    if (options->ca != NULL && strcmp(options->ca, LOQUET_SYSTEM_CA) != 0) {
        client->paths[LQ_CLIENT_TLS_CA] = absolute_path(options->ca);
    }
    if (options->server_name != NULL) {
        (void)snprintf(client->server_name, sizeof client->server_name, "%s", options->server_name);
    }
    return client;
}

bool lq_client_tls_open(const struct loquet_options *options, struct lq_client_tls **ret_tls,
                        struct loquet_why *ret_why)
{
    const char *problem = validate_options(options);
    struct lq_client_tls_client *client;

    if (problem != NULL) {
        (void)lq_api_args_refuse(problem, ret_why);
        return false;
    }
    if (!lq_client_tls_is_wanted(options)) {
        *ret_tls = NULL;
        return true;
    }
    client = make(options);
    if (!read_files(client)) {
        (void)lq_api_args_refuse(client->problem, ret_why);
        close_client(&client->tls);
        return false;
    }
    *ret_tls = &client->tls;
    return true;
}
