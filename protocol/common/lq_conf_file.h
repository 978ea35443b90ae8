/* Reads a configuration file of `key = value;` lines, and the files that it names with
 * `@include "path"`. The program that calls it knows the keys, and words the errors.
 *
 * libconfig parses each file separately, after lq_conf_preprocess.h has worked around its
 * shortcomings. The settings of included files are delivered first. A relative path is looked up next
 * to the including file, then in the working directory. */
#ifndef LQ_CONF_FILE_H
#define LQ_CONF_FILE_H

#include "lq_conf_preprocess.h"

#include <stdbool.h>

/* Maximum file size in bytes. */
#define LQ_CONF_FILE_MAX 65536

enum lq_conf_type {
    LQ_CONF_STRING,
    LQ_CONF_BOOL_OR_INTEGER,
    LQ_CONF_FLOAT,
    LQ_CONF_COMPOUND, /* a list, an array or a group */
};

struct lq_conf_setting {
    const char *path, *name;
    unsigned line;
    enum lq_conf_type type;
    const char *text;     /* the value in command-line syntax; "" if it is compound */
    bool may_lack_quotes; /* it follows a comma, as in `a = 1,b=2`, which is two settings */
};

enum lq_conf_error_kind {
    LQ_CONF_CANNOT_OPEN, /* `number` is the errno value */
    LQ_CONF_CANNOT_READ, /* `number` is the errno value */
    LQ_CONF_UTF16,
    LQ_CONF_NOT_TEXT,    /* the file is too large, or contains a NUL byte */
    LQ_CONF_TOO_DEEP,    /* includes are nested too deeply, or their path has become too long */
    LQ_CONF_NOT_REGULAR, /* `detail` is the path of the included file */
    LQ_CONF_FAULT,       /* the preprocessor found `fault` in `line`; `detail` is the key */
    LQ_CONF_SYNTAX,      /* `line` of `text` is malformed; `detail` is the message */
};

struct lq_conf_error {
    enum lq_conf_error_kind kind;
    const char *path, *detail, *text;
    unsigned line;
    int number;
    enum lq_conf_result fault;
};

/* The arguments of the callbacks are valid only during the call. */
struct lq_conf_reader {
    bool (*on_setting)(void *context,
                       const struct lq_conf_setting *setting); /* false stops reading */
    void (*on_error)(void *context, const struct lq_conf_error *error);
    void *context;
    bool is_optional;           /* a missing file counts as empty, unless it is included */
    bool includes_only_regular; /* a pipe might never reach its end */
};

/* Calls `on_setting` for each setting. Returns false if that fails, or after a call of `on_error`. */
bool lq_conf_file_read(const struct lq_conf_reader *reader, const char *path);

#endif
