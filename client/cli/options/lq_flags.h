/* The option table, shared by the argument parser, the help, shell completion and configuration
 * files.
 *
 * A new option needs a row in lq_flags.c, a field in lq_cli.h, a place in the sets of the commands
 * that take it, and a test in tests/clients/cli. A new command needs a row in lq_command_table.c
 * and a file in client/cli/commands. After either, regenerate docs/reference with
 * deploy/site/reference.py. */
#ifndef LQ_FLAGS_H
#define LQ_FLAGS_H

#include "lq_cli.h"

/* How a value is parsed, and the type of the field of struct lq_cli that stores it. */
enum lq_flag_type {
    LQ_FLAG_SWITCH, /* bool; the option has no value */
    LQ_FLAG_BYTES,  /* const char *, which is NULL for an empty value */
    LQ_FLAG_UTF8,   /* the same, and must be UTF-8 */
    LQ_FLAG_LINE,   /* the same, and must be UTF-8 without line feeds */
    LQ_FLAG_COUNT,  /* uint32_t */
    LQ_FLAG_TIME,   /* uint32_t, in milliseconds */
    LQ_FLAG_OWN,    /* `parse` validates and stores the value */
};

struct lq_cli_option {
    const char *name;  /* without the leading dashes */
    const char *value; /* placeholder shown in the help; NULL for a flag without a value */
    const char *help;
    uint64_t set; /* the option's group, such as LQ_CLI_WAIT */
    enum lq_flag_type type;
    size_t offset;       /* of the field in struct lq_cli */
    uint32_t min, max;   /* of a number, or of the length of a text */
    const char *invalid; /* the error message; for a count, NULL means one that states the range */
    const char *too_small; /* if set, replaces `invalid` below `min` */
    const char *(*parse)(struct lq_cli *cli, const char *value);
    const char *brief; /* one line for `loquet --help`; NULL for the options that it omits */
};

/* The option table, terminated by an entry whose name is NULL. */
extern const struct lq_cli_option lq_cli_options[];

/* Returns the option whose name is the first `len` bytes of `name`, or NULL if there is none. */
const struct lq_cli_option *lq_flags_find(const char *name, size_t len);

/* Validates `value`, which is NULL for a switch, and stores it in `cli`, which may keep the pointer.
 * Returns NULL or an error message. After an error, the option's field is undefined. */
const char *lq_flags_parse(struct lq_cli *cli, const struct lq_cli_option *option,
                           const char *value);

/* Like lq_flags_parse, for an option from a source other than argv. */
const char *lq_flags_set(struct lq_cli *cli, const char *name, const char *value);

#endif
