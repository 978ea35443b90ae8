/* Executes the conformance driver's commands with libloquet. */
#include "commands.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <syslog.h>

#define LOSSES_MAX 256

/* ---- Results. */

/* Returns the word that this driver reports ("held", "busy" and so on) for a request that was
 * definitely not executed. */
static const char *refusal(const struct loquet_why *why)
{
    switch ((int)loquet_why_error(why)) {
    case LOQUET_ERROR_HELD:
        return "held";
    case LOQUET_ERROR_BUSY:
        return "busy";
    case LOQUET_ERROR_DENIED:
    case LOQUET_ERROR_TLS:
        return "denied";
    case LOQUET_ERROR_CLOSED:
    case LOQUET_ERROR_CANCELED:
        return "closed";
    case LOQUET_ERROR_INVALID:
        return "invalid";
    case LOQUET_ERROR_POOL_MISMATCH:
        return "mismatch";
    default:
        return "unavailable";
    }
}

static const char *result_word(const struct lq_command *command, enum loquet_result result,
                               const struct loquet_why *why)
{
    if (result == LOQUET_RELEASED || result == LOQUET_RENEWED) {
        return "ok";
    }
    if (result == LOQUET_INDETERMINATE) {
        return "unknown";
    }
    if (result == LOQUET_NOT_HELD) {
        return "lost";
    }
    return result == LOQUET_TIMEOUT && command->is_cancelled ? "cancelled" : refusal(why);
}

void lq_command_report(const struct lq_command *command, enum loquet_result result,
                       const struct loquet_why *why)
{
    const char *word = result_word(command, result, why);
    bool is_none = strcmp(command->line.verb, "try") == 0 && strcmp(word, "held") == 0;

    lq_line_write(why->text, "%s %s text=", command->line.number, is_none ? "none" : word);
}

static void report_loss(const struct lq_command *command, const char *text)
{
    lq_line_write(text, "* lost lock=%s text=", lq_line_field(&command->line, "lock").value);
}

/* The locks whose loss callbacks have run in this thread, oldest first. The events that follow, in
 * the same order, have the messages. */
static _Thread_local const struct lq_command *losses[LOSSES_MAX];
static _Thread_local size_t n_losses, n_reported;

void lq_command_on_lost(struct loquet_ticket *ticket, enum loquet_loss loss, void *context)
{
    (void)ticket;
    (void)loss;
    losses[n_losses++ % LOSSES_MAX] = context;
}

static void on_event(const struct loquet_event *event, void *context)
{
    const struct lq_command *open = context;

    if (event->priority <= LOG_WARNING && lq_line_number(&open->line, "log") == 1) {
        lq_line_write(event->message,
                      "* warning client=%s text=", lq_line_field(&open->line, "client").value);
    }
    if (event->kind == LOQUET_EVENT_LOST && n_reported < n_losses) {
        report_loss(losses[n_reported++ % LOSSES_MAX], event->message);
    }
}

/* Returns the field for a slot, with its leading space, or "" if there is no slot. */
static const char *slot_field(uint32_t slot)
{
    static _Thread_local char text[24];

    (void)snprintf(text, sizeof text, " slot=%" PRIu32, slot);
    return slot == LOQUET_NO_SLOT ? "" : text;
}

/* Continues a line with the fields for the slots of a lock or holder. `items` may be NULL. */
static void add_slots(const uint16_t *slots, const char *const *items, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        lq_line_add("", "%s%d", i == 0 ? " slots=" : ",", slots[i]);
    }
    for (size_t i = 0; items != NULL && i < count; i++) {
        lq_line_add(items[i], "%s", i == 0 ? " items=" : "%0A");
    }
}

static void report_lock(struct lq_command *command, struct loquet_ticket *ticket)
{
    const char *item = loquet_ticket_item(ticket);
    size_t count;
    const uint16_t *slots = loquet_ticket_slots(ticket, &count);

    command->ticket = ticket;
    if (lq_line_number(&command->line, "keep") == 1 &&
        !loquet_keep(ticket, lq_command_on_lost, command)) {
        report_loss(command, "it is not held");
    }
    flockfile(stdout);
    lq_line_add("", "%s ok token=%" PRIu64 "%s", command->line.number, loquet_ticket_token(ticket),
                slot_field(loquet_ticket_slot(ticket)));
    add_slots(slots, loquet_ticket_items(ticket, NULL), count);
    lq_line_write(item != NULL ? item : "", "%s", item != NULL ? " item=" : "");
    funlockfile(stdout);
}

/* ---- Commands. */

static uint32_t number(const struct lq_command *command, const char *name)
{
    return (uint32_t)lq_line_number(&command->line, name);
}

