/* Reads configuration files of `key = value;` lines with libconfig.
 *
 * The system file is read first and the user's file second, into one set of values, so the user's
 * file takes precedence. Each value then applies unless the corresponding option was given. A file
 * is always validated in full, so that a mistake does not stay hidden until the value is needed.
 *
 * lq_conf_preprocess.h works around libconfig's parsing bugs. Files named by `@include "path"` are read
 * separately and their values merged. A key may appear only once in a file and its includes, so
 * their order does not matter. */
#include "lq_config_defaults.h"

#include "lq_cli_tls.h"
#include "lq_conf_file.h"
#include "lq_conf_preprocess.h"
#include "lq_endpoints.h"
#include "lq_flags.h"
#include "lq_limits.h"
#include "lq_mem.h"
#include "lq_output.h"
#include "lq_safe_text.h"

#include <errno.h>
#include <libconfig.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SYSTEM_FILE "/etc/loquet/loquet.conf"

#define PATH_MAX_BYTES 4096
#define ORIGIN_MAX     (PATH_MAX_BYTES + 32)
#define LIST_MAX       (LQ_ENDPOINTS_MAX * LQ_ENDPOINT_TEXT_MAX)
#define WHY_MAX        (ORIGIN_MAX + 512)

/* A server address list, and the file and line that set it. */
struct list {
    char text[LIST_MAX];
    char origin[ORIGIN_MAX];
};

struct settings {
    struct list endpoints, admin;
    char name[LQ_KEY_MAX + 1];                                          /* empty if not set */
    char cert[PATH_MAX_BYTES], key[PATH_MAX_BYTES], ca[PATH_MAX_BYTES]; /* empty if not set */
    bool is_key_from_this_file; /* `key` was set by the file being read */
    struct lq_cli numbers;      /* holds the parsed `lease` and `wait` */
    bool json, tls, has_lease, has_wait;
    unsigned seen; /* bitmap of the settings in the current file, indexed like the `keys` table */
};

/* A configuration file that is being read. */
struct file {
    const char *path;
    char own_path[PATH_MAX_BYTES];   /* storage for `path` of user and included files */
    unsigned depth;                  /* include nesting depth */
    char text[LQ_CONF_FILE_MAX + 2]; /* sized as lq_conf_begin requires */
    config_t config;
    char why[WHY_MAX]; /* error message */
};

/* A value from a file, converted to the text form of an option, with its location. */
struct value {
    const char *name;
    const char *path; /* the file that contains the value */
    char text[LIST_MAX];
    char origin[ORIGIN_MAX];
    bool is_text; /* the value was a quoted string */
};

__attribute__((format(printf, 2, 3))) static bool fail(struct file *file, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(file->why, sizeof file->why, format, arguments);
    va_end(arguments);
    return false;
}

/* ---- Value parsers. Each returns NULL or an error message. */

static const char *parse_list(struct list *list, const struct value *value, const char *port)
{
    static struct lq_endpoints endpoints;
    static char why[256];
    if (!value->is_text) {
        return "expected \"HOST:PORT[,HOST:PORT...]\"";
    }
    if (!lq_endpoints_parse(&endpoints, value->text, port, why, sizeof why)) {
        return why;
    }
    memcpy(list->text, value->text, sizeof list->text);
    memcpy(list->origin, value->origin, sizeof list->origin);
    return NULL;
}

static const char *parse_endpoints(struct settings *settings, const struct value *value)
{
    return parse_list(&settings->endpoints, value, LQ_ENDPOINTS_PORT);
}

static const char *parse_admin(struct settings *settings, const struct value *value)
{
    return parse_list(&settings->admin, value, LQ_CLI_ADMIN_PORT);
}

static const char *parse_lease(struct settings *settings, const struct value *value)
{
    settings->has_lease = true;
    return lq_flags_set(&settings->numbers, "lease", value->text);
}

static const char *parse_wait(struct settings *settings, const struct value *value)
{
    settings->has_wait = true;
    return lq_flags_set(&settings->numbers, "wait", value->text);
}

