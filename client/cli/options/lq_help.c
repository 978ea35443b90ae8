#include "lq_help.h"

#include "lq_check.h"
#include "lq_flags.h"
#include "lq_help_topics.h"
#include "lq_wrap.h"

#include <string.h>

/* The columns where descriptions start. */
#define COMMAND_TEXT 17
#define OPTION_TEXT  26
#define BRIEF_TEXT   31

/* Buffer sizes for a list of option names, and for a summary. */
#define LIST_BYTES     256
#define SENTENCE_BYTES 512

/* ---- Options. */

/* Prints the start of an option's row, and returns its width. */
static int print_option_name(FILE *stream, const struct lq_cli_option *option)
{
    const char *value = option->value == NULL ? "" : option->value;
    return fprintf(stream, "  --%s%s%s", option->name, value[0] == '\0' ? "" : " ", value);
}

static const char *wording_of(const struct lq_cli_option *option,
                              const struct lq_cli_command *command)
{
    for (size_t i = 0; command != NULL && i < LQ_CLI_WORDINGS_MAX; i++) {
        const struct lq_cli_wording *wording = &command->wordings[i];
        if (wording->option != NULL && strcmp(wording->option, option->name) == 0) {
            return wording->help;
        }
    }
    return option->help;
}

void lq_help_print_options(uint64_t set, const struct lq_cli_command *command)
{
    for (const struct lq_cli_option *option = lq_cli_options; option->name != NULL; option++) {
        if ((option->set & set) != 0) {
            int used = print_option_name(stdout, option);
            lq_wrap_print(stdout, wording_of(option, command), OPTION_TEXT, used);
        }
    }
}

/* Prints one line for each of the global options in `set` that new users need. */
static void print_brief_options(FILE *stream, uint64_t set)
{
    (void)fprintf(stream, "\nGlobal options:\n");
    for (const struct lq_cli_option *option = lq_cli_options; option->name != NULL; option++) {
        if ((option->set & set) != 0 && option->brief != NULL) {
            lq_wrap_print(stream, option->brief, BRIEF_TEXT, print_option_name(stream, option));
        }
    }
}

/* Prints only the names of the other global options in `set`. */
static void print_other_options(uint64_t set)
{
    char list[LIST_BYTES] = "";

    for (const struct lq_cli_option *option = lq_cli_options; option->name != NULL; option++) {
        size_t len = strlen(list);
        if ((option->set & set & LQ_CLI_GLOBAL) != 0 && option->brief == NULL) {
            (void)snprintf(list + len, sizeof list - len, "%s--%s", len == 0 ? "" : ", ",
                           option->name);
        }
    }
    lq_wrap_print(stdout, list, 2, 0);
}

/* ---- The overview. */

static void print_group(FILE *stream, enum lq_cli_group group, const char *heading)
{
    (void)fputs(heading, stream);
    for (const struct lq_cli_command *command = lq_cli_commands; command->name != NULL; command++) {
        if (command->group == group) {
            lq_wrap_print(stream, command->summary, COMMAND_TEXT,
                          fprintf(stream, "  %s", command->name));
        }
    }
}

void lq_help_print_overview(FILE *stream)
{
    (void)fprintf(stream,
                  "usage: loquet COMMAND [OPTION]... [ARGUMENT]...\n"
                  "Distributed locks with queues, leases and fencing tokens, served by loquetd.\n");
    print_group(stream, LQ_CLI_LOCKING, "\nLock commands:\n");
    print_group(stream, LQ_CLI_INSPECTION, "\nInspection commands:\n");
    print_group(stream, LQ_CLI_OPERATION, "\nOperator and cluster commands:\n");
    print_group(stream, LQ_CLI_CLUSTER, "");
    print_brief_options(stream, LQ_CLI_GLOBAL);
    (void)fprintf(stream, "\n"
                          "Examples:\n"
                          "  loquet run --once-per 1d --at 02:00 nightly -- ./backup.sh\n"
                          "  loquet show nightly\n"
                          "\n"
                          "For details, run loquet help COMMAND, loquet help TOPIC or man loquet.\n"
                          "Topics:");
    for (const struct lq_help_topic *topic = lq_help_topics; topic->name != NULL; topic++) {
        (void)fprintf(stream, "%s %s", topic == lq_help_topics ? "" : ",", topic->name);
    }
    (void)fputc('\n', stream);
}