static void run_open(struct lq_command *command)
{
    const struct lq_line *line = &command->line;
    struct loquet_options options = {.size = sizeof options,
                                     .endpoints = lq_line_field(line, "endpoints").value,
                                     .name = lq_line_field(line, "name").value,
                                     .cert = lq_line_field(line, "cert").value,
                                     .key = lq_line_field(line, "key").value,
                                     .ca = lq_line_field(line, "ca").value};
    struct loquet_why why = {0};

    if (options.ca == NULL && lq_line_number(line, "tls") == 1) {
        options.ca = LOQUET_SYSTEM_CA;
    }
    command->client = loquet_open_with(&options, &why);
    if (command->client != NULL) {
        loquet_on_event(command->client, on_event, command);
    }
    lq_line_write(why.text, "%s %s text=", line->number,
                  command->client != NULL ? "ok" : "invalid");
}

static void run_close(struct lq_command *command)
{
    loquet_close(command->subject->client);
    lq_line_write("", "%s ok", command->line.number);
}

static struct loquet_lock_request request_of(const struct lq_command *command,
                                             struct loquet_holder *holder)
{
    struct lq_field key = lq_line_field(&command->line, "key");
    struct lq_field value = lq_line_field(&command->line, "value");

    return (struct loquet_lock_request){.size = sizeof(struct loquet_lock_request),
                                        .key = key.value,
                                        .key_len = key.len,
                                        .wait_ms = number(command, "wait"),
                                        .lease_ms = number(command, "lease"),
                                        .limit = number(command, "limit"),
                                        .cancel = command->cancel,
                                        .holder = holder,
                                        .value = value.value,
                                        .value_len = value.len,
                                        .max_hold_ms = number(command, "max_hold"),
                                        .pool_size = number(command, "pool"),
                                        .count = number(command, "count")};
}

/* Splits the field `items` at its line feeds. The caller frees the result, which is one block. */
static char **items_of(const struct lq_command *command, size_t *ret_size)
{
    struct lq_field list = lq_line_field(&command->line, "items");
    char **items, *rest;

    if (list.value == NULL) {
        return NULL;
    }
    items = malloc((list.len + 1) * (sizeof *items + 1));
    if (items == NULL) {
        lq_line_die("out of memory");
    }
    rest = memcpy(items + list.len + 1, list.value, list.len + 1);
    for (*ret_size = 0; rest != NULL; ++*ret_size) {
        items[*ret_size] = strsep(&rest, "\n");
    }
    return items;
}

static void run_acquire(struct lq_command *command)
{
    struct loquet_holder holder = {.size = sizeof holder};
    struct loquet_lock_request request = request_of(command, &holder);
    char **items = items_of(command, &request.pool_size);
    struct loquet_ticket *ticket;
    struct loquet_why why;
    enum loquet_result result;

    request.pool_items = (const char *const *)items;
    result = loquet_lock(command->subject->client, &request, &ticket, &why);
    free(items);
    if (result == LOQUET_ACQUIRED) {
        report_lock(command, ticket);
    } else {
        lq_command_report(command, result, &why);
    }
}

static void report_set(struct lq_command *command, struct loquet_set *set, size_t n_keys)
{
    char tokens[LOQUET_KEYS_MAX * 21 + 1] = "";

    command->set = set;
    if (number(command, "keep") == 1 && !loquet_set_keep(set, lq_command_on_lost, command)) {
        report_loss(command, "it is not held");
    }
    for (size_t i = 0; i < n_keys; i++) {
        size_t len = strlen(tokens);
        (void)snprintf(tokens + len, sizeof tokens - len, "%s%" PRIu64, i > 0 ? "," : "",
                       loquet_set_token(set, i));
    }
    lq_line_write(tokens, "%s ok tokens=", command->line.number);
}

static void run_acquire_all(struct lq_command *command)
{
    struct lq_field list = lq_line_field(&command->line, "keys");
    const char *names[LOQUET_KEYS_MAX + 1]; /* one more, so that the library sees too many */
    size_t lens[LOQUET_KEYS_MAX + 1];
    struct loquet_keys keys = {.size = sizeof keys, .keys = names, .key_lens = lens};
    struct loquet_holder holder = {.size = sizeof holder};
    const struct loquet_lock_request request = request_of(command, &holder);
    struct loquet_set *set;
    struct loquet_why why;
    enum loquet_result result;

    for (size_t at = 0; at <= list.len && keys.count <= LOQUET_KEYS_MAX; keys.count++) {
        const char *end = memchr(list.value + at, '\n', list.len - at);
        names[keys.count] = list.value + at;
        lens[keys.count] = end != NULL ? (size_t)(end - list.value) - at : list.len - at;
        at += lens[keys.count] + 1;
    }
    result = loquet_lock_all(command->subject->client, &request, &keys, &set, &why);
    if (result == LOQUET_ACQUIRED) {
        report_set(command, set, keys.count);
    } else {
        lq_command_report(command, result, &why);
    }
}