static const char *parse_name(struct settings *settings, const struct value *value)
{
    const char *problem = lq_flags_set(&settings->numbers, "name", value->text);
    if (problem == NULL) {
        memcpy(settings->name, value->text, strlen(value->text) + 1);
    }
    return problem;
}

/* Parses a path setting. A relative path starts from the configuration file's directory. An empty
 * path unsets a value inherited from the system-wide file. */
static const char *parse_path(char ret_path[PATH_MAX_BYTES], const struct value *value)
{
    const char *text = value->text, *slash = strrchr(value->path, '/');
    bool is_relative = text[0] != '/' && text[0] != '\0' && slash != NULL;
    int len = snprintf(ret_path, PATH_MAX_BYTES, "%.*s%s",
                       is_relative ? (int)(slash + 1 - value->path) : 0, value->path, text);
    return value->is_text && len < PATH_MAX_BYTES ? NULL : "expected a file path in quotes";
}

static const char *parse_cert(struct settings *settings, const struct value *value)
{
    if (!settings->is_key_from_this_file) {
        /* a private key from an earlier file does not match this certificate */
        settings->key[0] = '\0';
    }
    return parse_path(settings->cert, value);
}

static const char *parse_key(struct settings *settings, const struct value *value)
{
    settings->is_key_from_this_file = true;
    return parse_path(settings->key, value);
}

static const char *parse_ca(struct settings *settings, const struct value *value)
{
    return parse_path(settings->ca, value);
}

static const char *parse_bool(bool *ret_flag, const struct value *value)
{
    *ret_flag = strcmp(value->text, "true") == 0;
    return *ret_flag || strcmp(value->text, "false") == 0 ? NULL : "expected true or false";
}

static const char *parse_json(struct settings *settings, const struct value *value)
{
    return parse_bool(&settings->json, value);
}

static const char *parse_tls(struct settings *settings, const struct value *value)
{
    return parse_bool(&settings->tls, value);
}

static const struct key {
    const char *name;
    const char *(*parse)(struct settings *settings, const struct value *value);
} keys[] = {
    {"endpoints", parse_endpoints},
    {"admin", parse_admin},
    {"lease", parse_lease},
    {"wait", parse_wait},
    {"name", parse_name},
    {"json", parse_json},
    {"ca", parse_ca},
    {"cert", parse_cert},
    {"key", parse_key},
    {"tls", parse_tls},
};

static const struct key *find_key(const char *name)
{
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        if (strcmp(keys[i].name, name) == 0) {
            return &keys[i];
        }
    }
    return NULL;
}

/* ---- Reading files. */

/* Converts a scalar setting to text. Returns false for other types, or if the text is too long. */
static bool read_value(const config_setting_t *setting, struct value *ret_value)
{
    size_t cap = sizeof ret_value->text;
    int len = -1;
    ret_value->is_text = config_setting_type(setting) == CONFIG_TYPE_STRING;
    switch (config_setting_type(setting)) {
    case CONFIG_TYPE_STRING:
        len = snprintf(ret_value->text, cap, "%s", config_setting_get_string(setting));
        break;
    case CONFIG_TYPE_BOOL:
        len = snprintf(ret_value->text, cap, "%s",
                       config_setting_get_bool(setting) ? "true" : "false");
        break;
    case CONFIG_TYPE_FLOAT:
        len = snprintf(ret_value->text, cap, "%.9f", config_setting_get_float(setting));
        break;
    case CONFIG_TYPE_INT:
    case CONFIG_TYPE_INT64:
        len = snprintf(ret_value->text, cap, "%lld", config_setting_get_int64(setting));
        break;
    default:
        break;
    }
    return len >= 0 && (size_t)len < cap;
}

/* Validates a value and stores it under its key. */
static bool parse_value(struct settings *settings, struct file *file, const struct value *value)
{
    const struct key *key = find_key(value->name);
    const char *problem;
    if (key == NULL) {
        return fail(
            file,
            "%s: unknown key. Valid keys: endpoints, admin, lease, wait, name, json, ca, cert, key",
            value->origin);
    }
    if ((settings->seen >> (key - keys) & 1) != 0) {
        return fail(file, "%s: already set in this file or in a file included with it",
                    value->origin);
    }
    settings->seen |= 1U << (key - keys);
    problem = key->parse(settings, value);
    return problem == NULL || fail(file, "%s: %s", value->origin, problem);
}

