/* Parses option values and stores them in the configuration. */
#include "lq_option_parse.h"
#include "lq_address.h"
#include "lq_duration.h"
#include "lq_log.h"
#include "lq_nearest.h"
#include "lq_secret.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

bool lq_config_fail(struct lq_config_error *ret_error, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(ret_error->text, sizeof ret_error->text, format, arguments);
    va_end(arguments);
    ret_error->text[lq_secret_redact(ret_error->text, strlen(ret_error->text))] = '\0';
    for (char *at = ret_error->text; *at != '\0'; at++) {
        if (iscntrl((unsigned char)*at)) {
            *at = '?';
        }
    }
    return false;
}

const char *lq_option_removal(const char *word, size_t len)
{
    static const char name[] = "bootstrap";
    if (len != sizeof name - 1 || strncasecmp(word, name, len) != 0) {
        return NULL;
    }
    return "this option no longer exists: remove it. An existing cluster keeps its data and needs "
           "nothing else. Create a new one with loquet cluster init";
}

bool lq_option_nearest_key(const char *word, size_t len, char ret_key[LQ_OPTION_NAME_BYTES])
{
    size_t n;
    const struct lq_option *options = lq_options(&n);
    struct lq_nearest nearest = lq_nearest_start(word, len);

    for (size_t i = 0; i < n; i++) {
        if (!options[i].is_flag_only) {
            lq_nearest_offer(&nearest, options[i].name);
        }
    }
    if (nearest.name == NULL) {
        return false;
    }
    (void)snprintf(ret_key, LQ_OPTION_NAME_BYTES, "%s", nearest.name);
    for (char *dash = strchr(ret_key, '-'); dash != NULL; dash = strchr(dash, '-')) {
        *dash = '_';
    }
    return true;
}

/* Parses a decimal number, with an optional K, M or G if `takes_suffix` is set. Returns false if it
 * is malformed or overflows. */
static bool parse_number(const char *value, bool takes_suffix, uint64_t *ret_number)
{
    static const char suffixes[] = "KMG";
    const char *suffix;
    unsigned shift = 0;
    char *end;
    errno = 0;
    *ret_number = strtoull(value, &end, 10);
    if (errno != 0 || end == value || !isdigit((unsigned char)value[0])) {
        return false;
    }
    suffix = *end == '\0' ? NULL : strchr(suffixes, *end);
    if (suffix != NULL && takes_suffix) {
        shift = 10 * (unsigned)(suffix - suffixes + 1);
        end++;
    }
    if (*end != '\0' || *ret_number > UINT64_MAX >> shift) {
        return false;
    }
    *ret_number <<= shift;
    return true;
}

static bool set_number(uint64_t *field, const struct lq_option *option, const char *value,
                       const char *where, struct lq_config_error *ret_error)
{
    bool is_bytes = option->kind == LQ_OPTION_BYTES;
    uint64_t number;
    if (!parse_number(value, is_bytes, &number) || number < option->min || number > option->max) {
        return lq_config_fail(
            ret_error,
            "%s: '%s' is not a number from %" PRIu64 " to %" PRIu64 "%s (%s; default %s)", where,
            value, option->min, option->max, is_bytes ? ", optionally with K, M or G" : "",
            option->help, option->initial);
    }
    *field = number;
    return true;
}

static bool set_time(uint64_t *field_s, const struct lq_option *option, const char *value,
                     const char *where, struct lq_config_error *ret_error)
{
    uint64_t ms;
    if (!lq_duration_parse(value, 1000 * option->max, &ms) || ms < 1000 * option->min ||
        ms % 1000 != 0) {
        return lq_config_fail(ret_error,
                              "%s: '%s' is not a duration in whole seconds, %" PRIu64 " to %" PRIu64
                              ", such as 90, 10m or 2h (%s; default %s)",
                              where, value, option->min, option->max, option->help,
                              option->initial);
    }
    *field_s = ms / 1000;
    return true;
}

static bool set_switch(bool *field, const char *value, const char *where,
                       struct lq_config_error *ret_error)
{
    if (strcmp(value, "true") != 0 && strcmp(value, "false") != 0) {
        return lq_config_fail(ret_error, "%s: invalid value '%s': expected true or false", where,
                              value);
    }
    *field = value[0] == 't';
    return true;
}

static bool is_address(const struct lq_option *option, const char *value)
{
    struct lq_address address;
    bool may_be_empty = strcmp(option->name, "listen") != 0;
    return (value[0] == '\0' && may_be_empty) || lq_address_parse(value, &address);
}

