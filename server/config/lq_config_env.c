/* Reads options from the environment; for example, LOQUETD_SWEEP_MS sets sweep-ms.
 *
 * An unknown variable with our prefix is an error, because a typo would otherwise go unnoticed.
 * However, Kubernetes and Docker inject such variables for a service or linked container whose name
 * starts with "loquetd" (SERVICE is that name in upper case, with `_` for `-`):
 *
 *    SERVICE_SERVICE_HOST, SERVICE_SERVICE_PORT, SERVICE_SERVICE_PORT_<name of the port>
 *    SERVICE_PORT=tcp://10.0.0.1:7311
 *    SERVICE_PORT_7311_TCP, and the same with _PROTO, _PORT, _ADDR
 *    SERVICE_NAME=/<this container>/<linked container>         (Docker only)
 *    SERVICE_ENV_<any variable of the linked container>        (Docker only)
 *
 * These are ignored. If the name could also be a user's mistake, the value must have the injected
 * format too. */
#include "lq_option_parse.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define PREFIX "LOQUETD_"

/* An environment entry, split at `=`. `name` is not NUL-terminated. */
struct variable {
    const char *name;
    size_t name_len;
    const char *value;
};

static struct variable split_variable(const char *text)
{
    size_t len = strcspn(text, "=");
    return (struct variable){text, len, text[len] == '=' ? text + len + 1 : ""};
}

/* Converts a character to the form used in variable names: upper case, with `_` for `-`. */
static char to_env_char(char c)
{
    return c == '-' ? '_' : (char)toupper((unsigned char)c);
}

/* ---- Variables injected by Kubernetes and Docker. */

/* Returns the first occurrence of `word` in the variable's name, or NULL. */
static const char *find(const struct variable *variable, const char *word)
{
    return memmem(variable->name, variable->name_len, word, strlen(word));
}

static bool ends_with(const struct variable *variable, const char *word)
{
    size_t len = strlen(word);
    return variable->name_len >= len &&
           memcmp(variable->name + variable->name_len - len, word, len) == 0;
}

/* Returns true if the name contains a port and a protocol, such as _PORT_7311_TCP. */
static bool has_port_and_protocol(const struct variable *variable)
{
    static const char word[] = "_PORT_";
    static const char *const protocols[] = {"_TCP", "_UDP", "_SCTP"};
    const char *at = find(variable, word), *end = variable->name + variable->name_len;
    size_t n_digits;
    if (at == NULL) {
        return false;
    }
    at += sizeof word - 1;
    n_digits = strspn(at, "0123456789");
    at += n_digits;
    for (size_t i = 0; i < sizeof protocols / sizeof *protocols && n_digits > 0; i++) {
        size_t len = strlen(protocols[i]);
        if ((size_t)(end - at) >= len && memcmp(at, protocols[i], len) == 0) {
            return true;
        }
    }
    return false;
}

/* Returns true for a Docker link variable such as LOQUETD_NAME=/client/loquetd, whose last path
 * component matches the start of its name. */
static bool is_docker_link_name(const struct variable *variable)
{
    static const char word[] = "_NAME";
    const char *at = strrchr(variable->value, '/');
    size_t len = variable->name_len - (sizeof word - 1);
    if (!ends_with(variable, word) || variable->value[0] != '/' || at == variable->value ||
        strlen(at + 1) != len) {
        return false;
    }
    for (size_t i = 0; i < len; i++) {
        if (to_env_char(at[1 + i]) != variable->name[i]) {
            return false;
        }
    }
    return true;
}

static bool is_injected(const struct variable *variable)
{
    return ends_with(variable, "_SERVICE_HOST") || ends_with(variable, "_SERVICE_PORT") ||
           find(variable, "_SERVICE_PORT_") != NULL || find(variable, "_ENV_") != NULL ||
           (ends_with(variable, "_PORT") && strstr(variable->value, "://") != NULL) ||
           has_port_and_protocol(variable) || is_docker_link_name(variable);
}

/* ---- Variables that set options. */

static const struct lq_option *find_option(const struct variable *variable)
{
    char key[LQ_OPTION_NAME_BYTES];
    size_t len = variable->name_len - (sizeof PREFIX - 1);
    if (len >= sizeof key) {
        return NULL;
    }
    for (size_t i = 0; i < len; i++) {
        char c = variable->name[sizeof PREFIX - 1 + i];
        if (islower((unsigned char)c)) {
            return NULL;
        }
        key[i] = (char)tolower((unsigned char)c);
    }
    key[len] = '\0';
    return lq_option_find(key);
}

static bool reject_variable(const char *name, struct lq_config_error *ret_error)
{
    const char *word = name + sizeof PREFIX - 1;
    const char *removal = lq_option_removal(word, strlen(word));
    char meant[LQ_OPTION_NAME_BYTES], advice[2 * LQ_OPTION_NAME_BYTES] = "see --help.";

    if (removal != NULL) {
        return lq_config_fail(ret_error, "%s: %s", name, removal);
    }
    if (lq_option_nearest_key(word, strlen(word), meant)) {
        for (char *at = meant; *at != '\0'; at++) {
            *at = to_env_char(*at);
        }
        (void)snprintf(advice, sizeof advice, "did you mean " PREFIX "%s?", meant);
    }
    return lq_config_fail(ret_error,
                          "%s: unknown option, or one that is only valid as a flag; %s Unset the "
                          "variable, or rename it so that it does not start with " PREFIX,
                          name, advice);
}

static bool read_variable(struct lq_config *config, const struct variable *variable,
                          struct lq_config_error *ret_error)
{
    const struct lq_option *option = find_option(variable);
    char name[LQ_CONFIG_TEXT];
    (void)snprintf(name, sizeof name, "%.*s",
                   (int)(variable->name_len < sizeof name ? variable->name_len : sizeof name),
                   variable->name);
    if (option == NULL) {
        return reject_variable(name, ret_error);
    }
    return lq_option_set(config, option, variable->value, name, ret_error);
}

bool lq_config_read_environment(struct lq_config *config, char *const environment[],
                                struct lq_config_error *ret_error)
{
    for (; environment != NULL && *environment != NULL; environment++) {
        struct variable variable = split_variable(*environment);
        if (strncmp(variable.name, PREFIX, sizeof PREFIX - 1) == 0 && !is_injected(&variable) &&
            !read_variable(config, &variable, ret_error)) {
            return false;
        }
    }
    return true;
}
