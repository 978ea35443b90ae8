#include "table_rig.h"

#include "lq_check.h"
#include "lq_frame.h"
#include "lq_pool_digest.h"
#include "lq_snapshot.h"
#include "lq_table_pools.h"
#include "word_parser.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct lq_table_limits lq_table_rig_no_limits(void)
{
    return (struct lq_table_limits){.keys = UINT64_MAX,
                                    .waiters_per_key = UINT64_MAX,
                                    .waiters = UINT64_MAX,
                                    .state_bytes = UINT64_MAX};
}

void lq_table_rig_raise(struct lq_table *table, uint8_t level)
{
    lq_table_raise_level(table, &(struct lq_level_entry){.level = level, .instance = 1});
}

void lq_table_rig_init(struct lq_table_rig *rig, uint8_t level)
{
    static const uint8_t secret[16] = {1, 2, 3};
    *rig = (struct lq_table_rig){.stamp = {.time_ms = 1000, .limits = lq_table_rig_no_limits()},
                                 .reason = "broken",
                                 .wall_ms = 1000000,
                                 .runs_max = UINT16_MAX};
    rig->table = lq_table_new(secret, 1);
    lq_table_rig_raise(rig->table, level);
    lq_outcomes_init(&rig->outcomes);
    LQ_CHECK(strcmp(lq_table_rig_do(rig, "O 1; O 2"), "1/0 opened; 2/0 opened") == 0);
}

void lq_table_rig_done(struct lq_table_rig *rig)
{
    lq_outcomes_done(&rig->outcomes);
    lq_table_free(rig->table);
}

/* ---- Commands. */

static void key(const char **at, struct lq_command *command)
{
    command->key = (const uint8_t *)lq_words_next(at);
    command->key_len = (uint16_t)(*at - (const char *)command->key);
}

static void origin(struct lq_table_rig *rig, const char **at, struct lq_command *command)
{
    char *end = NULL;
    command->origin.node = (uint32_t)strtoul(lq_words_next(at), &end, 10);
    command->origin.incarnation = *end == '.' ? strtoull(end + 1, &end, 10) : 1;
    if (*end == '/') {
        command->seq = strtoull(end + 1, &end, 10);
    } else if (command->type != LQ_COMMAND_ORIGIN_OPEN &&
               command->type != LQ_COMMAND_ORIGIN_CLOSE) {
        LQ_CHECK(command->origin.node < LQ_TABLE_RIG_NODES);
        command->seq = ++rig->seqs[command->origin.node];
    }
    LQ_CHECK(end == *at);
}

static enum lq_command_type type_of(char letter)
{
    /* each command's script letter, in the order of enum lq_command_type */
    static const char letters[] = "ARKCXOQFWD--ZUMVYN";
    const char *found = strchr(letters, strchr("STJP", letter) != NULL ? 'A'
                                        : letter == 'L'                ? 'K'
                                        : letter == 'G'                ? 'F'
                                                                       : letter);
    LQ_CHECK(letter != '\0' && found != NULL);
    return (enum lq_command_type)(found - letters + 1);
}

/* Parses a pool. If the command has an item, finds its slot. */
static void pool(struct lq_table_rig *rig, const char **at, struct lq_command *command)
{
    const char *word = lq_words_next(at), *item = word + (*word == '?' || *word == '#');
    uint16_t len = 0;
    if (*word == '-') {
        return;
    }
    if (*word >= '0' && *word <= '9') {
        command->limit = (uint16_t)strtoul(word, NULL, 10);
        command->pool = lq_pool_size_digest(command->limit);
        command->index =
            command->value_len == 0 ? 0 : (uint16_t)strtoul((const char *)command->value, NULL, 10);
        return;
    }
    for (size_t n; item < *at; item += n + 1, command->limit++) {
        n = strcspn(item, ", ");
        if (n == command->value_len && memcmp(item, command->value, n) == 0) {
            command->index = command->limit;
        }
        LQ_CHECK(len + n < sizeof rig->list);
        memcpy(rig->list + len, item, n);
        len = (uint16_t)(len + n);
        rig->list[len++] = '\n';
    }
    command->pool = lq_pool_list_digest(rig->list, len, command->limit);
    command->has_list = *word != '#' && command->type == LQ_COMMAND_ACQUIRE;
    command->list = rig->list;
    command->list_len = *word == '?' || *word == '#' ? 0 : len;
}

