/* A preprocessor for the configuration files of loquetd and loquet, whose `key = value;` syntax is
 * parsed by libconfig. It works around these shortcomings of libconfig 1.5:
 * - An integer wider than 32 bits is silently truncated unless it has an L suffix.
 * - An unterminated comment silently hides the rest of the file.
 * - A comment on the last line must end with a line feed.
 * - A byte order mark, a no-break space and CR line endings are syntax errors.
 * - A value without quotes is a mere "syntax error", often of a later line.
 * - Included files are resolved relative to the working directory.
 * This module does no I/O. The caller reads all files, including those named by @include. */
#ifndef LQ_CONF_PREPROCESS_H
#define LQ_CONF_PREPROCESS_H

#define LQ_CONF_NAME 64
#define LQ_CONF_PATH 256

/* Maximum nesting depth of @include. */
#define LQ_CONF_DEPTH 8

enum lq_conf_result {
    LQ_CONF_END,     /* end of the text; pass it to libconfig */
    LQ_CONF_INCLUDE, /* an @include, now blanked out; the caller must read `path` */
    /* The remaining values are errors. conf->line is the line of the error or, for a bad number,
     * the line of the number's key. */
    LQ_CONF_TOO_LARGE,    /* an integer that libconfig would truncate */
    LQ_CONF_LEADING_ZERO, /* an integer with a leading 0, which could be read as octal */
    LQ_CONF_OPEN_STRING,  /* a string with no closing quote on its line */
    LQ_CONF_OPEN_COMMENT, /* an unterminated comment */
    LQ_CONF_LONG_PATH,    /* an @include path that is too long */
};

/* What a value without quotes looks like. */
enum lq_conf_unquoted {
    LQ_CONF_UNQUOTED_TEXT,
    LQ_CONF_UNQUOTED_SWITCH, /* yes, no, on or off */
    LQ_CONF_UNQUOTED_NUMBER, /* with thousands separators */
};

struct lq_conf {
    char *at;                /* next character to scan */
    unsigned line;           /* line number of `at`, starting at 1 */
    char name[LQ_CONF_NAME]; /* most recent key, possibly truncated; empty before the first key */
    unsigned name_line;
    char path[LQ_CONF_PATH];
    /* The first setting whose value has no quotes and is no number, true or false; the line is 0 if
     * there is none. This may explain an error, but is none itself. */
    enum lq_conf_unquoted unquoted;
    char unquoted_name[LQ_CONF_NAME];
    unsigned unquoted_line;
};

/* Starts scanning `text`, which is modified in place and must have one spare byte after its NUL. */
void lq_conf_begin(struct lq_conf *conf, char *text);

/* Scans to the next @include, error or the end of the text. Must not be called after an error. */
enum lq_conf_result lq_conf_next(struct lq_conf *conf);

/* Returns the message for an error. */
const char *lq_conf_fault_text(enum lq_conf_result fault);

#endif
