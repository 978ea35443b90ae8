#include "lq_conf_preprocess.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

#define DIGITS  "0123456789"
#define LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
#define NAME    LETTERS DIGITS "_-*"
#define BLANKS  " \t\xC2\xA0" /* with the bytes of a no-break space */

void lq_conf_begin(struct lq_conf *conf, char *text)
{
    size_t len = strlen(text);
    *conf = (struct lq_conf){.at = text, .line = 1};
    if (strncmp(text, "\xEF\xBB\xBF", 3) == 0) {
        memset(text, ' ', 3);
    }
    for (size_t i = 0; i < len; i++) {
        if (text[i] == '\r') {
            text[i] = text[i + 1] == '\n' ? ' ' : '\n';
        }
    }
    memcpy(text + len, "\n", 2);
}

static bool is_one_of(char c, const char *chars)
{
    return c != '\0' && strchr(chars, c) != NULL;
}

/* Advances by `len` bytes, counting lines. */
static void advance(struct lq_conf *conf, size_t len)
{
    for (; len > 0; len--) {
        conf->line += *conf->at++ == '\n';
    }
}

/* ---- Tokens. Each function consumes the token at conf->at. It returns LQ_CONF_END if the token is
 * neither an error nor an @include. */

static enum lq_conf_result scan_string(struct lq_conf *conf)
{
    size_t len = 1;
    while (conf->at[len] != '"') {
        len += conf->at[len] == '\\';
        if (conf->at[len] == '\n' || conf->at[len] == '\0') {
            return LQ_CONF_OPEN_STRING;
        }
        len++;
    }
    advance(conf, len + 1);
    return LQ_CONF_END;
}

static enum lq_conf_result scan_comment(struct lq_conf *conf)
{
    const char *end = strstr(conf->at + 2, "*/");
    if (end == NULL) {
        return LQ_CONF_OPEN_COMMENT;
    }
    advance(conf, (size_t)(end + 2 - conf->at));
    return LQ_CONF_END;
}

static enum lq_conf_result scan_name(struct lq_conf *conf)
{
    size_t len = strspn(conf->at, NAME);
    size_t kept = len < LQ_CONF_NAME ? len : LQ_CONF_NAME - 1;
    memcpy(conf->name, conf->at, kept);
    conf->name[kept] = '\0';
    conf->name_line = conf->line;
    advance(conf, len);
    return LQ_CONF_END;
}

/* Returns the value of `c`, which must be a decimal or hexadecimal digit in either case. */
static unsigned digit(char c)
{
    return c <= '9' ? (unsigned)(c - '0') : (unsigned)((c | 0x20) - 'a') + 10;
}

/* Returns true if the number overflows libconfig's 32-bit int. */
static bool is_large(const char *digits, size_t len, unsigned base)
{
    uint64_t value = 0;
    for (size_t i = 0; i < len && value <= INT32_MAX; i++) {
        value = value * base + digit(digits[i]);
    }
    return value > INT32_MAX;
}

/* Returns true if a fraction or an exponent follows the digits that end at `end`. */
static bool is_float(const char *end)
{
    const char *next = end + 1 + (*end == '\0' ? 0 : strspn(end + 1, "+-"));
    return *end == '.' || ((*end | 0x20) == 'e' && is_one_of(*next, DIGITS));
}

static enum lq_conf_result refuse_number(struct lq_conf *conf, enum lq_conf_result fault)
{
    conf->line = conf->name[0] == '\0' ? conf->line : conf->name_line;
    return fault;
}

static enum lq_conf_result scan_number(struct lq_conf *conf)
{
    const char *digits = conf->at + strspn(conf->at, "+-"), *end;
    bool is_hex = digits[0] == '0' && (digits[1] | 0x20) == 'x';
    size_t len = strspn(digits += is_hex ? 2 : 0, is_hex ? DIGITS "abcdefABCDEF" : DIGITS);
    end = digits + len;
    if (!is_hex && is_float(end)) {
        end += strspn(end, DIGITS ".eE+-");
    } else if (!is_hex && len > 1 && digits[0] == '0') {
        return refuse_number(conf, LQ_CONF_LEADING_ZERO);
    } else if (*end != 'L' && is_large(digits, len, is_hex ? 16 : 10)) {
        return refuse_number(conf, LQ_CONF_TOO_LARGE);
    }
    advance(conf, (size_t)(end + strspn(end, "L") - conf->at));
    return LQ_CONF_END;
}

/* Parses an @include "path" directive and overwrites it with spaces to hide it from libconfig. */
static enum lq_conf_result scan_include(struct lq_conf *conf)
{
    static const char word[] = "@include";
    size_t blanks = strspn(conf->at + sizeof word - 1, " \t"), len = 0;
    char *end = conf->at + sizeof word - 1 + blanks;
    if (blanks == 0 || *end != '"') {
        advance(conf, 1);
        return LQ_CONF_END;
    }
    for (end++; *end != '"'; end++) {
        end += *end == '\\';
        if (*end == '\n' || *end == '\0') {
            return LQ_CONF_OPEN_STRING;
        }
        if (len == LQ_CONF_PATH - 1) {
            return LQ_CONF_LONG_PATH;
        }
        conf->path[len++] = *end;
    }
    conf->path[len] = '\0';
    memset(conf->at, ' ', (size_t)(end + 1 - conf->at));
    return LQ_CONF_INCLUDE;
}