static void pool_arguments(struct lq_table_rig *rig, const char **at, struct lq_command *command)
{
    if (command->type == LQ_COMMAND_ACQUIRE) {
        command->claim = lq_words_claim(at);
        command->wait_ms = 1000 * (uint32_t)lq_words_number(at);
        command->count = (uint8_t)lq_words_number(at);
        command->count = command->count > 1 ? command->count : 0;
        command->lease_ms = 30000;
    } else {
        command->value = (const uint8_t *)lq_words_next(at);
        command->value_len =
            *command->value == '-' ? 0 : (uint16_t)(*at - (const char *)command->value);
        command->reason = (const uint8_t *)rig->reason;
        command->reason_len =
            command->type == LQ_COMMAND_RESERVE ? (uint8_t)strlen(rig->reason) : 0;
    }
    if (command->type != LQ_COMMAND_UNRESERVE) {
        pool(rig, at, command);
    }
}

/* Parses the numeric arguments of a script command, such as its wait, lease and token. */
static void numbers(const char **at, char letter, struct lq_command *command)
{
    bool is_long = letter == 'S' || letter == 'L' || letter == 'M';
    uint32_t unit_ms = is_long ? 1 : 1000;
    if (letter == 'T' || letter == 'Z') {
        command->claim = lq_words_claim(at);
    }
    if (letter == 'T') {
        command->wait_ms = 1000 * (uint32_t)lq_words_number(at);
        command->limit = (uint16_t)lq_words_number(at);
        command->pool = lq_words_pool(at);
        command->lease_ms = 30000;
        return;
    }
    if (command->type == LQ_COMMAND_ACQUIRE) {
        command->wait_ms = unit_ms * (uint32_t)lq_words_number(at);
    }
    if (command->type == LQ_COMMAND_ACQUIRE || lq_command_is_renewal(command->type)) {
        command->lease_ms = unit_ms * (uint32_t)lq_words_number(at);
    }
    if (command->type == LQ_COMMAND_ACQUIRE) {
        command->limit = is_long ? (uint16_t)lq_words_number(at) : 1;
        command->owner = lq_words_number(at);
    }
    if (strchr("RKLXGM", letter) != NULL) {
        command->token = lq_words_number(at);
    }
    if (command->type == LQ_COMMAND_WHO) {
        command->index = (uint16_t)lq_words_number(at);
    }
}

static void run_arguments(struct lq_table_rig *rig, const char **at, struct lq_command *command)
{
    command->wall_ms = rig->wall_ms;
    command->limit = rig->runs_max;
    command->token = lq_words_number(at);
    command->value = rig->step;
    command->value_len = lq_words_step(at, rig->step);
}

static void link_arguments(const char **at, struct lq_command *command)
{
    command->claim = lq_words_claim(at);
    command->limit = (uint16_t)lq_words_number(at);
    command->lease_ms = 30000;
    command->list = (const uint8_t *)lq_words_next(at);
    command->list_len = (uint16_t)(*at - (const char *)command->list);
}

static struct lq_command command_of(struct lq_table_rig *rig, const char **at)
{
    char letter = *lq_words_next(at);
    struct lq_command command = {.type = (uint8_t)type_of(letter)};
    enum lq_command_type type = (enum lq_command_type)command.type;
    if (type != LQ_COMMAND_EXPIRE && type != LQ_COMMAND_ADMIT) {
        origin(rig, at, &command);
    }
    if (strchr("JVY", letter) != NULL) {
        pool_arguments(rig, at, &command);
    } else if (letter == 'P') {
        link_arguments(at, &command);
    } else if (type == LQ_COMMAND_RUN) {
        run_arguments(rig, at, &command);
    } else {
        numbers(at, letter, &command);
    }
    if (lq_command_is_cancel(command.type)) {
        command.target = lq_words_number(at);
    } else if (type != LQ_COMMAND_ORIGIN_OPEN && type != LQ_COMMAND_ORIGIN_CLOSE) {
        key(at, &command);
    }
    if (type <= LQ_COMMAND_RENEW || type == LQ_COMMAND_FORCE_RELEASE ||
        type == LQ_COMMAND_ABANDON || lq_command_is_reservation(command.type)) {
        command.name = (const uint8_t *)rig->name;
        command.name_len = (uint8_t)strlen(rig->name);
    }
    if (type == LQ_COMMAND_ACQUIRE) {
        command.value = rig->value;
        command.value_len = rig->value_len;
    }
    return command;
}

/* If the script continues with "I name", which sets the client name, consumes it and returns true.
 */
static bool take_name(struct lq_table_rig *rig, const char **at)
{
    const char *word = *at + strspn(*at, " ");
    if (*word != 'I') {
        return false;
    }
    (void)lq_words_next(at);
    word = lq_words_next(at);
    (void)snprintf(rig->name, sizeof rig->name, "%.*s", *word == '-' ? 0 : (int)(*at - word), word);
    return true;
}

/* ---- Outcomes. */

