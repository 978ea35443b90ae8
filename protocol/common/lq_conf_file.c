#include "lq_conf_file.h"

#include "lq_mem.h"
#include "lq_secret.h"

#include <errno.h>
#include <libconfig.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define NUMBER_TEXT_MAX 400 /* the largest double has 309 digits */

struct file {
    const struct lq_conf_reader *reader;
    const char *path;
    unsigned depth;                  /* of includes; 0 for the first file */
    char included[PATH_MAX];         /* the path of the file that it is including */
    char text[LQ_CONF_FILE_MAX + 2]; /* plus the NUL and one spare byte for lq_conf_begin */
    struct lq_conf conf;             /* what the preprocessor found */
};

static bool read_file(const struct lq_conf_reader *reader, const char *path, unsigned depth);

/* Reports an error in `file`. Always returns false. */
static bool fail(const struct file *file, struct lq_conf_error error)
{
    error.path = file->path;
    error.text = file->text;
    file->reader->on_error(file->reader->context, &error);
    return false;
}

static bool read_text(struct file *file)
{
    FILE *stream = fopen(file->path, "re");
    int error = errno;
    size_t len;

    if (stream == NULL) {
        return (file->reader->is_optional && file->depth == 0 &&
                (error == ENOENT || error == ENOTDIR)) ||
               fail(file, (struct lq_conf_error){LQ_CONF_CANNOT_OPEN, .number = error});
    }
    errno = 0;
    len = fread(file->text, 1, LQ_CONF_FILE_MAX + 1, stream);
    error = ferror(stream) != 0 ? errno : 0;
    (void)fclose(stream);
    if (error != 0) {
        return fail(file, (struct lq_conf_error){LQ_CONF_CANNOT_READ, .number = error});
    }
    if (memcmp(file->text, "\xff\xfe", 2) == 0 || memcmp(file->text, "\xfe\xff", 2) == 0) {
        return fail(file, (struct lq_conf_error){.kind = LQ_CONF_UTF16});
    }
    return (len <= LQ_CONF_FILE_MAX && strlen(file->text) == len) ||
           fail(file, (struct lq_conf_error){.kind = LQ_CONF_NOT_TEXT});
}

static bool read_included(struct file *file, const char *path)
{
    const char *slash = strrchr(file->path, '/');
    int folder_len = path[0] == '/' || slash == NULL ? 0 : (int)(slash + 1 - file->path);
    int len =
        snprintf(file->included, sizeof file->included, "%.*s%s", folder_len, file->path, path);
    struct stat status;

    if (file->depth == LQ_CONF_DEPTH || len < 0 || (size_t)len >= sizeof file->included) {
        return fail(file, (struct lq_conf_error){.kind = LQ_CONF_TOO_DEEP});
    }
    path = stat(file->included, &status) == 0 ? file->included : path;
    if (file->reader->includes_only_regular && stat(path, &status) == 0 &&
        !S_ISREG(status.st_mode)) {
        return fail(file, (struct lq_conf_error){LQ_CONF_NOT_REGULAR, .detail = path});
    }
    return read_file(file->reader, path, file->depth + 1);
}

/* Returns true if `name` is assigned to right after a comma, so it may be meant as part of a list. */
static bool follows_comma(const struct file *file, const char *name)
{
    size_t len = strlen(name);

    for (const char *at = strchr(file->text, ','); at != NULL; at = strchr(at, ',')) {
        at += 1 + strspn(at + 1, " \t");
        if (strncmp(at, name, len) == 0 && at[len + strspn(at + len, " \t")] == '=') {
            return true;
        }
    }
    return false;
}

static void advise_on_unquoted(const struct file *file, char *ret_text, size_t cap)
{
    const char *name = file->conf.unquoted_name;

    switch (file->conf.unquoted) {
    case LQ_CONF_UNQUOTED_SWITCH:
        (void)snprintf(ret_text, cap,
                       "%s: write true or false, or put the value in double quotes if it is text",
                       name);
        break;
    case LQ_CONF_UNQUOTED_NUMBER:
        (void)snprintf(ret_text, cap, "%s: write the number without commas", name);
        break;
    case LQ_CONF_UNQUOTED_TEXT:
        (void)snprintf(ret_text, cap,
                       "%s: unless the value is a plain number, true or false, put it in double "
                       "quotes: %s = \"...\";%s",
                       name, name,
                       follows_comma(file, name) ? " if it is part of a list, quote the whole list"
                                                 : "");
        break;
    }
}

