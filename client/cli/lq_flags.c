#include "lq_flags.h"

#include "lq_check.h"
#include "lq_duration.h"
#include "lq_key.h"
#include "lq_limits.h"
#include "lq_locks_json.h"
#include "lq_number.h"

#include <string.h>

/* ---- Values. */

#define DAY_MS 86400000 /* the longest wait, and the longest lease (lq_limits.h) */

/* Parses a duration of at most `max_ms`. Returns NULL, a syntax hint, or `too_long`. */
static const char *parse_time_up_to(const char *value, uint32_t max_ms, const char *too_long,
                                    uint32_t *ret_ms)
{
    uint64_t time_ms;
    if (!lq_duration_read(value, LQ_DURATION_MAX_MS, &time_ms)) {
        return "give seconds, or a time with its unit, such as 90, 0.5, 30s, 10m or 2h";
    }
    if (time_ms > max_ms) {
        return too_long;
    }
    *ret_ms = (uint32_t)time_ms;
    return NULL;
}

static const char *parse_time(const char *value, uint32_t *ret_ms)
{
    return parse_time_up_to(value, DAY_MS, "that is more than a day, which is the most", ret_ms);
}

static const char *parse_wait(struct lq_cli *cli, const char *value)
{
    return parse_time(value, &cli->wait_ms);
}

