/* The option table and the parsing of option values. Internal to server/config. */
#ifndef LQ_OPTION_PARSE_H
#define LQ_OPTION_PARSE_H

#include "lq_config.h"

#include <stddef.h>

/* Buffer size for the name of an option, including the dashes of its flag. */
#define LQ_OPTION_NAME_BYTES 64

enum lq_option_kind {
    LQ_OPTION_ADDRESS, /* HOST:PORT, or empty */
    LQ_OPTION_TEXT,
    LQ_OPTION_LIST,   /* text of up to LQ_CONFIG_LIST bytes */
    LQ_OPTION_LEVEL,  /* a log level */
    LQ_OPTION_ID,     /* 16 hexadecimal digits, or empty */
    LQ_OPTION_NUMBER, /* a decimal number */
    LQ_OPTION_BYTES,  /* a decimal number with an optional K, M or G */
    LQ_OPTION_QUOTA,  /* a default limit and IDENTITY=LIMIT items (lq_option_quota.c) */
    LQ_OPTION_TIME,   /* whole seconds, in the syntax of lq_duration.h */
    /* a flag without a value; in files and environment variables, true or false */
    LQ_OPTION_SWITCH,
};

/* The topic of an option, in the order of the sections of --help. A group applies to every kind
 * of server unless noted. */
enum lq_option_group {
    LQ_GROUP_GENERAL,
    LQ_GROUP_ADDRESSES,
    LQ_GROUP_SECURITY,
    LQ_GROUP_LIMITS,
    LQ_GROUP_DIAGNOSTICS,
    LQ_GROUP_IN_MEMORY, /* rejected without --in-memory */
    LQ_GROUP_CLUSTER,   /* rejected without --node-id */
    LQ_GROUP_TUNING,    /* rejected with --in-memory */
    LQ_GROUP_OFFLINE,   /* commands that run instead of the server */
};

struct lq_option {
    const char *name;
    const char *argument; /* placeholder for the value in --help; NULL for a switch */
    const char *help;
    const char *initial; /* the default value, as text */
    size_t offset;       /* offset of the field in struct lq_config */
    uint64_t min, max;   /* range of a numeric option */
    enum lq_option_kind kind;
    enum lq_option_group group;
    bool is_flag_only; /* cannot be set in a file or in the environment */
};

/* Returns the option table and stores its length in `ret_n`. */
const struct lq_option *lq_options(size_t *ret_n);

/* Returns the option for the configuration file key `key`, or NULL if there is none. */
const struct lq_option *lq_option_find(const char *key);

/* Writes the configuration file key that is nearest to the first `len` bytes of `word`. Returns false
 * if none is near. */
bool lq_option_nearest_key(const char *word, size_t len, char ret_key[LQ_OPTION_NAME_BYTES]);

/* Returns what to tell someone who still sets the removed option `word`, in any letter case, or
 * NULL if there was no such option. */
const char *lq_option_removal(const char *word, size_t len);

/* Parses `value` and sets the option. `where` names the source in error messages, such as
 * "--sweep-ms" or "FILE:3: sweep_ms". */
bool lq_option_set(struct lq_config *config, const struct lq_option *option, const char *value,
                   const char *where, struct lq_config_error *ret_error);

/* Parses the value of a quota option, like lq_option_set. */
bool lq_option_set_quota(struct lq_config_quota *field, const char *value, const char *where,
                         struct lq_config_error *ret_error);

/* Returns true if any source has already set the option. */
bool lq_option_is_given(const struct lq_config *config, const struct lq_option *option);

/* Reads a configuration file and its includes into `config`. */
bool lq_config_read_file(struct lq_config *config, const char *path,
                         struct lq_config_error *ret_error);

/* Reads the LOQUETD_* variables into `config`. `environment` has the format of environ(7). */
bool lq_config_read_environment(struct lq_config *config, char *const environment[],
                                struct lq_config_error *ret_error);

/* Validates the data directory of a server that needs one, and sets the default if none is given. */
bool lq_config_choose_data_dir(struct lq_config *config, struct lq_config_error *ret_error);

/* Validates combinations of cluster options, and sets `durable`, `data_dir` and `initial_members`. */
bool lq_config_check_cluster(struct lq_config *config, struct lq_config_error *ret_error);

/* Formats a message into `ret_error`, without secrets or control characters. Always returns false. */
__attribute__((format(printf, 2, 3))) bool lq_config_fail(struct lq_config_error *ret_error,
                                                          const char *format, ...);

#endif
