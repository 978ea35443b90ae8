/* The conformance driver for the C client. Reads commands, resolves the clients and locks that they
 * name, and runs each command in its own thread. */
#include "commands.h"

#include <pthread.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Maximum number of client, lock and call names in one run. Enough for hours of fault injection. */
#define NAMES_MAX 1000000

static char *full_name(const char *kind, const char *name)
{
    char *text;

    if (name == NULL || asprintf(&text, "%s %s", kind, name) < 0) {
        lq_line_die("missing name, or out of memory");
    }
    return text;
}

static void remember(struct lq_command *command, const char *kind, const char *name)
{
    if (hsearch((ENTRY){full_name(kind, name), command}, ENTER) == NULL) {
        lq_line_die("too many names");
    }
    command->is_named = true;
}

/* Returns the earlier command named by the field `kind` of `line`, or NULL. */
static struct lq_command *recall(const struct lq_line *line, const char *kind)
{
    char *name = full_name(kind, lq_line_field(line, kind).value);
    const ENTRY *entry = hsearch((ENTRY){name, NULL}, FIND);

    free(name);
    return entry == NULL ? NULL : entry->data;
}

/* Looks up the names that a command refers to, and registers those that it defines. This runs
 * before the next line is read, because that line may cancel the command. */
static void resolve(struct lq_command *command)
{
    const struct lq_line *line = &command->line;
    const char *client = lq_line_field(line, "client").value;
    const char *lock = lq_line_field(line, "lock").value;
    bool is_endless = strcmp(line->verb, "lead") == 0 || strcmp(line->verb, "observe") == 0;

    if (strcmp(line->verb, "open") == 0) {
        remember(command, "client", client);
        return;
    }
    if (strcmp(line->verb, "cancel") == 0) {
        command->subject = recall(line, "call");
        return;
    }
    command->subject = recall(line, client != NULL ? "client" : "lock");
    if (command->subject == NULL) {
        lq_line_die("no such client or lock");
    }
    if (client != NULL && lock != NULL) {
        remember(command, "lock", lock);
    }
    if (client != NULL && (lock != NULL || is_endless)) {
        remember(command, "call", line->number);
        command->cancel = loquet_cancel_new(command->subject->client);
    }
}

static void *execute(void *context)
{
    struct lq_command *command = context;

    lq_command_run(command);
    if (!command->is_named) {
        free(command->text);
        free(command);
    }
    return NULL;
}

int main(void)
{
    if (hcreate(NAMES_MAX) == 0) {
        lq_line_die("out of memory");
    }
    for (;;) {
        struct lq_command *command = calloc(1, sizeof *command);
        size_t cap = 0;
        pthread_t thread;

        if (command == NULL) {
            lq_line_die("out of memory");
        }
        if (getline(&command->text, &cap, stdin) < 0) {
            _Exit(0); /* Skip exit handlers: other threads may still be in calls. */
        }
        lq_line_parse(&command->line, command->text);
        resolve(command);
        if (pthread_create(&thread, NULL, execute, command) != 0) {
            lq_line_die("cannot create a thread");
        }
        (void)pthread_detach(thread);
    }
}
