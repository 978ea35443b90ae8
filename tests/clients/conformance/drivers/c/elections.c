/* Executes the conformance driver's commands for elections and observers. */
#include "commands.h"
#include "loquet_election.h"

#include <inttypes.h>
#include <stdio.h>

static struct loquet_election election_of(struct lq_command *command)
{
    struct lq_field key = lq_line_field(&command->line, "key");
    struct lq_field value = lq_line_field(&command->line, "value");

    return (struct loquet_election){.size = sizeof(struct loquet_election),
                                    .key = key.value,
                                    .key_len = key.len,
                                    .value = value.value,
                                    .value_len = value.len,
                                    .lease_ms = (uint32_t)lq_line_number(&command->line, "lease"),
                                    .cancel = command->cancel,
                                    .context = command,
                                    .max_hold_ms = lq_line_number(&command->line, "max_hold")};
}

void lq_command_campaign(struct lq_command *command)
{
    struct loquet_election election = election_of(command);
    struct loquet_ticket *ticket;
    struct loquet_why why;
    enum loquet_result result;

    election.on_lost = lq_command_on_lost;
    result = loquet_campaign(command->subject->client, &election, &ticket, &why);
    if (result == LOQUET_ACQUIRED) {
        command->ticket = ticket;
        lq_line_write("", "%s ok token=%" PRIu64, command->line.number,
                      loquet_ticket_token(ticket));
    } else {
        lq_command_report(command, result, &why);
    }
}

static void serve(struct loquet_ticket *term, struct loquet_cancel *stop, void *context)
{
    const struct lq_command *command = context;

    lq_line_write("", "* elected call=%s token=%" PRIu64, command->line.number,
                  loquet_ticket_token(term));
    (void)loquet_cancel_wait(stop, LOQUET_FOREVER);
    lq_line_write("", "* deposed call=%s", command->line.number);
}

void lq_command_lead(struct lq_command *command)
{
    const struct loquet_election election = election_of(command);
    struct loquet_why why;

    lq_command_report(command, loquet_lead(command->subject->client, &election, serve, &why), &why);
}

/* Writes a line that starts with `head` and has the fields of a state. */
static void write_state(const char *head, const struct loquet_state *state)
{
    char value[2 * LOQUET_VALUE_MAX + 1] = "";

    for (size_t i = 0; i < state->value_len; i++) {
        (void)snprintf(value + 2 * i, 3, "%02x", (unsigned char)state->value[i]);
    }
    lq_line_write(state->name,
                  "%s holders=%u instance=%" PRIu64 " revision=%" PRIu64 " reset=%d value=%s name=",
                  head, state->holders, state->instance, state->revision, state->is_reset, value);
}

void lq_command_leader(struct lq_command *command)
{
    struct lq_field key = lq_line_field(&command->line, "key");
    struct loquet_state state = {.size = sizeof state};
    struct loquet_why why;
    enum loquet_result result =
        loquet_leader(command->subject->client, key.value, key.len, &state, &why);
    char head[64];

    if (result == LOQUET_ALIVE) {
        (void)snprintf(head, sizeof head, "%s ok", command->line.number);
        write_state(head, &state);
    } else {
        lq_command_report(command, result, &why);
    }
}

void lq_command_observe(struct lq_command *command)
{
    struct lq_field key = lq_line_field(&command->line, "key");
    struct loquet_state state = {.size = sizeof state};
    struct loquet_why why;
    struct loquet_observer *observer =
        loquet_observe(command->subject->client, key.value, key.len, command->cancel, &why);
    enum loquet_result result = LOQUET_INVALID;
    char head[64];

    (void)snprintf(head, sizeof head, "* event call=%s", command->line.number);
    while (observer != NULL && (result = loquet_observer_next(observer, LOQUET_FOREVER, &state,
                                                              &why)) == LOQUET_ALIVE) {
        write_state(head, &state);
    }
    loquet_observer_free(observer);
    lq_command_report(command, result, &why);
}
