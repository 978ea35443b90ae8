/* Applies the configuration file, whose keys are named after the flags. A key may appear only once
 * in the file and its includes, so their order does not matter. */
#include "lq_conf_file.h"
#include "lq_option_parse.h"

#include <stdio.h>
#include <string.h>

struct reading {
    struct lq_config *config;
    struct lq_config_error *error;
};

static bool on_setting(void *context, const struct lq_conf_setting *setting)
{
    const struct reading *reading = context;
    const struct lq_option *option = lq_option_find(setting->name);
    const char *removal = lq_option_removal(setting->name, strlen(setting->name));
    char where[2 * LQ_CONFIG_TEXT], meant[LQ_OPTION_NAME_BYTES];

    (void)snprintf(where, sizeof where, "%.200s:%u: %.200s", setting->path, setting->line,
                   setting->name);
    if (removal != NULL) {
        return lq_config_fail(reading->error, "%s: %s", where, removal);
    }
    if (option == NULL && lq_option_nearest_key(setting->name, strlen(setting->name), meant)) {
        return lq_config_fail(reading->error, "%s: unknown key; did you mean %s?", where, meant);
    }
    if (option == NULL && setting->may_lack_quotes) {
        return lq_config_fail(reading->error,
                              "%s: unknown key; put a value with commas in double quotes", where);
    }
    if (option == NULL) {
        return lq_config_fail(reading->error, "%s: unknown key; see loquetd --help", where);
    }
    if (setting->type == LQ_CONF_FLOAT || setting->type == LQ_CONF_COMPOUND) {
        return lq_config_fail(reading->error,
                              "%s: must be an integer, true, false or one string in double quotes, "
                              "such as \"1.2\" or \"a,b\"",
                              where);
    }
    if (lq_option_is_given(reading->config, option)) {
        return lq_config_fail(reading->error, "%s: already set in another configuration file",
                              where);
    }
    return lq_option_set(reading->config, option, setting->text, where, reading->error);
}

static void on_error(void *context, const struct lq_conf_error *error)
{
    struct lq_config_error *out = ((const struct reading *)context)->error;
    const char *path = error->path;

    switch (error->kind) {
    case LQ_CONF_CANNOT_OPEN:
    case LQ_CONF_CANNOT_READ:
        (void)lq_config_fail(out, "--config: cannot %s %s: %s",
                             error->kind == LQ_CONF_CANNOT_OPEN ? "open" : "read", path,
                             strerror(error->number));
        break;
    case LQ_CONF_UTF16:
    case LQ_CONF_NOT_TEXT:
        (void)lq_config_fail(out, "--config: %s must be a UTF-8 text file of at most %d bytes",
                             path, LQ_CONF_FILE_MAX);
        break;
    case LQ_CONF_TOO_DEEP:
        (void)lq_config_fail(out,
                             "%s: the file includes itself, includes are nested too deeply, or an "
                             "include path is too long",
                             path);
        break;
    case LQ_CONF_NOT_REGULAR:
        (void)lq_config_fail(out, "%s: cannot include %s: not a regular file", path, error->detail);
        break;
    case LQ_CONF_FAULT:
        (void)lq_config_fail(out, "%s:%u: %s: %s", path, error->line, error->detail,
                             lq_conf_fault_text(error->fault));
        break;
    case LQ_CONF_SYNTAX:
        (void)lq_config_fail(out, "%s:%u: %s", path, error->line, error->detail);
        break;
    }
}

bool lq_config_read_file(struct lq_config *config, const char *path,
                         struct lq_config_error *ret_error)
{
    struct reading reading = {.config = config, .error = ret_error};
    const struct lq_conf_reader reader = {.on_setting = on_setting,
                                          .on_error = on_error,
                                          .context = &reading,
                                          .includes_only_regular = true};
    return lq_conf_file_read(&reader, path);
}
