/* The commands that measure libloquet: its throughput, and the cost of many locks. */
#include "commands.h"

#include <inttypes.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#define CALLERS_MAX 256

struct caller {
    pthread_t thread;
    const struct lq_command *command;
    uint64_t index, n_callers;
    uint64_t until_ms;
    uint64_t pairs;
};

/* Runs `work` in each of the command's callers, and returns the sum of their pairs. */
static uint64_t run_callers(const struct lq_command *command, void *(*work)(void *))
{
    struct caller callers[CALLERS_MAX];
    uint64_t n = lq_line_number(&command->line, "callers");
    uint64_t until_ms = loquet_now_ms() + lq_line_number(&command->line, "time");
    uint64_t pairs = 0;

    if (n > CALLERS_MAX) {
        lq_line_die("too many callers");
    }
    loquet_on_event(command->subject->client, NULL, NULL);
    for (uint64_t i = 0; i < n; i++) {
        callers[i] =
            (struct caller){.command = command, .index = i, .n_callers = n, .until_ms = until_ms};
        if (pthread_create(&callers[i].thread, NULL, work, &callers[i]) != 0) {
            lq_line_die("cannot create a thread");
        }
    }
    for (uint64_t i = 0; i < n; i++) {
        (void)pthread_join(callers[i].thread, NULL);
        pairs += callers[i].pairs;
    }
    return pairs;
}

static void write_key(const struct lq_command *command, uint64_t number, char *ret_key, size_t cap)
{
    (void)snprintf(ret_key, cap, "%.100s%" PRIu64, lq_line_field(&command->line, "key").value,
                   number);
}

static void *make_pairs(void *context)
{
    struct caller *caller = context;
    struct loquet_client *client = caller->command->subject->client;
    char key[128];
    struct loquet_request request = {.key = key, .lease_s = 30};
    struct loquet_ticket *ticket;
    struct loquet_why why;

    write_key(caller->command, caller->index, key, sizeof key);
    for (; loquet_now_ms() < caller->until_ms; caller->pairs++) {
        if (loquet_acquire(client, &request, &ticket, &why) != LOQUET_ACQUIRED ||
            loquet_release(ticket, &why) != LOQUET_RELEASED) {
            lq_line_die(why.text);
        }
        loquet_ticket_free(ticket);
    }
    return NULL;
}

void lq_command_pairs(struct lq_command *command)
{
    lq_line_write("", "%s ok pairs=%" PRIu64, command->line.number,
                  run_callers(command, make_pairs));
}

static void *take_locks(void *context)
{
    const struct caller *caller = context;
    const struct lq_command *command = caller->command;
    uint64_t count = lq_line_number(&command->line, "count");
    char key[128];
    struct loquet_request request = {
        .key = key, .lease_s = (uint32_t)(lq_line_number(&command->line, "lease") / 1000)};
    struct loquet_why why;

    for (uint64_t i = caller->index; i < count; i += caller->n_callers) {
        write_key(command, i, key, sizeof key);
        if (loquet_acquire(command->subject->client, &request, &command->tickets[i], &why) !=
            LOQUET_ACQUIRED) {
            lq_line_die(why.text);
        }
        (void)loquet_keep(command->tickets[i], NULL, NULL); /* `held` reveals a failure */
    }
    return NULL;
}

void lq_command_hold(struct lq_command *command)
{
    command->tickets =
        calloc(lq_line_number(&command->line, "count"), sizeof(struct loquet_ticket *));
    if (command->tickets == NULL) {
        lq_line_die("out of memory");
    }
    (void)run_callers(command, take_locks);
    lq_line_write("", "%s ok", command->line.number);
}

void lq_command_held(struct lq_command *command)
{
    const struct lq_command *hold = command->subject;
    uint64_t count = lq_line_number(&hold->line, "count"), n_held = 0;

    for (uint64_t i = 0; i < count; i++) {
        n_held += loquet_ticket_is_held(hold->tickets[i]);
    }
    lq_line_write("", "%s ok count=%" PRIu64, command->line.number, n_held);
}
