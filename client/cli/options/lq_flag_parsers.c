#include "lq_flag_parsers.h"

#include "lq_duration.h"
#include "lq_key.h"
#include "lq_limits.h"
#include "lq_locks_parser.h"
#include "lq_number.h"

#include <string.h>

/* ---- Options with a value. */

#define DAY_MS 86400000 /* the longest wait and lease (lq_limits.h) */

#define EXPECTED_TIME "expected seconds or a duration with a unit, such as 90, 0.5, 30s, 10m or 2h"
#define AT_MOST_A_DAY "the maximum is one day"
#define OR_FOREVER    "; acquire and run also accept forever"

/* Parses a duration. Returns NULL on success, or else an error message: a syntax hint, or
 * `too_long` if the duration exceeds `max_ms`. */
static const char *parse_time_up_to(const char *value, uint32_t max_ms, const char *too_long,
                                    uint32_t *ret_ms)
{
    uint64_t time_ms;
    if (!lq_duration_parse(value, LQ_DURATION_MAX_MS, &time_ms)) {
        return EXPECTED_TIME;
    }
    if (time_ms > max_ms) {
        return too_long;
    }
    *ret_ms = (uint32_t)time_ms;
    return NULL;
}

static const char *parse_time(const char *value, uint32_t *ret_ms)
{
    return parse_time_up_to(value, DAY_MS, AT_MOST_A_DAY, ret_ms);
}

const char *lq_flag_wait(struct lq_cli *cli, const char *value)
{
    uint64_t wait_ms = DAY_MS;

    cli->is_wait_endless = lq_number_is_forever(value);
    if (!cli->is_wait_endless && !lq_duration_parse(value, LQ_DURATION_MAX_MS, &wait_ms)) {
        return EXPECTED_TIME OR_FOREVER;
    }
    if (wait_ms > DAY_MS) {
        return AT_MOST_A_DAY OR_FOREVER;
    }
    cli->wait_ms = (uint32_t)wait_ms;
    return NULL;
}

const char *lq_flag_value(struct lq_cli *cli, const char *value)
{
    cli->value = value;
    return strlen(value) <= LOQUET_VALUE_MAX ? NULL : "expected at most 1024 bytes";
}

const char *lq_flag_also(struct lq_cli *cli, const char *value)
{
    if (cli->n_also == LOQUET_KEYS_MAX - 1) {
        return "the maximum is 64 keys in all";
    }
    cli->also[cli->n_also++] = value;
    return NULL;
}

static const char *parse_lease_time(const char *value, uint32_t *ret_ms)
{
    uint32_t lease_ms = 0;
    const char *problem = parse_time(value, &lease_ms);
    if (problem == NULL && lease_ms < LQ_LEASE_MIN_MS) {
        return "a lease must be at least 1 second";
    }
    *ret_ms = lease_ms;
    return problem;
}

const char *lq_flag_lease(struct lq_cli *cli, const char *value)
{
    return parse_lease_time(value, &cli->lease_ms);
}

const char *lq_flag_keep(struct lq_cli *cli, const char *value)
{
    return parse_lease_time(value, &cli->keep_ms);
}

const char *lq_flag_limit(struct lq_cli *cli, const char *value)
{
    uint64_t limit;
    if (!lq_number_read(value, UINT16_MAX, &limit) || limit == 0) {
        return "expected an integer from 1 to 65535";
    }
    cli->limit = (uint16_t)limit;
    return NULL;
}

const char *lq_flag_name(struct lq_cli *cli, const char *value)
{
    size_t len = strlen(value);
    cli->name = value;
    return lq_key_is_valid((const uint8_t *)value, len)
               ? NULL
               : "expected 1 to 1024 bytes of UTF-8 without line feeds";
}

const char *lq_flag_seconds(struct lq_cli *cli, const char *value)
{
    uint64_t time_ms;
    if (!lq_duration_parse(value, LQ_CLI_BENCH_MAX * 1000, &time_ms) || time_ms == 0 ||
        time_ms % 1000 != 0) {
        return "expected whole seconds from 1 to 1000";
    }
    cli->seconds = (uint32_t)(time_ms / 1000);
    return NULL;
}

static bool read_count(const char *value, uint32_t min, uint32_t max, uint32_t *ret_count)
{
    uint64_t count;
    if (!lq_number_read(value, max, &count) || count < min) {
        return false;
    }
    *ret_count = (uint32_t)count;
    return true;
}

