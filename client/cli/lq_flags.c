/* The table of the CLI's options, and the parsers for their values. */
#include "lq_flags.h"

#include "lq_check.h"
#include "lq_duration.h"
#include "lq_key.h"
#include "lq_limits.h"
#include "lq_locks_parser.h"
#include "lq_number.h"

#include <string.h>

/* ---- Option value parsers. */

#define DAY_MS 86400000 /* the longest wait and lease (lq_limits.h) */

/* Parses a duration. Returns NULL on success, or else an error message: a syntax hint, or
 * `too_long` if the duration exceeds `max_ms`. */
static const char *parse_time_up_to(const char *value, uint32_t max_ms, const char *too_long,
                                    uint32_t *ret_ms)
{
    uint64_t time_ms;
    if (!lq_duration_parse(value, LQ_DURATION_MAX_MS, &time_ms)) {
        return "expected seconds or a duration with a unit, such as 90, 0.5, 30s, 10m or 2h";
    }
    if (time_ms > max_ms) {
        return too_long;
    }
    *ret_ms = (uint32_t)time_ms;
    return NULL;
}

static const char *parse_time(const char *value, uint32_t *ret_ms)
{
    return parse_time_up_to(value, DAY_MS, "the maximum is one day", ret_ms);
}

static const char *parse_wait(struct lq_cli *cli, const char *value)
{
    cli->is_wait_endless = lq_number_is_forever(value);
    cli->wait_ms = DAY_MS;
    return cli->is_wait_endless ? NULL : parse_time(value, &cli->wait_ms);
}

static const char *parse_value(struct lq_cli *cli, const char *value)
{
    cli->value = value;
    return strlen(value) <= LOQUET_VALUE_MAX ? NULL : "expected at most 1024 bytes";
}

static const char *parse_also(struct lq_cli *cli, const char *value)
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

static const char *parse_lease(struct lq_cli *cli, const char *value)
{
    return parse_lease_time(value, &cli->lease_ms);
}

static const char *parse_keep(struct lq_cli *cli, const char *value)
{
    return parse_lease_time(value, &cli->keep_ms);
}

static const char *parse_limit(struct lq_cli *cli, const char *value)
{
    uint64_t limit;
    if (!lq_number_read(value, UINT16_MAX, &limit) || limit == 0) {
        return "expected an integer from 1 to 65535";
    }
    cli->limit = (uint16_t)limit;
    return NULL;
}

static const char *parse_shared(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->is_shared = true;
    return NULL;
}

static const char *parse_quiet(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->quiet = true;
    return NULL;
}

static const char *parse_name(struct lq_cli *cli, const char *value)
{
    size_t len = strlen(value);
    cli->name = value;
    return lq_key_is_valid((const uint8_t *)value, len)
               ? NULL
               : "expected 1 to 1024 bytes of UTF-8 without line feeds";
}

static const char *parse_seconds(struct lq_cli *cli, const char *value)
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

static const char *parse_connections(struct lq_cli *cli, const char *value)
{
    return read_count(value, 1, LQ_CLI_BENCH_MAX, &cli->connections)
               ? NULL
               : "expected an integer from 1 to 1000";
}

static const char *parse_rows(struct lq_cli *cli, const char *value)
{
    return read_count(value, 1, LQ_LOCKS_JSON_ROWS_MAX, &cli->rows)
               ? NULL
               : "expected an integer from 1 to 250";
}

static const char *parse_offset(struct lq_cli *cli, const char *value)
{
    return read_count(value, 0, LQ_CLI_OFFSET_MAX, &cli->offset)
               ? NULL
               : "expected an integer from 0 to 20000";
}

static const char *parse_count(struct lq_cli *cli, const char *value)
{
    return read_count(value, 1, UINT32_MAX, &cli->count)
               ? NULL
               : "expected an integer from 1 to 4294967295";
}

static const char *parse_kept(struct lq_cli *cli, const char *value)
{
    return read_count(value, 1, UINT32_MAX, &cli->keep) ? NULL
                                                        : "expected an integer of at least 1";
}

static const char *parse_path(const char *value, const char **ret_path)
{
    *ret_path = value;
    return *value == '\0' ? "expected a file path" : NULL;
}