/* ---- One command, or one action of it. */

static void print_usage(const char *command, const char *action, const char *usage)
{
    (void)printf("usage: loquet %s%s%s [OPTION]...%s%s\n\n", command, action[0] == '\0' ? "" : " ",
                 action, usage[0] == '\0' ? "" : " ", usage);
}

static void print_sentence(const char *text)
{
    char sentence[SENTENCE_BYTES];

    LQ_CHECK(snprintf(sentence, sizeof sentence, "%s.", text) < SENTENCE_BYTES);
    lq_wrap_print(stdout, sentence, 0, 0);
}

/* Returns true if `row` is a form of `action`. Every row is if `action` is NULL. */
static bool is_form_of(const struct lq_cli_action *row, const struct lq_cli_action *action)
{
    return action == NULL || strcmp(row->name, action->name) == 0;
}

static void print_forms(const struct lq_cli_command *command, const struct lq_cli_action *action)
{
    for (const struct lq_cli_action *row = action; row->name != NULL && is_form_of(row, action);
         row++) {
        (void)printf("%s", row == action ? "" : "\n");
        print_usage(command->name, row->name, row->usage);
        print_sentence(row->summary);
    }
}

static void print_actions(const struct lq_cli_action *actions)
{
    size_t widest = 0;

    for (const struct lq_cli_action *row = actions; row->name != NULL; row++) {
        size_t width = strlen(row->name) + (row->usage[0] != '\0') + strlen(row->usage);
        widest = width > widest ? width : widest;
    }
    (void)printf("\nActions:\n");
    for (const struct lq_cli_action *row = actions; row->name != NULL; row++) {
        lq_wrap_print(stdout, row->summary, (int)widest + 4,
                      printf("  %s %s", row->name, row->usage));
    }
}

static void print_examples(const struct lq_cli_command *command, const struct lq_cli_action *action)
{
    (void)printf("\nExamples:\n");
    for (size_t i = 0; i < LQ_CLI_EXAMPLES_MAX && command->examples[i] != NULL; i++) {
        (void)printf("  %s\n", command->examples[i]);
    }
    for (const struct lq_cli_action *row = command->actions; row != NULL && row->name != NULL;
         row++) {
        if (is_form_of(row, action)) {
            (void)printf("  %s\n", row->example);
        }
    }
}

void lq_help_print_command(const struct lq_cli_command *command, const struct lq_cli_action *action)
{
    uint64_t set = command->options & ~(action == NULL ? 0 : action->unused_options);
    uint64_t own = set & ~LQ_CLI_GLOBAL;

    if (action != NULL) {
        print_forms(command, action);
    } else {
        print_usage(command->name, "", command->usage);
        print_sentence(command->summary);
    }
    (void)printf("%s%s", command->details[0] == '\0' ? "" : "\n", command->details);
    if (action == NULL && command->actions != NULL) {
        print_actions(command->actions);
    }
    if (command->run == lq_cmd_help) {
        lq_help_topics_print_list();
    }
    if (own != 0) {
        (void)printf("\nOptions:\n");
        lq_help_print_options(own, command);
    }
    print_brief_options(stdout, set);
    print_other_options(set);
    print_examples(command, action);
    for (size_t i = 0; i < LQ_CLI_NOTES_MAX && command->notes[i] != NULL; i++) {
        (void)printf("\n%s", command->notes[i]);
    }
    (void)printf("\nSee also: loquet help options, loquet help exit-codes\n");
}
