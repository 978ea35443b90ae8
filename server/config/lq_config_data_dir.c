/* Decides where a server keeps its locks. A single server that finds an empty directory grants the
 * locks that are still held, so every start must lead to the same one (decision 0055). */
#include "lq_address.h"
#include "lq_option_parse.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Not /var/lib/loquet, which must still be empty when the machine becomes a node. The systemd unit
 * and the scripts in deploy/ name it too. */
#define SERVICE_DATA_DIR "/var/lib/loquet-default"

/* Where loquet-setup and the container image keep the data. */
#define USUAL_DATA_DIR "/var/lib/loquet"

#define STATE_IN_HOME "/.local/state"

#define DEFAULT_PORT 7311

#define ASK_FOR_CHOICE                                                                             \
    "say where this server keeps its locks: --data-dir DIR (data_dir in a file), or --in-memory "  \
    "for a test. "

/* Returns the variable's value if that is an absolute path, and otherwise NULL. */
static const char *absolute_path_in(const struct lq_config *config, const char *name)
{
    size_t len = strlen(name);
    for (char *const *at = config->environment; at != NULL && *at != NULL; at++) {
        if (strncmp(*at, name, len) == 0 && strncmp(*at + len, "=/", 2) == 0) {
            return *at + len + 1;
        }
    }
    return NULL;
}

/* Returns false if there is no default. That of a configuration file ignores the environment, which
 * differs between a service's releases and supervisors. With --user, HOME is still root's. */
static bool find_default(const struct lq_config *config, bool has_file,
                         char ret_path[LQ_CONFIG_TEXT])
{
    const char *state = absolute_path_in(config, "XDG_STATE_HOME");
    const char *base = state != NULL ? state : absolute_path_in(config, "HOME");
    if (has_file) {
        memcpy(ret_path, SERVICE_DATA_DIR, sizeof SERVICE_DATA_DIR);
        return true;
    }
    return base != NULL && config->user[0] == '\0' &&
           snprintf(ret_path, LQ_CONFIG_TEXT, "%s%s/loquet", base,
                    state != NULL ? "" : STATE_IN_HOME) < LQ_CONFIG_TEXT;
}

/* A server on another port is usually a test's, which must not inherit an earlier test's locks. */
static bool use_default(struct lq_config *config, struct lq_config_error *ret_error)
{
    struct lq_address address;
    if (!find_default(config, config->config[0] != '\0', config->data_dir)) {
        return lq_config_fail(ret_error, ASK_FOR_CHOICE "There is no default %s",
                              config->user[0] != '\0' ? "with --user" : "without a home directory");
    }
    if (!lq_address_parse(config->listen, &address) ||
        strtoul(address.port, NULL, 10) != DEFAULT_PORT) {
        return lq_config_fail(ret_error, ASK_FOR_CHOICE "The default, %s, is only for port %d",
                              config->data_dir, DEFAULT_PORT);
    }
    return true;
}

bool lq_config_find_other_data_dir(const struct lq_config *config, bool (*has_data)(const char *),
                                   char ret_path[LQ_CONFIG_TEXT])
{
    bool has_file = config->config[0] != '\0';
    if (find_default(config, !has_file, ret_path) && has_data(ret_path)) {
        return true;
    }
    const char *home = absolute_path_in(config, "HOME"); /* for a shell without XDG_STATE_HOME */
    if (home != NULL &&
        snprintf(ret_path, LQ_CONFIG_TEXT, "%s" STATE_IN_HOME "/loquet", home) < LQ_CONFIG_TEXT &&
        has_data(ret_path)) {
        return true;
    }
    memcpy(ret_path, USUAL_DATA_DIR, sizeof USUAL_DATA_DIR);
    return !has_file && has_data(ret_path);
}

/* Resolving the path against the file's directory would move existing data out of sight. */
static bool refuse_relative(const struct lq_config *config, struct lq_config_error *ret_error)
{
    char here[PATH_MAX];
    const char *base = getcwd(here, sizeof here) == NULL ? "." : here;
    return lq_config_fail(ret_error,
                          "data_dir must be an absolute path with --config, or a start from "
                          "another directory would grant held locks again. From this directory, it "
                          "is \"%s/%s\"",
                          strcmp(base, "/") == 0 ? "" : base, config->data_dir);
}

bool lq_config_choose_data_dir(struct lq_config *config, struct lq_config_error *ret_error)
{
    if (!config->durable) { /* an empty node only waits */
        return config->data_dir[0] != '\0' ||
               lq_config_fail(ret_error, "--data-dir is required in cluster mode");
    }
    if (config->data_dir[0] == '\0') {
        /* An empty value is usually a variable that was meant to be set. */
        return lq_config_is_given(config, "data_dir")
                   ? lq_config_fail(ret_error, ASK_FOR_CHOICE "Its value is empty")
                   : use_default(config, ret_error);
    }
    return config->data_dir[0] == '/' || config->config[0] == '\0' ||
           refuse_relative(config, ret_error);
}