static const char *parse_cert(struct lq_cli *cli, const char *value)
{
    return parse_path(value, &cli->cert);
}

static const char *parse_key(struct lq_cli *cli, const char *value)
{
    return parse_path(value, &cli->key);
}

static const char *parse_ca(struct lq_cli *cli, const char *value)
{
    return parse_path(value, &cli->ca);
}

static const char *parse_tls(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->tls = true;
    return NULL;
}

static const char *parse_state(struct lq_cli *cli, const char *value)
{
    return parse_path(value, &cli->state);
}

static const char *parse_interval(struct lq_cli *cli, const char *value)
{
    const char *problem = parse_time(value, &cli->interval_ms);
    return problem == NULL && cli->interval_ms < LQ_CLI_INTERVAL_MIN_MS
               ? "the minimum is 0.1 seconds"
               : problem;
}

static const char *parse_sort(struct lq_cli *cli, const char *value)
{
    cli->is_by_waiters = strcasecmp(value, "waiters") == 0;
    return cli->is_by_waiters || strcasecmp(value, "age") == 0 ? NULL : "expected age or waiters";
}

static const char *parse_after(struct lq_cli *cli, const char *value)
{
    cli->after = value[0] == '\0' ? NULL : value;
    return strlen(value) <= LQ_LOCKS_JSON_CURSOR_MAX
               ? NULL
               : "expected the cursor printed by the previous page";
}

static const char *parse_reason(struct lq_cli *cli, const char *value)
{
    size_t len = strlen(value);
    cli->reason = len == 0 ? NULL : value;
    return len <= LQ_CLI_REASON_BYTES && lq_key_is_utf8((const uint8_t *)value, len)
               ? NULL
               : "expected at most 200 bytes of UTF-8";
}

static const char *parse_waiting(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->is_waiting = true;
    return NULL;
}

static const char *parse_all(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->all = true;
    return NULL;
}

/* A quarantine (a period without grants, in which old leases expire) must outlast the longest
 * lease, which is one day. The limit is therefore two days. */
static const char *parse_quarantine(struct lq_cli *cli, const char *value)
{
    return parse_time_up_to(value, 2 * DAY_MS, "the maximum is two days", &cli->quarantine_ms);
}

static const char *parse_force(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->is_forced = true;
    return NULL;
}

static const char *parse_yes(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->yes = true;
    return NULL;
}

static const char *parse_dry_run(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->is_dry_run = true;
    return NULL;
}

static const char *parse_all_keys(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->is_all_keys = true;
    return NULL;
}

static const char *parse_prefix(struct lq_cli *cli, const char *value)
{
    cli->prefix = value;
    if (*value == '\0') {
        return "an empty prefix would match every key; if you mean that, use --all-keys";
    }
    return lq_key_is_valid((const uint8_t *)value, strlen(value))
               ? NULL
               : "expected 1 to 1024 bytes of UTF-8 without line feeds";
}

static const char *parse_holder(struct lq_cli *cli, const char *value)
{
    cli->holder = value;
    return strlen(value) <= LQ_NAME_MAX && lq_key_is_valid((const uint8_t *)value, strlen(value))
               ? NULL
               : "expected an address, a certificate name or a whole holder name, up to 200 bytes";
}

static const char *parse_up_to(struct lq_cli *cli, const char *value)
{
    const char *problem = lq_number_token(value, &cli->up_to);
    return problem == NULL && cli->up_to == 0 ? "tokens are never 0" : problem;
}

static const char *parse_key_prefix(struct lq_cli *cli, const char *value)
{
    size_t len = strlen(value);
    cli->key_prefix = value;
    return len <= LQ_CLI_PREFIX_BYTES && lq_key_is_valid((const uint8_t *)value, len)
               ? NULL
               : "expected 1 to 900 bytes of UTF-8 without line feeds";
}

static const char *parse_endpoints(struct lq_cli *cli, const char *value)
{
    cli->endpoints = value;
    cli->endpoints_origin = "--endpoints";
    return *value == '\0' ? "expected HOST:PORT[,HOST:PORT...]" : NULL;
}

