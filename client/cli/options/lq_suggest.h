/* Suggests what a mistyped command, topic, action or option stands for. A suggestion comes from the
 * tables, so it never repeats the user's text. */
#ifndef LQ_SUGGEST_H
#define LQ_SUGGEST_H

#include "lq_cli.h"

struct lq_suggestion {
    char text[80]; /* a question such as "did you mean 'acquire'?", or "" if nothing is near */
};

/* Also suggests `member add` for `add`, and `help tls` for `tls`. */
struct lq_suggestion lq_suggest_command(const char *word);

/* Considers everything that may follow `loquet help`. */
struct lq_suggestion lq_suggest_command_or_topic(const char *word);

/* Considers the options of `command`, or all options if it is NULL. `given` includes its dashes,
 * and may end in =VALUE. */
struct lq_suggestion lq_suggest_option(const struct lq_cli_command *command, const char *given);

struct lq_suggestion lq_suggest_action(const struct lq_cli_command *command, const char *word);

/* Reports that `command` has no action `word`, and returns LQ_EXIT_USAGE. */
enum lq_exit lq_suggest_fail_action(const struct lq_cli *cli, const struct lq_cli_command *command,
                                    const char *word);

#endif
