/* `loquet help [COMMAND [ACTION] | TOPIC]`, and the option --help. */
#include "lq_help.h"
#include "lq_help_topics.h"
#include "lq_output.h"
#include "lq_suggest.h"

static enum lq_exit print_page(const struct lq_cli_command *command,
                               const struct lq_cli_action *action)
{
    if (command == NULL) {
        lq_help_print_overview(stdout);
    } else {
        lq_help_print_command(command, action);
    }
    return lq_out_end();
}

static enum lq_exit reject_subject(const struct lq_cli *cli, const char *name)
{
    struct lq_suggestion suggestion = lq_suggest_command_or_topic(name);

    return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                       "unknown command or topic '%.100s'%s%s Try: loquet --help", name,
                       suggestion.text[0] == '\0' ? "." : ": ", suggestion.text);
}

/* Prints the page of the command or topic `name`. `action_name` may be NULL. */
static enum lq_exit print_subject(const struct lq_cli *cli, const char *name,
                                  const char *action_name)
{
    const struct lq_cli_command *command = lq_cli_find_command(name);
    const struct lq_help_topic *topic = lq_help_topics_find(name);
    const struct lq_cli_action *action;

    if (command == NULL && topic == NULL) {
        return reject_subject(cli, name);
    }
    bool has_actions = command != NULL && command->actions != NULL;
    if (action_name != NULL && !has_actions) {
        return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                           "'%s' has no actions. Try: loquet help %s", name, name);
    }
    if (command == NULL) {
        lq_help_topics_print(topic);
        return lq_out_end();
    }
    action = lq_cli_find_action(command, action_name);
    return action == NULL && action_name != NULL ? lq_suggest_fail_action(cli, command, action_name)
                                                 : print_page(command, action);
}

enum lq_exit lq_cmd_help(const struct lq_cli *cli)
{
    return cli->n_arguments == 0 ? print_page(NULL, NULL)
                                 : print_subject(cli, cli->arguments[0], cli->arguments[1]);
}

enum lq_exit lq_cmd_help_option(const struct lq_cli *cli)
{
    const char *word = cli->arguments[0];

    if (cli->command != NULL) {
        return print_page(cli->command, lq_cli_find_action(cli->command, word));
    }
    return word != NULL && lq_help_topics_find(word) != NULL ? print_subject(cli, word, NULL)
                                                             : print_page(NULL, NULL);
}