static const char *parse_admin(struct lq_cli *cli, const char *value)
{
    cli->admin = value;
    cli->admin_origin = "--admin";
    return *value == '\0' ? "expected HOST:PORT[,HOST:PORT...]" : NULL;
}

static const char *parse_config(struct lq_cli *cli, const char *value)
{
    cli->config = value;
    return *value == '\0' ? "expected a file path; use /dev/null for no configuration" : NULL;
}

static const char *parse_no_wait(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->no_wait = true;
    return NULL;
}

static const char *parse_no_renew(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->no_renew = true;
    return NULL;
}

static const char *parse_on_lost(struct lq_cli *cli, const char *value)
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

static const char *parse_json(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->json = true;
    cli->no_json = false;
    return NULL;
}

static const char *parse_verbose(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->verbose = true;
    return NULL;
}

static const char *parse_no_json(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->json = false;
    cli->no_json = true;
    return NULL;
}

static const char *parse_help(struct lq_cli *cli, const char *value)
{
    (void)value;
    cli->help = true;
    return NULL;
}

const struct lq_cli_option lq_cli_options[] = {
    {"wait", "TIME",
     "how long to wait, in seconds or as 30s, 10m, 2h: for a lock (default: one attempt; forever "
     "also retries through outages), for a "
     "cluster change or a snapshot (default 60), or for the fence state file (default: no limit)",
     LQ_CLI_WAIT, parse_wait},
    {"no-wait", NULL, "do not wait for the change to take effect", LQ_CLI_NO_WAIT, parse_no_wait},
    {"lease", "TIME",
     "lease (TTL): the lock expires after this time unless it is renewed (default 30)",
     LQ_CLI_LEASE, parse_lease},
    {"shared", NULL,
     "take the read side of a read-write lock, together with all other --shared holders",
     LQ_CLI_SHARED, parse_shared},
    {"limit", "N", "use the lock as a semaphore with at most N holders (default 1)",
     LQ_CLI_LIMIT_QUIET, parse_limit},
    {"value", "TEXT", "publish up to 1024 bytes with the lock, such as the leader's address",
     LQ_CLI_VALUE, parse_value},
    {"also", "KEY", "hold this key too; can be repeated, for up to 64 keys in all", LQ_CLI_RUN,
     parse_also},
    {"keep-at-least", "TIME",
     "hold the lock for at least this long after the grant, even if the command exits sooner",
     LQ_CLI_RUN, parse_keep},
    {"no-renew", NULL, "do not renew the lease: the command must finish before it expires",
     LQ_CLI_RUN, parse_no_renew},
    {"on-lost", "kill|signal|warn",
     "when the lock is lost: terminate the command (default), send it TERM once, or only print a "
     "warning",
     LQ_CLI_RUN, parse_on_lost},
    {"name", "TEXT",
     "holder name shown to other clients (default: LOQUET_NAME, then the configuration, then host, "
     "PID and program)",
     LQ_CLI_NAME, parse_name},
    {"waiting", NULL, "list only locks that have waiters", LQ_CLI_LOCKS, parse_waiting},
    {"sort", "age|waiters",
     "sort by longest held (default) or by longest queue, which implies --waiting", LQ_CLI_LOCKS,
     parse_sort},
    {"after", "CURSOR", "continue from this pagination cursor", LQ_CLI_LOCKS, parse_after},
    {"all", NULL, "print all pages", LQ_CLI_LOCKS, parse_all},
    {"rows", "N", "maximum number of rows per list, 1 to 250", LQ_CLI_ROWS, parse_rows},
    {"offset", "N", "skip the first N holders and waiters", LQ_CLI_OFFSET, parse_offset},
    {"interval", "TIME", "time between refreshes (default 1)", LQ_CLI_TOP, parse_interval},
    {"count", "N", "print N reports in sequence, then exit", LQ_CLI_TOP, parse_count},
    {"prefix", "TEXT", "release the keys that start with TEXT", LQ_CLI_FORCE, parse_prefix},
    {"holder", "IDENTITY",
     "select the locks of this client: its exact address or certificate name, optionally followed "
     "by a space and its self-reported name",
     LQ_CLI_HOLDER, parse_holder},
    {"all-keys", NULL, "release every lock of every client", LQ_CLI_FORCE, parse_all_keys},
    {"up-to", "TOKEN", "keep grants with a higher token (default: the last one at the preview)",
     LQ_CLI_FORCE, parse_up_to},
    {"dry-run", NULL, "only show what would be released", LQ_CLI_FORCE, parse_dry_run},
    {"reason", "TEXT", "reason for the forced release, recorded in the log and history",
     LQ_CLI_FORCE, parse_reason},
    {"yes", NULL, "do not prompt for confirmation", LQ_CLI_FORCE, parse_yes},
    {"quarantine", "TIME",
     "init: grant no locks for this long, because clients may still hold locks of an earlier "
     "server or cluster",
     LQ_CLI_QUARANTINE, parse_quarantine},
    {"force", NULL,
     "end-quarantine: proceed even if another cluster responds, and never probe the former members "
     "again",
     LQ_CLI_END_QUARANTINE, parse_force},
    {"state", "FILE", "file that stores the highest token seen; created if missing", LQ_CLI_STATE,
     parse_state},
    {"keep", "N", "save a timestamped file in a directory and keep the newest N", LQ_CLI_KEEP,
     parse_kept},
    {"seconds", "S", "how long to measure, 1 to 1000 (default 5)", LQ_CLI_BENCH, parse_seconds},
    {"connections", "N", "number of concurrent clients, 1 to 1000 (default 1)", LQ_CLI_BENCH,
     parse_connections},
    {"key-prefix", "TEXT", "prefix of the benchmark keys (default loquet-bench)", LQ_CLI_BENCH,
     parse_key_prefix},
    {"endpoints", "HOST:PORT[,...]",
     "servers to connect to (default: LOQUET_ENDPOINTS, then the configuration, then "
     "127.0.0.1:7311)",
     LQ_CLI_SERVER, parse_endpoints},
    {"admin", "HOST:PORT[,...]",
     "admin addresses of the nodes (default: LOQUET_ADMIN, then the configuration, then "
     "127.0.0.1:7313; commands that inspect locks try that port on the hosts of the endpoints)",
     LQ_CLI_ADMIN, parse_admin},
    {"tls", NULL,
     "use TLS even without --ca or --cert (default: LOQUET_TLS, then the configuration)",
     LQ_CLI_CONFIG, parse_tls},
    {"ca", "FILE",
     "use TLS and verify servers against these CAs (default: LOQUET_TLS_CA, then the "
     "configuration, then the system trust store)",
     LQ_CLI_CONFIG, parse_ca},
    {"cert", "FILE",
     "use mTLS and present this client certificate (default: LOQUET_TLS_CERT, then the "
     "configuration)",
     LQ_CLI_CONFIG, parse_cert},
    {"key", "FILE",
     "private key of the client certificate (default: LOQUET_TLS_KEY, then the configuration, then "
     "the certificate file)",
     LQ_CLI_CONFIG, parse_key},
    {"config", "FILE",
     "read this configuration file (default: LOQUET_CONFIG, then the user and system files)",
     LQ_CLI_CONFIG, parse_config},
    {"json", NULL, "print one JSON object instead of text", LQ_CLI_COMMON, parse_json},
    {"quiet", NULL, "print nothing if the lock is held; rely on the exit code", LQ_CLI_LIMIT_QUIET,
     parse_quiet},
    {"no-json", NULL, "print text even if the configuration enables JSON", LQ_CLI_CONFIG,
     parse_no_json},
    {"verbose", NULL, "print notes and details on standard error, even if it is not a terminal",
     LQ_CLI_COMMON, parse_verbose},
    {"help", NULL, "print this help", LQ_CLI_COMMON, parse_help},
    {NULL, NULL, NULL, 0, NULL},
};

const struct lq_cli_option *lq_flags_find(const char *name, size_t len)
{
    for (const struct lq_cli_option *option = lq_cli_options; option->name != NULL; option++) {
        if (strlen(option->name) == len && memcmp(option->name, name, len) == 0) {
            return option;
        }
    }
    return NULL;
}

const char *lq_flags_set(struct lq_cli *cli, const char *name, const char *value)
{
    const struct lq_cli_option *option = lq_flags_find(name, strlen(name));
    LQ_CHECK(option != NULL);
    return option->parse(cli, value);
}