static const char *name_of(const struct lq_outcome *outcome)
{
    static const char *const names[] = {
        "?",        "granted",   "queued",      "timeout",    "busy",      "released",
        "not held", "renewed",   "cancelled",   "not queued", "skipped",   "opened",
        "refused",  "closed",    "expired",     "stale",      "looked",    "too long",
        "admitted", "unchanged", "quarantined", "superseded", "abandoned", "also"};
    static const char *const results[] = {"changed", "unchanged",  "no list",
                                          "no item", "other pool", "too many"};
    if (outcome->kind == LQ_OUTCOME_RESERVATION) {
        LQ_CHECK(outcome->cause <= LQ_RESERVATION_TOO_MANY);
        return results[outcome->cause];
    }
    if (outcome->kind == LQ_OUTCOME_RUN) {
        return lq_words_of_verdict(outcome->cause);
    }
    LQ_CHECK(outcome->kind >= 1 && outcome->kind < sizeof names / sizeof *names);
    return names[outcome->kind];
}

__attribute__((format(printf, 2, 3))) static void append_text(struct lq_table_rig *rig,
                                                              const char *format, ...)
{
    size_t len = strlen(rig->text);
    va_list arguments;
    int added;
    va_start(arguments, format);
    added = vsnprintf(rig->text + len, sizeof rig->text - len, format, arguments);
    va_end(arguments);
    LQ_CHECK(added >= 0 && (size_t)added < sizeof rig->text - len);
}

static void write_outcome(struct lq_table_rig *rig, const struct lq_outcome *outcome)
{
    append_text(rig, "%s", rig->text[0] == '\0' ? "" : "; ");
    if (outcome->origin.node != 0) {
        append_text(rig, "%" PRIu32, outcome->origin.node);
        if (outcome->origin.incarnation != 1) {
            append_text(rig, ".%" PRIu64, outcome->origin.incarnation);
        }
        append_text(rig, "/%" PRIu64 " ", outcome->seq);
    }
    append_text(rig, "%s", name_of(outcome));
    if (outcome->kind == LQ_OUTCOME_GRANTED) {
        append_text(rig, " %" PRIu64, outcome->token);
    }
    if (outcome->slot != 0) {
        append_text(rig, " slot %u", outcome->slot);
    }
    if (outcome->kind == LQ_OUTCOME_BUSY && outcome->cause == LQ_REASON_OTHER_POOL) {
        append_text(rig, " with another pool");
    }
    if (outcome->kind == LQ_OUTCOME_BUSY && outcome->cause == LQ_REASON_NEEDS_LIST) {
        append_text(rig, " without its list");
    }
    if (outcome->kind == LQ_OUTCOME_BUSY && outcome->cause == LQ_REASON_NOT_LINKED) {
        append_text(rig, " link");
    }
}

const char *lq_table_rig_do(struct lq_table_rig *rig, const char *script)
{
    rig->text[0] = '\0';
    for (const char *at = script; *at != '\0'; at += strspn(at, "; ")) {
        if (take_name(rig, &at)) {
            continue;
        }
        rig->command = command_of(rig, &at);
        rig->outcomes.count = 0;
        lq_table_apply(rig->table, &rig->command, &rig->stamp, &rig->outcomes);
        LQ_CHECK(lq_table_digest(rig->table) == lq_table_digest_recomputed(rig->table));
        for (size_t i = 0; i < rig->outcomes.count; i++) {
            write_outcome(rig, &rig->outcomes.items[i]);
        }
    }
    return rig->text;
}

const char *lq_table_rig_after(struct lq_table_rig *rig, uint64_t ms, const char *script)
{
    rig->stamp.time_ms += ms;
    return lq_table_rig_do(rig, script);
}

bool lq_table_rig_restore(struct lq_table_rig *rig)
{
    struct lq_buffer bytes = {0};
    struct lq_snapshot *snapshot = lq_snapshot_begin(rig->table, &bytes);
    struct lq_table *restored;
    LQ_CHECK(lq_snapshot_step(snapshot, UINT64_MAX, &bytes));
    lq_snapshot_end(snapshot);
    restored = lq_snapshot_restore(bytes.bytes, bytes.len, (const uint8_t[16]){9});
    lq_buffer_done(&bytes);
    if (restored != NULL) {
        lq_table_free(rig->table);
        rig->table = restored;
    }
    return restored != NULL;
}

const char *lq_table_rig_due(struct lq_table_rig *rig, enum lq_lease_filter which)
{
    struct lq_command expire;
    rig->text[0] = '\0';
    if (lq_table_due(rig->table, which, rig->stamp.time_ms, &expire)) {
        LQ_CHECK(expire.type == LQ_COMMAND_EXPIRE);
        append_text(rig, "%" PRIu64 " %.*s", expire.token, expire.key_len,
                    (const char *)expire.key);
    }
    return rig->text;
}