const char *lq_flag_connections(struct lq_cli *cli, const char *value)
{
    return read_count(value, 1, LQ_CLI_BENCH_MAX, &cli->connections)
               ? NULL
               : "expected an integer from 1 to 1000";
}

const char *lq_flag_rows(struct lq_cli *cli, const char *value)
{
    return read_count(value, 1, LQ_LOCKS_JSON_ROWS_MAX, &cli->rows)
               ? NULL
               : "expected an integer from 1 to 250";
}

const char *lq_flag_offset(struct lq_cli *cli, const char *value)
{
    return read_count(value, 0, LQ_CLI_OFFSET_MAX, &cli->offset)
               ? NULL
               : "expected an integer from 0 to 20000";
}

const char *lq_flag_count(struct lq_cli *cli, const char *value)
{
    return read_count(value, 1, UINT32_MAX, &cli->count)
               ? NULL
               : "expected an integer from 1 to 4294967295";
}

const char *lq_flag_kept(struct lq_cli *cli, const char *value)
{
    return read_count(value, 1, UINT32_MAX, &cli->keep) ? NULL
                                                        : "expected an integer of at least 1";
}

static const char *parse_path(const char *value, const char **ret_path)
{
    *ret_path = value;
    return *value == '\0' ? "expected a file path" : NULL;
}

const char *lq_flag_cert(struct lq_cli *cli, const char *value)
{
    return parse_path(value, &cli->cert);
}

const char *lq_flag_key(struct lq_cli *cli, const char *value)
{
    return parse_path(value, &cli->key);
}

const char *lq_flag_ca(struct lq_cli *cli, const char *value)
{
    return parse_path(value, &cli->ca);
}

const char *lq_flag_certificate(struct lq_cli *cli, const char *value)
{
    return parse_path(value, &cli->certificate);
}

const char *lq_flag_state(struct lq_cli *cli, const char *value)
{
    return parse_path(value, &cli->state);
}

const char *lq_flag_interval(struct lq_cli *cli, const char *value)
{
    const char *problem = parse_time(value, &cli->interval_ms);
    return problem == NULL && cli->interval_ms < LQ_CLI_INTERVAL_MIN_MS
               ? "the minimum is 0.1 seconds"
               : problem;
}

const char *lq_flag_sort(struct lq_cli *cli, const char *value)
{
    cli->is_by_waiters = strcasecmp(value, "waiters") == 0;
    return cli->is_by_waiters || strcasecmp(value, "age") == 0 ? NULL : "expected age or waiters";
}

const char *lq_flag_after(struct lq_cli *cli, const char *value)
{
    cli->after = value[0] == '\0' ? NULL : value;
    return strlen(value) <= LQ_LOCKS_JSON_CURSOR_MAX
               ? NULL
               : "expected the cursor printed by the previous page";
}

const char *lq_flag_reason(struct lq_cli *cli, const char *value)
{
    size_t len = strlen(value);
    cli->reason = len == 0 ? NULL : value;
    return len <= LQ_CLI_REASON_BYTES && lq_key_is_utf8((const uint8_t *)value, len)
               ? NULL
               : "expected at most 200 bytes of UTF-8";
}

/* A quarantine (a period without grants, in which old leases expire) must outlast the longest
 * lease, which is one day. The limit is therefore two days. */
const char *lq_flag_quarantine(struct lq_cli *cli, const char *value)
{
    return parse_time_up_to(value, 2 * DAY_MS, "the maximum is two days", &cli->quarantine_ms);
}

const char *lq_flag_prefix(struct lq_cli *cli, const char *value)
{
    cli->prefix = value;
    if (*value == '\0') {
        return "an empty prefix would match every key; if you mean that, use --all-keys";
    }
    return lq_key_is_valid((const uint8_t *)value, strlen(value))
               ? NULL
               : "expected 1 to 1024 bytes of UTF-8 without line feeds";
}

const char *lq_flag_holder(struct lq_cli *cli, const char *value)
{
    cli->holder = value;
    return strlen(value) <= LQ_NAME_MAX && lq_key_is_valid((const uint8_t *)value, strlen(value))
               ? NULL
               : "expected an address, a certificate name or a whole holder name, up to 200 bytes";
}