static bool is_id(const char *value)
{
    size_t len = strlen(value);
    return len == 0 || (len == LQ_CONFIG_ID - 1 && strspn(value, "0123456789abcdefABCDEF") == len &&
                        strspn(value, "0") < len);
}

/* Returns true if a terminal control character starts at `at`. This includes U+0080 to U+009F,
 * which are C2 80 to C2 9F in UTF-8. */
static bool is_control(const char *at)
{
    unsigned char c = (unsigned char)at[0], next = (unsigned char)at[1];
    return iscntrl(c) || (c == 0xC2 && next >= 0x80 && next < 0xA0);
}

/* Strips leading and trailing whitespace, which pasted addresses often have. */
static const char *trim(const char *value, char ret_text[LQ_CONFIG_TEXT])
{
    size_t len;
    value += strspn(value, " \t\r\n");
    len = strlen(value);
    while (len > 0 && isspace((unsigned char)value[len - 1])) {
        len--;
    }
    if (len >= LQ_CONFIG_TEXT) {
        return value;
    }
    memcpy(ret_text, value, len);
    ret_text[len] = '\0';
    return ret_text;
}

static bool set_text(char *field, size_t cap, const struct lq_option *option, const char *value,
                     const char *where, struct lq_config_error *ret_error)
{
    size_t len = strlen(value);
    if (option->kind == LQ_OPTION_ADDRESS && !is_address(option, value)) {
        return lq_config_fail(
            ret_error,
            "%s: invalid address '%s': expected HOST:PORT, such as 127.0.0.1:7311 or [::1]:7311",
            where, value);
    }
    if (option->kind == LQ_OPTION_LEVEL && lq_log_level_of(value) < 0) {
        return lq_config_fail(ret_error,
                              "%s: invalid log level '%s': expected debug, info, warn or error",
                              where, value);
    }
    if (option->kind == LQ_OPTION_ID && !is_id(value)) {
        return lq_config_fail(
            ret_error,
            "%s: invalid ID '%s': expected 16 hexadecimal digits, as shown by `loquet status`",
            where, value);
    }
    if (len >= cap) {
        return lq_config_fail(ret_error, "%s: longer than %zu bytes", where, cap - 1);
    }
    for (size_t i = 0; i < len; i++) {
        if (is_control(value + i)) {
            return lq_config_fail(ret_error, "%s: contains a control character (byte 0x%02X)",
                                  where, (unsigned)(unsigned char)value[i]);
        }
    }
    memcpy(field, value, len + 1);
    return true;
}

static bool set_value(void *field, const struct lq_option *option, const char *value,
                      const char *where, struct lq_config_error *ret_error)
{
    char text[LQ_CONFIG_TEXT] = "";
    switch (option->kind) {
    case LQ_OPTION_ADDRESS:
        return set_text(field, LQ_CONFIG_TEXT, option, trim(value, text), where, ret_error);
    case LQ_OPTION_TEXT:
    case LQ_OPTION_LEVEL:
        return set_text(field, LQ_CONFIG_TEXT, option, value, where, ret_error);
    case LQ_OPTION_LIST:
        return set_text(field, LQ_CONFIG_LIST, option, value, where, ret_error);
    case LQ_OPTION_ID:
        return set_text(field, LQ_CONFIG_ID, option, value, where, ret_error);
    case LQ_OPTION_NUMBER:
    case LQ_OPTION_BYTES:
        return set_number(field, option, value, where, ret_error);
    case LQ_OPTION_TIME:
        return set_time(field, option, value, where, ret_error);
    case LQ_OPTION_QUOTA:
        return lq_option_set_quota(field, value, where, ret_error);
    case LQ_OPTION_SWITCH:
        return set_switch(field, value, where, ret_error);
    }
    return false;
}

static ptrdiff_t row_of(const struct lq_option *option)
{
    size_t n;
    return option - lq_options(&n);
}

bool lq_option_is_given(const struct lq_config *config, const struct lq_option *option)
{
    return config->given[row_of(option)];
}

bool lq_option_set(struct lq_config *config, const struct lq_option *option, const char *value,
                   const char *where, struct lq_config_error *ret_error)
{
    if (lq_secret_is_in(value)) {
        return lq_config_fail(ret_error,
                              "%s: the value contains a private key or a bearer token; options "
                              "take the path of a file, not its content",
                              where);
    }
    config->given[row_of(option)] = true;
    return set_value((char *)config + option->offset, option, value, where, ret_error);
}
