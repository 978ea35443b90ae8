#include "lq_suggest.h"

#include "lq_flags.h"
#include "lq_help_topics.h"
#include "lq_nearest.h"
#include "lq_output.h"

#include <stdio.h>
#include <string.h>

/* Words that other tools use for a command, topic, action or option of loquet. */
static const struct {
    const char *word, *name;
} synonyms[] = {
    {"lock", "acquire"},  {"unlock", "release"},   {"exec", "run"},      {"list", "locks"},
    {"ls", "locks"},      {"backup", "snapshot"},  {"health", "status"}, {"durations", "syntax"},
    {"flags", "options"}, {"ls", "list"},          {"rm", "remove"},     {"delete", "remove"},
    {"ttl", "lease"},     {"server", "endpoints"}, {"cacert", "ca"},     {"force", "force-release"},
};

/* Like lq_nearest_offer, but a synonym counts as an exact match. */
static void offer(struct lq_nearest *nearest, const char *name)
{
    lq_nearest_offer(nearest, name);
    for (size_t i = 0; i < sizeof synonyms / sizeof *synonyms; i++) {
        if (strcmp(synonyms[i].name, name) == 0 && strlen(synonyms[i].word) == nearest->len &&
            memcmp(synonyms[i].word, nearest->word, nearest->len) == 0) {
            nearest->name = name;
            nearest->distance = 0;
        }
    }
}

/* `name` is NULL if there is nothing to suggest. */
static struct lq_suggestion suggest(const char *prefix, const char *separator, const char *name)
{
    struct lq_suggestion suggestion = {""};

    if (name != NULL) {
        (void)snprintf(suggestion.text, sizeof suggestion.text, "did you mean '%s%s%s'?", prefix,
                       separator, name);
    }
    return suggestion;
}

static struct lq_nearest nearest_command(const char *word)
{
    struct lq_nearest nearest = lq_nearest_start(word, strlen(word));

    for (const struct lq_cli_command *command = lq_cli_commands; command->name != NULL; command++) {
        offer(&nearest, command->name);
    }
    return nearest;
}

/* Suggests the nearest name, unless it is misspelled and the word is exactly some action. */
static struct lq_suggestion suggest_name_or_action(const struct lq_nearest *nearest)
{
    for (const struct lq_cli_command *command = lq_cli_commands; command->name != NULL; command++) {
        const struct lq_cli_action *action = lq_cli_find_action(command, nearest->word);
        if (action != NULL && nearest->distance > 0) {
            return suggest(command->name, " ", action->name);
        }
    }
    return suggest("", "", nearest->name);
}

struct lq_suggestion lq_suggest_command(const char *word)
{
    const struct lq_help_topic *topic = lq_help_topics_find(word);
    struct lq_nearest nearest = nearest_command(word);

    return topic != NULL ? suggest("help", " ", topic->name) : suggest_name_or_action(&nearest);
}

struct lq_suggestion lq_suggest_command_or_topic(const char *word)
{
    struct lq_nearest nearest = nearest_command(word);

    for (const struct lq_help_topic *topic = lq_help_topics; topic->name != NULL; topic++) {
        offer(&nearest, topic->name);
    }
    return suggest_name_or_action(&nearest);
}

struct lq_suggestion lq_suggest_option(const struct lq_cli_command *command, const char *given)
{
    const char *word = given + strspn(given, "-");
    struct lq_nearest nearest = lq_nearest_start(word, strcspn(word, "="));

    for (const struct lq_cli_option *option = lq_cli_options; option->name != NULL; option++) {
        if (command == NULL || (command->options & option->set) != 0) {
            offer(&nearest, option->name);
        }
    }
    /* --version is not in the table, because it is valid only as the sole argument. */
    if (command == NULL && strcmp(given, "--version") != 0) {
        offer(&nearest, "version");
    }
    return suggest("--", "", nearest.name);
}

struct lq_suggestion lq_suggest_action(const struct lq_cli_command *command, const char *word)
{
    struct lq_nearest nearest = lq_nearest_start(word, strlen(word));

    for (const struct lq_cli_action *action = command->actions; action->name != NULL; action++) {
        offer(&nearest, action->name);
    }
    return suggest("", "", nearest.name);
}

enum lq_exit lq_suggest_fail_action(const struct lq_cli *cli, const struct lq_cli_command *command,
                                    const char *word)
{
    struct lq_suggestion suggestion = lq_suggest_action(command, word);

    return lq_out_fail(cli, "invalid", LQ_EXIT_USAGE,
                       "unknown action '%.100s'%s%s Try: loquet %s --help", word,
                       suggestion.text[0] == '\0' ? "." : ": ", suggestion.text, command->name);
}