const char *lq_flag_up_to(struct lq_cli *cli, const char *value)
{
    const char *problem = lq_number_token(value, &cli->up_to);
    return problem == NULL && cli->up_to == 0 ? "tokens are never 0" : problem;
}

const char *lq_flag_key_prefix(struct lq_cli *cli, const char *value)
{
    size_t len = strlen(value);
    cli->key_prefix = value;
    return len <= LQ_CLI_PREFIX_BYTES && lq_key_is_valid((const uint8_t *)value, len)
               ? NULL
               : "expected 1 to 900 bytes of UTF-8 without line feeds";
}

const char *lq_flag_endpoints(struct lq_cli *cli, const char *value)
{
    cli->endpoints = value;
    cli->endpoints_origin = "--endpoints";
    return *value == '\0' ? "expected HOST:PORT[,HOST:PORT...]" : NULL;
}

const char *lq_flag_admin(struct lq_cli *cli, const char *value)
{
    cli->admin = value;
    cli->admin_origin = "--admin";
    return *value == '\0' ? "expected HOST:PORT[,HOST:PORT...]" : NULL;
}

const char *lq_flag_config(struct lq_cli *cli, const char *value)
{
    cli->config = value;
    return *value == '\0' ? "expected a file path; use /dev/null for no configuration" : NULL;
}

const char *lq_flag_on_lost(struct lq_cli *cli, const char *value)
{
    static const char *const names[] = {
        [LQ_CLI_KILL] = "kill", [LQ_CLI_SIGNAL] = "signal", [LQ_CLI_WARN] = "warn"};

    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        if (strcmp(value, names[i]) == 0) {
            cli->on_lost = (enum lq_cli_on_lost)i;
            return NULL;
        }
    }
    return "expected kill, signal or warn";
}

const char *lq_flag_command(struct lq_cli *cli, const char *value)
{
    if (cli->shell_command != NULL) {
        return "only one is allowed; join commands with && or ;";
    }
    cli->shell_command = value;
    return value[strspn(value, " \t\r\n")] == '\0' ? "expected a shell command" : NULL;
}

const char *lq_flag_conflict_exit_code(struct lq_cli *cli, const char *value)
{
    uint32_t code;
    if (!read_count(value, 0, UINT8_MAX, &code)) {
        return "expected an integer from 0 to 255";
    }
    cli->conflict_exit = (enum lq_exit)code;
    return NULL;
}

const char *lq_flag_forward_to(struct lq_cli *cli, const char *value)
{
    bool is_command = lq_number_is_word(value, "command");

    cli->forward_to = is_command ? LQ_CLI_TO_COMMAND : LQ_CLI_TO_GROUP;
    return is_command || lq_number_is_word(value, "group") ? NULL : "expected group or command";
}

const char *lq_flag_grace(struct lq_cli *cli, const char *value)
{
    return lq_number_is_forever(value) ? AT_MOST_A_DAY : parse_time(value, &cli->grace_ms);
}

/* ---- Options without a value. */

const char *lq_flag_leave_daemons(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->leaves_daemons = true;
    return NULL;
}

const char *lq_flag_shared(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->is_shared = true;
    return NULL;
}

const char *lq_flag_quiet(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->quiet = true;
    return NULL;
}

const char *lq_flag_tls(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->tls = true;
    return NULL;
}

const char *lq_flag_waiting(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->is_waiting = true;
    return NULL;
}

const char *lq_flag_all(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->all = true;
    return NULL;
}

const char *lq_flag_force(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->is_forced = true;
    return NULL;
}

const char *lq_flag_yes(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->yes = true;
    return NULL;
}

const char *lq_flag_dry_run(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->is_dry_run = true;
    return NULL;
}

const char *lq_flag_all_keys(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->is_all_keys = true;
    return NULL;
}

const char *lq_flag_no_wait(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->no_wait = true;
    return NULL;
}

const char *lq_flag_no_renew(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->no_renew = true;
    return NULL;
}

const char *lq_flag_json(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->json = true;
    cli->no_json = false;
    return NULL;
}

const char *lq_flag_verbose(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->verbose = true;
    return NULL;
}

const char *lq_flag_no_json(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->json = false;
    cli->no_json = true;
    return NULL;
}

const char *lq_flag_help(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->help = true;
    return NULL;
}
