/* The option table, shared by the argument parser, the help, shell completion and configuration
 * files. */
#ifndef LQ_FLAGS_H
#define LQ_FLAGS_H

#include "lq_cli.h"

struct lq_cli_option {
    const char *name;  /* without the leading dashes */
    const char *value; /* placeholder shown in the help; NULL for a flag without a value */
    const char *help;
    unsigned set; /* the option's group (enum lq_cli_option_set) */
    /* Parses and stores `value`, which is NULL for a flag. Returns NULL or an error message. */
    const char *(*parse)(struct lq_cli *cli, const char *value);
};

/* The option table, terminated by an entry whose name is NULL. */
extern const struct lq_cli_option lq_cli_options[];

/* Returns the option whose name is the first `len` bytes of `name`, or NULL if there is none. */
const struct lq_cli_option *lq_flags_find(const char *name, size_t len);

/* Sets an option from a source other than argv. Returns NULL or an error message. */
const char *lq_flags_set(struct lq_cli *cli, const char *name, const char *value);

#endif