/* Reports an error in the text. An unquoted value explains a mere "syntax error" from its line on,
 * and digits in it that were taken for a number. */
static bool fail_in_text(const struct file *file, struct lq_conf_error error)
{
    const struct lq_conf *conf = &file->conf;
    bool is_vague = error.kind == LQ_CONF_SYNTAX && strcmp(error.detail, "syntax error") == 0;
    bool is_number = error.kind == LQ_CONF_FAULT &&
                     (error.fault == LQ_CONF_LEADING_ZERO || error.fault == LQ_CONF_TOO_LARGE);
    char advice[2 * LQ_CONF_NAME + 160];

    if (lq_secret_is_in(file->text)) { /* a key's name may be a part of it */
        error.kind = LQ_CONF_SYNTAX;
        error.detail = "syntax error in a file with a private key or a token";
    } else if (conf->unquoted_line != 0 && ((is_vague && conf->unquoted_line <= error.line) ||
                                            (is_number && conf->unquoted_line == error.line))) {
        advise_on_unquoted(file, advice, sizeof advice);
        error =
            (struct lq_conf_error){LQ_CONF_SYNTAX, .line = conf->unquoted_line, .detail = advice};
    } else if (is_vague) {
        error.detail = "syntax error: expected key = value; with text in double quotes";
    }
    return fail(file, error);
}

/* Reads the includes, and rejects syntax that libconfig would mishandle. */
static bool preprocess(struct file *file)
{
    struct lq_conf *conf = &file->conf;
    enum lq_conf_result found;

    lq_conf_begin(conf, file->text);
    while ((found = lq_conf_next(conf)) == LQ_CONF_INCLUDE) {
        if (!read_included(file, conf->path)) {
            return false;
        }
    }
    return found == LQ_CONF_END ||
           fail_in_text(file, (struct lq_conf_error){LQ_CONF_FAULT, .fault = found,
                                                     .line = conf->line, .detail = conf->name});
}

static bool deliver(const struct file *file, const config_setting_t *parsed)
{
    char number[NUMBER_TEXT_MAX] = "";
    struct lq_conf_setting setting = {.path = file->path,
                                      .name = config_setting_name(parsed),
                                      .line = config_setting_source_line(parsed),
                                      .type = LQ_CONF_BOOL_OR_INTEGER,
                                      .text = number};

    setting.may_lack_quotes = follows_comma(file, setting.name);
    switch (config_setting_type(parsed)) {
    case CONFIG_TYPE_STRING:
        setting.type = LQ_CONF_STRING;
        setting.text = config_setting_get_string(parsed);
        break;
    case CONFIG_TYPE_BOOL:
        setting.text = config_setting_get_bool(parsed) ? "true" : "false";
        break;
    case CONFIG_TYPE_INT:
    case CONFIG_TYPE_INT64:
        (void)snprintf(number, sizeof number, "%lld", config_setting_get_int64(parsed));
        break;
    case CONFIG_TYPE_FLOAT:
        setting.type = LQ_CONF_FLOAT;
        (void)snprintf(number, sizeof number, "%.9f", config_setting_get_float(parsed));
        break;
    default:
        setting.type = LQ_CONF_COMPOUND;
    }
    return file->reader->on_setting(file->reader->context, &setting);
}

static bool parse(const struct file *file)
{
    config_t config;
    bool is_read;

    config_init(&config);
    is_read = config_read_string(&config, file->text) == CONFIG_TRUE ||
              fail_in_text(file, (struct lq_conf_error){
                                     LQ_CONF_SYNTAX, .line = (unsigned)config_error_line(&config),
                                     .detail = config_error_text(&config)});
    for (int i = 0; is_read && i < config_setting_length(config_root_setting(&config)); i++) {
        is_read = deliver(file, config_setting_get_elem(config_root_setting(&config), (unsigned)i));
    }
    config_destroy(&config);
    return is_read;
}

static bool read_file(const struct lq_conf_reader *reader, const char *path, unsigned depth)
{
    struct file *file = lq_calloc(1, sizeof *file);
    bool is_read;

    file->reader = reader;
    file->path = path;
    file->depth = depth;
    is_read = read_text(file) && preprocess(file) && parse(file);
    lq_free(file);
    return is_read;
}

bool lq_conf_file_read(const struct lq_conf_reader *reader, const char *path)
{
    return read_file(reader, path, 0);
}