/* Returns the length of the number, true or false at `at`, or 0. */
static size_t plain_value_len(const char *at)
{
    size_t len = strspn(at, "+-");

    if (strncasecmp(at, "true", 4) == 0 || strncasecmp(at, "false", 5) == 0) {
        return (*at | 0x20) == 't' ? 4 : 5;
    }
    if (strncasecmp(at, "0x", 2) == 0) {
        len = 2 + strspn(at + 2, DIGITS "abcdefABCDEF");
    } else {
        len += strspn(at + len, DIGITS);
        len += at[len] == '.' ? 1 + strspn(at + len + 1, DIGITS) : 0;
        if (len > 0 && at[len] != '.' && is_float(at + len)) {
            len += 1 + strspn(at + len + 1, DIGITS "+-");
        }
    }
    return len == 0 ? 0 : len + strspn(at + len, "L");
}

/* Returns true if a comment starts at `at`, or the setting or its line ends there, blanks aside. */
static bool is_value_end(const char *at)
{
    at += strspn(at, BLANKS);
    return is_one_of(*at, ";\n#}") || strncmp(at, "//", 2) == 0 || strncmp(at, "/*", 2) == 0;
}

/* Returns true if the value at `at` is text without quotes, such as 10m, /var/lib or 1,000. */
static bool lacks_quotes(const char *at)
{
    size_t len = plain_value_len(at);

    if (len == 0) {
        return !is_value_end(at) && !is_one_of(*at, "\"[({");
    }
    at += len + strspn(at + len, BLANKS ",");
    len = strspn(at, NAME); /* the key of another setting may follow */
    return !is_value_end(at) && (len == 0 || !is_one_of(at[len + strspn(at + len, BLANKS)], "=:"));
}

static enum lq_conf_unquoted classify_unquoted(const char *at)
{
    static const char *const switches[] = {"yes", "no", "on", "off"};

    for (size_t i = 0; i < sizeof switches / sizeof *switches; i++) {
        size_t len = strlen(switches[i]);
        if (strncasecmp(at, switches[i], len) == 0 && is_value_end(at + len)) {
            return LQ_CONF_UNQUOTED_SWITCH;
        }
    }
    at += strspn(at, DIGITS);
    while (*at == ',' && strspn(at + 1, DIGITS) == 3) {
        at += 4;
    }
    return is_value_end(at) ? LQ_CONF_UNQUOTED_NUMBER : LQ_CONF_UNQUOTED_TEXT;
}

/* Consumes the `=` or `:` after a key. */
static enum lq_conf_result scan_assignment(struct lq_conf *conf)
{
    const char *value = conf->at + 1 + strspn(conf->at + 1, BLANKS);

    advance(conf, 1);
    if (conf->unquoted_line == 0 && conf->name_line == conf->line && lacks_quotes(value)) {
        conf->unquoted = classify_unquoted(value);
        memcpy(conf->unquoted_name, conf->name, sizeof conf->name);
        conf->unquoted_line = conf->line;
    }
    return LQ_CONF_END;
}

/* Skips a line comment, or a character that does not start any other token. */
static enum lq_conf_result scan_other(struct lq_conf *conf)
{
    if (*conf->at == '#' || strncmp(conf->at, "//", 2) == 0) {
        advance(conf, strcspn(conf->at, "\n"));
    } else if (strncmp(conf->at, "\xC2\xA0", 2) == 0) { /* no-break space (U+00A0) */
        memset(conf->at, ' ', 2);
    } else {
        advance(conf, 1);
    }
    return LQ_CONF_END;
}

static enum lq_conf_result scan_token(struct lq_conf *conf)
{
    const char *at = conf->at;
    if (*at == '"') {
        return scan_string(conf);
    }
    if (strncmp(at, "/*", 2) == 0) {
        return scan_comment(conf);
    }
    if (strncmp(at, "@include", strlen("@include")) == 0) {
        return scan_include(conf);
    }
    if (is_one_of(*at, "=:")) {
        return scan_assignment(conf);
    }
    if (is_one_of(*at, LETTERS "*")) {
        return scan_name(conf);
    }
    return is_one_of(*at, DIGITS "+-.") ? scan_number(conf) : scan_other(conf);
}

enum lq_conf_result lq_conf_next(struct lq_conf *conf)
{
    enum lq_conf_result found = LQ_CONF_END;
    while (found == LQ_CONF_END && *conf->at != '\0') {
        found = scan_token(conf);
    }
    return found;
}

const char *lq_conf_fault_text(enum lq_conf_result fault)
{
    switch (fault) {
    case LQ_CONF_TOO_LARGE:
        return "a number above 2147483647 needs an L suffix or quotes: \"8G\", \"8589934592\"";
    case LQ_CONF_LEADING_ZERO:
        return "a number that begins with 0 could be octal or decimal: remove the leading 0";
    case LQ_CONF_OPEN_STRING:
        return "unterminated string: a quote is missing on this line";
    case LQ_CONF_OPEN_COMMENT:
        return "the /* comment that starts here is never closed";
    case LQ_CONF_LONG_PATH:
        return "the @include path is too long";
    case LQ_CONF_END:
    case LQ_CONF_INCLUDE:
        break;
    }
    return "no fault";
}
