/* The options of loquet: one table, for the parser, the help, the completion and the configuration
 * files. */
#ifndef LQ_FLAGS_H
#define LQ_FLAGS_H

#include "lq_cli.h"

struct lq_cli_option {
    const char *name;  /* without dashes */
    const char *value; /* what it takes, for the help; NULL: nothing */
    const char *help;
    unsigned set; /* enum lq_cli_option_set */
    /* Takes the value (NULL for a flag). Returns NULL, or what is wrong with it. */
    const char *(*parse)(struct lq_cli *cli, const char *value);
};

/* All options; ends with one without name. */
extern const struct lq_cli_option lq_cli_options[];

/* The option whose name, without dashes, is these `len` bytes; NULL: there is none. */
const struct lq_cli_option *lq_flags_find(const char *name, size_t len);

/* Gives an option its value, from wherever that was read. Returns NULL, or what is wrong with it. */
const char *lq_flags_set(struct lq_cli *cli, const char *name, const char *value);

#endif
