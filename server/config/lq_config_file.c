/* Reads the configuration file with libconfig. Settings have the form `key = value;` and are named
 * after the flags. lq_conf_preprocess.h works around libconfig's shortcomings.
 *
 * Each file is parsed separately, and `@include "path"` adds the settings of another file. A key
 * may appear only once across all files, so their order does not matter. */
#include "lq_conf_preprocess.h"
#include "lq_mem.h"
#include "lq_option_parse.h"

#include <errno.h>
#include <libconfig.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

/* Maximum size of a configuration file. */
#define FILE_BYTES_MAX 65536

struct file {
    char path[2 * LQ_CONFIG_TEXT];
    unsigned depth;                /* include depth; 0 for the --config file */
    char text[FILE_BYTES_MAX + 2]; /* plus the NUL and one spare byte for lq_conf_begin */
    config_t config;
};

static bool read_text(struct file *file, struct lq_config_error *ret_error)
{
    FILE *stream = fopen(file->path, "re");
    size_t len;
    int error;
    if (stream == NULL) {
        return lq_config_fail(ret_error, "--config: cannot open %s: %s", file->path,
                              strerror(errno));
    }
    errno = 0;
    len = fread(file->text, 1, FILE_BYTES_MAX + 1, stream);
    error = ferror(stream) != 0 ? errno : 0;
    (void)fclose(stream);
    if (error != 0) {
        return lq_config_fail(ret_error, "--config: cannot read %s: %s", file->path,
                              strerror(error));
    }
    if (len > FILE_BYTES_MAX || memchr(file->text, '\0', len) != NULL) {
        return lq_config_fail(ret_error,
                              "--config: %s must be a UTF-8 text file of at most %d bytes",
                              file->path, FILE_BYTES_MAX);
    }
    file->text[len] = '\0';
    return true;
}

/* Returns the setting's value in command-line syntax, or NULL if its type is unsupported. */
static const char *value_text(const config_setting_t *setting, char ret_text[LQ_CONFIG_TEXT])
{
    switch (config_setting_type(setting)) {
    case CONFIG_TYPE_STRING:
        return config_setting_get_string(setting);
    case CONFIG_TYPE_BOOL:
        return config_setting_get_bool(setting) ? "true" : "false";
    case CONFIG_TYPE_INT:
        (void)snprintf(ret_text, LQ_CONFIG_TEXT, "%d", config_setting_get_int(setting));
        return ret_text;
    case CONFIG_TYPE_INT64:
        (void)snprintf(ret_text, LQ_CONFIG_TEXT, "%lld", config_setting_get_int64(setting));
        return ret_text;
    default:
        return NULL;
    }
}

static bool read_setting(struct lq_config *config, const struct file *file,
                         const config_setting_t *setting, struct lq_config_error *ret_error)
{
    const char *name = config_setting_name(setting);
    const struct lq_option *option = lq_option_find(name);
    char where[2 * LQ_CONFIG_TEXT], text[LQ_CONFIG_TEXT];
    const char *value;
    (void)snprintf(where, sizeof where, "%.200s:%u: %.200s", file->path,
                   config_setting_source_line(setting), name);
    if (option == NULL) {
        return lq_config_fail(ret_error, "%s: unknown key; see loquetd --help", where);
    }
    value = value_text(setting, text);
    if (value == NULL) {
        return lq_config_fail(ret_error, "%s: must be a number, true, false or a quoted string",
                              where);
    }
    if (lq_option_is_given(config, option)) {
        return lq_config_fail(ret_error, "%s: already set in another configuration file", where);
    }
    return lq_option_set(config, option, value, where, ret_error);
}

static bool read_settings(struct lq_config *config, const struct file *file,
                          struct lq_config_error *ret_error)
{
    const config_setting_t *root = config_root_setting(&file->config);
    for (int i = 0; i < config_setting_length(root); i++) {
        if (!read_setting(config, file, config_setting_get_elem(root, (unsigned)i), ret_error)) {
            return false;
        }
    }
    return true;
}

static bool read_file(struct lq_config *config, const char *path, unsigned depth,
                      struct lq_config_error *ret_error);

/* Reads an included file. A relative path is looked up next to the including file first, then in
 * the working directory. */
static bool read_included(struct lq_config *config, const struct file *file, const char *path,
                          struct lq_config_error *ret_error)
{
    const char *slash = strrchr(file->path, '/');
    int folder_len = path[0] == '/' || slash == NULL ? 0 : (int)(slash + 1 - file->path);
    char full[sizeof file->path];
    struct stat status;
    int len = snprintf(full, sizeof full, "%.*s%s", folder_len, file->path, path);
    if (file->depth == LQ_CONF_DEPTH || len < 0 || (size_t)len >= sizeof full) {
        return lq_config_fail(ret_error,
                              "%s: the file includes itself, includes are nested too deeply, or an "
                              "include path is too long",
                              file->path);
    }
    path = stat(full, &status) == 0 ? full : path;
    if (stat(path, &status) == 0 && !S_ISREG(status.st_mode)) { /* a pipe might never reach EOF */
        return lq_config_fail(ret_error, "%s: cannot include %s: not a regular file", file->path,
                              path);
    }
    return read_file(config, path, file->depth + 1, ret_error);
}

/* Preprocesses the file: reads its includes and rejects syntax that libconfig would mishandle. */
static bool prepare(struct lq_config *config, struct file *file, struct lq_config_error *ret_error)
{
    struct lq_conf conf;
    enum lq_conf_result found;
    lq_conf_begin(&conf, file->text);
    while ((found = lq_conf_next(&conf)) == LQ_CONF_INCLUDE) {
        if (!read_included(config, file, conf.path, ret_error)) {
            return false;
        }
    }
    return found == LQ_CONF_END || lq_config_fail(ret_error, "%s:%u: %s: %s", file->path, conf.line,
                                                  conf.name, lq_conf_fault_text(found));
}

static bool parse(struct lq_config *config, struct file *file, struct lq_config_error *ret_error)
{
    bool is_read;
    config_init(&file->config);
    if (config_read_string(&file->config, file->text) == CONFIG_TRUE) {
        is_read = read_settings(config, file, ret_error);
    } else {
        is_read =
            lq_config_fail(ret_error, "%s:%d: %s (expected: key = value;)", file->path,
                           config_error_line(&file->config), config_error_text(&file->config));
    }
    config_destroy(&file->config);
    return is_read;
}

static bool read_file(struct lq_config *config, const char *path, unsigned depth,
                      struct lq_config_error *ret_error)
{
    struct file *file = lq_calloc(1, sizeof *file);
    bool is_read;
    (void)snprintf(file->path, sizeof file->path, "%s", path);
    file->depth = depth;
    is_read = read_text(file, ret_error) && prepare(config, file, ret_error) &&
              parse(config, file, ret_error);
    lq_free(file);
    return is_read;
}

bool lq_config_read_file(struct lq_config *config, const char *path,
                         struct lq_config_error *ret_error)
{
    return read_file(config, path, 0, ret_error);
}