static void set_origin(struct value *value, const struct file *file, unsigned line)
{
    value->path = file->path;
    (void)snprintf(value->origin, sizeof value->origin, "%s:%u: %.20s", file->path, line,
                   value->name);
}

static bool read_setting(struct settings *settings, struct file *file,
                         const config_setting_t *setting)
{
    static struct value value;
    value.name = config_setting_name(setting);
    set_origin(&value, file, config_setting_source_line(setting));
    if (!read_value(setting, &value)) {
        value.text[0] = '\0'; /* substitute a value that every setting's parser rejects */
        value.is_text = false;
    }
    return parse_value(settings, file, &value);
}

static bool read_settings(struct settings *settings, struct file *file)
{
    const config_setting_t *root = config_root_setting(&file->config);
    for (int i = 0; i < config_setting_length(root); i++) {
        if (!read_setting(settings, file, config_setting_get_elem(root, (unsigned)i))) {
            return false;
        }
    }
    return true;
}

static bool read_file(struct settings *settings, struct file *file, bool is_required);

/* Reads an included file. `path` is relative to the including file or, if nothing exists there, to
 * the current directory. */
static bool read_included(struct settings *settings, struct file *file, const char *path)
{
    const char *slash = strrchr(file->path, '/');
    int folder_len = path[0] == '/' || slash == NULL ? 0 : (int)(slash + 1 - file->path);
    struct file *other = lq_calloc(1, sizeof *other);
    int len = snprintf(other->own_path, PATH_MAX_BYTES, "%.*s%s", folder_len, file->path, path);
    bool is_read;
    other->path =
        len < PATH_MAX_BYTES && access(other->own_path, F_OK) == 0 ? other->own_path : path;
    other->depth = file->depth + 1;
    is_read =
        file->depth == LQ_CONF_DEPTH
            ? fail(other, "%s: includes itself, or includes are nested too deeply", file->path)
            : read_file(settings, other, true);
    memcpy(file->why, other->why, sizeof file->why);
    lq_free(other);
    return is_read;
}

/* Handles @include directives and oversized numbers before libconfig parses the text. libconfig
 * handles both incorrectly. */
static bool prepare(struct settings *settings, struct file *file)
{
    static struct value value;
    struct lq_conf conf;
    enum lq_conf_result found;
    lq_conf_begin(&conf, file->text);
    while ((found = lq_conf_next(&conf)) == LQ_CONF_INCLUDE) {
        if (!read_included(settings, file, conf.path)) {
            return false;
        }
    }
    if (found == LQ_CONF_TOO_LARGE) {
        /* Pass an empty value in place of the oversized number, so that the setting is rejected. */
        value.name = conf.name;
        set_origin(&value, file, conf.line);
        return parse_value(settings, file, &value);
    }
    return found == LQ_CONF_END ||
           fail(file, "%s:%u: %s", file->path, conf.line, lq_conf_fault_text(found));
}

static bool parse(struct settings *settings, struct file *file)
{
    char hint[LQ_TEXT_HINT_MAX];
    bool is_read;
    config_init(&file->config);
    if (config_read_string(&file->config, file->text) == CONFIG_TRUE) {
        is_read = read_settings(settings, file);
    } else {
        int line = config_error_line(&file->config);
        lq_text_non_ascii_hint_for_line(hint, sizeof hint, file->text, line);
        is_read = fail(file, "%s:%d: %s%s. Expected: key = value;", file->path, line,
                       config_error_text(&file->config), hint);
    }
    config_destroy(&file->config);
    return is_read;
}

static bool read_file(struct settings *settings, struct file *file, bool is_required)
{
    return lq_conf_file_read(file->path, is_required, file->text, file->why, sizeof file->why) &&
           prepare(settings, file) && parse(settings, file);
}