static void run_cancel(struct lq_command *command)
{
    if (command->subject != NULL) {
        command->subject->is_cancelled = true;
        loquet_cancel_fire(command->subject->cancel);
    }
    lq_line_write("", "%s ok", command->line.number);
}

static void run_release(struct lq_command *command)
{
    const struct lq_command *lock = command->subject;
    struct loquet_why why;
    enum loquet_result result = lock->set != NULL ? loquet_set_release(lock->set, &why)
                                                  : loquet_release(lock->ticket, &why);

    lq_command_report(command, result, &why);
}

static void run_renew(struct lq_command *command)
{
    struct loquet_why why;

    lq_command_report(
        command, loquet_renew_ms(command->subject->ticket, number(command, "lease"), &why), &why);
}

static void run_check(struct lq_command *command)
{
    const struct loquet_ticket *ticket = command->subject->ticket;
    const struct loquet_set *set = command->subject->set;
    uint64_t ends_ms = set != NULL ? loquet_set_ends_ms(set) : loquet_ticket_ends_ms(ticket);
    uint64_t now_ms = loquet_now_ms();

    if (set != NULL ? loquet_set_is_held(set) : loquet_ticket_is_held(ticket)) {
        lq_line_write("", "%s ok left=%" PRIu64, command->line.number,
                      ends_ms > now_ms ? ends_ms - now_ms : 0);
    } else {
        lq_line_write("it is not held", "%s lost text=", command->line.number);
    }
}

static void run_check_token(struct lq_command *command)
{
    struct lq_field key = lq_line_field(&command->line, "key");
    struct loquet_token_info info = {.size = sizeof info};
    struct loquet_why why;
    enum loquet_result result = loquet_check(command->subject->client, key.value, key.len,
                                             lq_line_number(&command->line, "token"), &info, &why);

    if (result == LOQUET_ALIVE || result == LOQUET_NOT_HELD) {
        lq_line_write("", "%s ok held=%d left=%" PRIu32 "%s", command->line.number,
                      result == LOQUET_ALIVE, info.left_ms, slot_field(info.slot));
    } else {
        lq_command_report(command, result, &why);
    }
}

static void run_adopt(struct lq_command *command)
{
    struct lq_field key = lq_line_field(&command->line, "key");
    struct loquet_ticket *ticket = loquet_ticket_make(command->subject->client, key.value, key.len,
                                                      lq_line_number(&command->line, "token"));
    struct loquet_why why = {.text = "invalid key"};
    enum loquet_result result =
        ticket == NULL ? LOQUET_INVALID : loquet_renew_ms(ticket, number(command, "lease"), &why);

    if (result == LOQUET_RENEWED) {
        report_lock(command, ticket);
    } else {
        loquet_ticket_free(ticket);
        lq_command_report(command, result, &why);
    }
}

static void run_who(struct lq_command *command)
{
    struct lq_field key = lq_line_field(&command->line, "key");
    struct loquet_holder holder = {.size = sizeof holder};
    struct loquet_items items;
    const char *names[LOQUET_COUNT_MAX];
    struct loquet_why why;
    enum loquet_result result =
        loquet_who_items(command->subject->client, key.value, key.len, 0, &holder, &items, &why);

    if (result != LOQUET_ALIVE) {
        lq_command_report(command, result, &why);
        return;
    }
    for (size_t i = 0; i < LOQUET_COUNT_MAX; i++) {
        names[i] = items.names[i];
    }
    flockfile(stdout);
    lq_line_add(holder.name, "%s ok holders=%u waiters=%u limit=%u name=", command->line.number,
                holder.holders, holder.waiters, holder.limit);
    add_slots(holder.slots, items.count > 0 ? names : NULL, holder.count);
    lq_line_write(holder.reservation, " reservation=");
    funlockfile(stdout);
}

void lq_command_run(struct lq_command *command)
{
    static const struct {
        const char *verb;
        void (*run)(struct lq_command *command);
    } verbs[] = {
        {"open", run_open},
        {"close", run_close},
        {"acquire", run_acquire},
        {"try", run_acquire},
        {"cancel", run_cancel},
        {"release", run_release},
        {"renew", run_renew},
        {"check", run_check},
        {"check_token", run_check_token},
        {"adopt", run_adopt},
        {"who", run_who},
        {"pairs", lq_command_pairs},
        {"hold", lq_command_hold},
        {"held", lq_command_held},
        {"acquire_all", run_acquire_all},
        {"campaign", lq_command_campaign},
        {"lead", lq_command_lead},
        {"leader", lq_command_leader},
        {"observe", lq_command_observe},
    };

    for (size_t i = 0; i < sizeof verbs / sizeof verbs[0]; i++) {
        if (strcmp(command->line.verb, verbs[i].verb) == 0) {
            verbs[i].run(command);
            return;
        }
    }
    lq_line_die("no such command");
}