static const char *parse_lease_time(const char *value, uint32_t *ret_ms)
{
    uint32_t lease_ms = 0;
    const char *problem = parse_time(value, &lease_ms);
    if (problem == NULL && lease_ms < LQ_LEASE_MIN_MS) {
        return "a lease is at least 1 second";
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
        return "give a whole number, 1 to 65535";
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
               : "give 1 to 1024 bytes of UTF-8 without line feed";
}

static const char *parse_seconds(struct lq_cli *cli, const char *value)
{
    uint64_t time_ms;
    if (!lq_duration_read(value, LQ_CLI_BENCH_MAX * 1000, &time_ms) || time_ms == 0 ||
        time_ms % 1000 != 0) {
        return "give whole seconds, 1 to 1000";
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
               : "give a whole number, 1 to 1000";
}

static const char *parse_rows(struct lq_cli *cli, const char *value)
{
    return read_count(value, 1, LQ_LOCKS_JSON_ROWS_MAX, &cli->rows)
               ? NULL
               : "give a whole number, 1 to 250";
}

static const char *parse_offset(struct lq_cli *cli, const char *value)
{
    return read_count(value, 0, LQ_CLI_OFFSET_MAX, &cli->offset)
               ? NULL
               : "give a whole number, 0 to 20000";
}

static const char *parse_count(struct lq_cli *cli, const char *value)
{
    return read_count(value, 1, UINT32_MAX, &cli->count) ? NULL
                                                         : "give a whole number, 1 to 4294967295";
}

static const char *parse_kept(struct lq_cli *cli, const char *value)
{
    return read_count(value, 1, UINT32_MAX, &cli->keep) ? NULL : "give a whole number, at least 1";
}

static const char *parse_path(const char *value, const char **ret_path)
{
    *ret_path = value;
    return *value == '\0' ? "give the path of a file" : NULL;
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

static const char *parse_state(struct lq_cli *cli, const char *value)
{
    return parse_path(value, &cli->state);
}

static const char *parse_interval(struct lq_cli *cli, const char *value)
{
    const char *problem = parse_time(value, &cli->interval_ms);
    return problem == NULL && cli->interval_ms < LQ_CLI_INTERVAL_MIN_MS
               ? "give at least 0.1 seconds"
               : problem;
}

static const char *parse_sort(struct lq_cli *cli, const char *value)
{
    cli->is_by_waiters = strcasecmp(value, "waiters") == 0;
    return cli->is_by_waiters || strcasecmp(value, "age") == 0 ? NULL : "give age or waiters";
}

static const char *parse_after(struct lq_cli *cli, const char *value)
{
    cli->after = value[0] == '\0' ? NULL : value;
    return strlen(value) <= LQ_LOCKS_JSON_NEXT_MAX ? NULL : "give what the page before named";
}

static const char *parse_reason(struct lq_cli *cli, const char *value)
{
    size_t len = strlen(value);
    cli->reason = len == 0 ? NULL : value;
    return len <= LQ_CLI_REASON_BYTES && lq_key_is_utf8((const uint8_t *)value, len)
               ? NULL
               : "give at most 200 bytes of UTF-8";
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

/* It has to outlast a lease of a day. */
static const char *parse_quarantine(struct lq_cli *cli, const char *value)
{
    return parse_time_up_to(value, 2 * DAY_MS, "that is more than two days, which is the most",
                            &cli->quarantine_ms);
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

static const char *parse_key_prefix(struct lq_cli *cli, const char *value)
{
    size_t len = strlen(value);
    cli->key_prefix = value;
    return len <= LQ_CLI_PREFIX_BYTES && lq_key_is_valid((const uint8_t *)value, len)
               ? NULL
               : "give 1 to 900 bytes of UTF-8 without line feed";
}

static const char *parse_endpoints(struct lq_cli *cli, const char *value)
{
    cli->endpoints = value;
    cli->endpoints_origin = "--endpoints";
    return *value == '\0' ? "give HOST:PORT[,HOST:PORT...]" : NULL;
}

static const char *parse_admin(struct lq_cli *cli, const char *value)
{
    cli->admin = value;
    cli->admin_origin = "--admin";
    return *value == '\0' ? "give HOST:PORT[,HOST:PORT...]" : NULL;
}

static const char *parse_config(struct lq_cli *cli, const char *value)
{
    cli->config = value;
    return *value == '\0' ? "give the path of a file; /dev/null is for none" : NULL;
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
    return "give kill, signal or warn";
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
     "how long to wait, in seconds or like 30s, 10m, 2h: for a lock (default: one attempt), for "
     "a change of the cluster or a snapshot (default 60), or at a fence (default: no limit)",
     LQ_CLI_WAIT, parse_wait},
    {"no-wait", NULL, "do not wait until the change is in effect", LQ_CLI_NO_WAIT, parse_no_wait},
    {"lease", "TIME", "free the lock after this time unless it is renewed (default 30)",
     LQ_CLI_LEASE, parse_lease},
    {"shared", NULL, "hold the lock together with all others that say --shared", LQ_CLI_SHARED,
     parse_shared},
    {"limit", "N", "hold it together with others, at most N at a time (default 1)", LQ_CLI_SHARE,
     parse_limit},
    {"keep-at-least", "TIME",
     "keep the lock for so long from its beginning, even if the command ends before", LQ_CLI_RUN,
     parse_keep},
    {"no-renew", NULL, "do not renew the lease: the command has to be done within it", LQ_CLI_RUN,
     parse_no_renew},
    {"on-lost", "kill|signal|warn",
     "when the lock is lost: end the command (default), send it TERM once, or only say so",
     LQ_CLI_RUN, parse_on_lost},
    {"name", "TEXT",
     "who holds the lock, for those who find it held (default: LOQUET_NAME, else as configured, "
     "else host, process and program)",
     LQ_CLI_NAME, parse_name},
    {"waiting", NULL, "only locks that somebody waits for", LQ_CLI_LOCKS, parse_waiting},
    {"sort", "age|waiters",
     "first the lock that is held for longest (default), or the longest queue, which implies "
     "--waiting",
     LQ_CLI_LOCKS, parse_sort},
    {"after", "MARK", "go on behind the page that named this mark", LQ_CLI_LOCKS, parse_after},
    {"all", NULL, "print all pages", LQ_CLI_LOCKS, parse_all},
    {"rows", "N", "the most lines of a list, 1 to 250", LQ_CLI_ROWS, parse_rows},
    {"offset", "N", "leave out the first N holders and waiters", LQ_CLI_OFFSET, parse_offset},
    {"interval", "TIME", "between two pictures (default 1)", LQ_CLI_TOP, parse_interval},
    {"count", "N", "print N pictures, one below the other, and end", LQ_CLI_TOP, parse_count},
    {"reason", "TEXT", "why it is released by force, for log and history", LQ_CLI_FORCE,
     parse_reason},
    {"yes", NULL, "do not ask back", LQ_CLI_FORCE, parse_yes},
    {"quarantine", "TIME",
     "init: grant nothing for this long, since clients may still hold locks of an earlier server "
     "or "
     "cluster",
     LQ_CLI_QUARANTINE, parse_quarantine},
    {"force", NULL,
     "end-quarantine: also while another cluster answers, and never probe the former members again",
     LQ_CLI_END, parse_force},
    {"state", "FILE", "where the greatest token is kept; made if it is missing", LQ_CLI_STATE,
     parse_state},
    {"keep", "N", "save into a folder, under the present time, and keep the latest N there",
     LQ_CLI_KEEP, parse_kept},
    {"seconds", "S", "how long to measure, 1 to 1000 (default 5)", LQ_CLI_BENCH, parse_seconds},
    {"connections", "N", "clients at once, 1 to 1000 (default 1)", LQ_CLI_BENCH, parse_connections},
    {"key-prefix", "TEXT", "what its keys begin with (default loquet-bench)", LQ_CLI_BENCH,
     parse_key_prefix},
    {"endpoints", "HOST:PORT[,...]",
     "servers to talk to (default: LOQUET_ENDPOINTS, else as configured, else 127.0.0.1:7311)",
     LQ_CLI_SERVER, parse_endpoints},
    {"admin", "HOST:PORT[,...]",
     "admin addresses of the nodes (default: LOQUET_ADMIN, else as configured, else "
     "127.0.0.1:7313; commands about locks try that port on the hosts of the endpoints)",
     LQ_CLI_ADMIN, parse_admin},
    {"ca", "FILE",
     "speak TLS, and trust the servers of these CAs (default: LOQUET_TLS_CA, else as configured, "
     "else those of the system if there is a certificate)",
     LQ_CLI_CONFIG, parse_ca},
    {"cert", "FILE",
     "speak TLS, and show this certificate (default: LOQUET_TLS_CERT, else as configured)",
     LQ_CLI_CONFIG, parse_cert},
    {"key", "FILE",
     "its private key (default: LOQUET_TLS_KEY, else as configured, else in the file of the "
     "certificate)",
     LQ_CLI_CONFIG, parse_key},
    {"config", "FILE",
     "read this configuration file (default: LOQUET_CONFIG, else those of the user and the system)",
     LQ_CLI_CONFIG, parse_config},
    {"json", NULL, "print one JSON object instead of text", LQ_CLI_COMMON, parse_json},
    {"quiet", NULL, "say nothing when somebody else holds the lock: the exit code tells",
     LQ_CLI_SHARE, parse_quiet},
    {"no-json", NULL, "print text, whatever the configuration says", LQ_CLI_CONFIG, parse_no_json},
    {"verbose", NULL, "say on standard error what is said there to a terminal, and more",
     LQ_CLI_COMMON, parse_verbose},
    {"help", NULL, "print this text", LQ_CLI_COMMON, parse_help},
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