static bool read_all(const struct lq_cli *cli, struct settings *settings, struct file *file)
{
    const char *variable = getenv("LOQUET_CONFIG");
    file->path = cli->config != NULL ? cli->config : variable;
    if (file->path != NULL && *file->path != '\0') {
        return read_file(settings, file, true);
    }
    file->path = SYSTEM_FILE;
    if (!read_file(settings, file, false)) {
        return false;
    }
    file->path = file->own_path;
    settings->seen = 0;
    settings->is_key_from_this_file = false;
    return !lq_conf_file_of_user(file->own_path, sizeof file->own_path) ||
           read_file(settings, file, false);
}

/* ---- Applying the settings. */

static bool is_set(const char *variable)
{
    const char *value = getenv(variable);
    return value != NULL && *value != '\0';
}

static void fill_list(const struct list *list, const char *variable, const char **text,
                      const char **origin)
{
    if (*text == NULL && !is_set(variable) && list->text[0] != '\0') {
        *text = list->text;
        *origin = list->origin;
    }
}

static enum lq_exit fill_name(struct lq_cli *cli, const char *name)
{
    const char *problem = NULL;
    if (cli->name == NULL && is_set("LOQUET_NAME")) {
        problem = lq_flags_set(cli, "name", getenv("LOQUET_NAME"));
    } else if (cli->name == NULL && name[0] != '\0') {
        cli->name = name;
    }
    return problem == NULL ? LQ_EXIT_OK
                           : lq_out_fail(cli, "invalid", LQ_EXIT_USAGE, "LOQUET_NAME '%.200s': %s",
                                         cli->name, problem);
}

static const char *or_else(const char *path, const char *other)
{
    return path != NULL || other == NULL || other[0] == '\0' ? path : other;
}

/* Uses `cert`, `key` and `ca` as defaults for the TLS paths that are still unset in `cli`. A
 * certificate and its key form a pair, so the default key is not used if `cli` overrides the
 * default certificate. */
static void fill_tls(struct lq_cli *cli, const char *cert, const char *key, const char *ca)
{
    if (cli->cert == NULL || or_else(NULL, cert) == NULL) {
        cli->key = or_else(cli->key, key);
    }
    cli->cert = or_else(cli->cert, cert);
    cli->ca = or_else(cli->ca, ca);
}

/* Reads the configuration files. A `json` setting that precedes an error still applies, so that the
 * error is reported as JSON. */
static bool read_for(struct lq_cli *cli, struct settings *settings, struct file *file)
{
    bool is_read = read_all(cli, settings, file);
    cli->json = (cli->json || settings->json) && !cli->no_json;
    return is_read;
}

void lq_settings_choose_json(struct lq_cli *cli)
{
    static struct settings settings;
    static struct file file;
    if (cli->command != NULL && (cli->command->options & LQ_CLI_CONFIG) != 0) {
        (void)read_for(cli, &settings, &file);
    }
}

enum lq_exit lq_settings_fill(struct lq_cli *cli)
{
    static struct settings settings;
    static struct file file;
    if (!read_for(cli, &settings, &file)) {
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE, "%s", file.why);
    }
    fill_list(&settings.endpoints, "LOQUET_ENDPOINTS", &cli->endpoints, &cli->endpoints_origin);
    fill_list(&settings.admin, "LOQUET_ADMIN", &cli->admin, &cli->admin_origin);
    fill_tls(cli, getenv("LOQUET_TLS_CERT"), getenv("LOQUET_TLS_KEY"), getenv("LOQUET_TLS_CA"));
    fill_tls(cli, settings.cert, settings.key, settings.ca);
    if (!lq_cli_tls_read_switch(cli, &settings.tls)) {
        return LQ_EXIT_USAGE;
    }
    cli->tls = cli->tls || settings.tls;
    if (settings.has_lease && (cli->used & LQ_CLI_LEASE) == 0) {
        cli->lease_ms = settings.numbers.lease_ms;
    }
    if (settings.has_wait && (cli->used & LQ_CLI_WAIT) == 0) {
        cli->wait_ms = settings.numbers.wait_ms;
        cli->is_wait_endless = settings.numbers.is_wait_endless;
    }
    return fill_name(cli, settings.name);
}
