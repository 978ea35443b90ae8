#include "lq_flags.h"

#include "lq_check.h"
#include "lq_flag_parsers.h"

#include <string.h>

const struct lq_cli_option lq_cli_options[] = {
    {"wait", "TIME",
     "how long to wait, in seconds or as 30s, 10m, 2h: for a lock (default: one attempt; forever "
     "also retries through outages), for a cluster change or a snapshot (default 60), or for the "
     "fence state file (default: no limit)",
     LQ_CLI_WAIT, lq_flag_wait},
    {"no-wait", NULL, "do not wait for the change to take effect", LQ_CLI_NO_WAIT, lq_flag_no_wait},
    {"lease", "TIME",
     "lease (TTL): the lock expires after this time unless it is renewed (default 30)",
     LQ_CLI_LEASE, lq_flag_lease},
    {"shared", NULL,
     "take the read side of a read-write lock, together with all other --shared holders",
     LQ_CLI_SHARED, lq_flag_shared},
    {"limit", "N", "use the lock as a semaphore with at most N holders (default 1)",
     LQ_CLI_LIMIT_QUIET, lq_flag_limit},
    {"value", "TEXT", "publish up to 1024 bytes with the lock, such as the leader's address",
     LQ_CLI_VALUE, lq_flag_value},
    {"also", "KEY", "hold this key too; can be repeated, for up to 64 keys in all", LQ_CLI_RUN,
     lq_flag_also},
    {"keep-at-least", "TIME",
     "hold the lock for at least this long after the grant, even if the command exits sooner",
     LQ_CLI_RUN, lq_flag_keep},
    {"no-renew", NULL, "do not renew the lease: the command must finish before it expires",
     LQ_CLI_RUN, lq_flag_no_renew},
    {"on-lost", "kill|signal|warn",
     "when the lock is lost: terminate the command (default), send it TERM once, or only print a "
     "warning",
     LQ_CLI_RUN, lq_flag_on_lost},
    {"command", "TEXT", "run TEXT with $SHELL -c, in place of COMMAND", LQ_CLI_RUN,
     lq_flag_command},
    {"conflict-exit-code", "N",
     "exit with N, from 0 to 255, if the lock is held (default 75); other failures keep their "
     "codes",
     LQ_CLI_RUN, lq_flag_conflict_exit_code},
    {"forward-to", "group|command",
     "forward signals to the command's process group (default), or only to its main process",
     LQ_CLI_RUN, lq_flag_forward_to},
    {"grace", "TIME",
     "time from TERM to KILL for processes that outlive the command (default 5); a lost lock cuts "
     "it short",
     LQ_CLI_RUN, lq_flag_grace},
    {"leave-daemons", NULL,
     "when the command exits on its own, release the lock and leave its other processes running",
     LQ_CLI_RUN, lq_flag_leave_daemons},
    {"name", "TEXT",
     "holder name shown to other clients (default: LOQUET_NAME, then the configuration, then host, "
     "PID and program)",
     LQ_CLI_NAME, lq_flag_name},
    {"waiting", NULL, "list only locks that have waiters", LQ_CLI_LOCKS, lq_flag_waiting},
    {"sort", "age|waiters",
     "sort by longest held (default) or by longest queue, which implies --waiting", LQ_CLI_LOCKS,
     lq_flag_sort},
    {"after", "CURSOR", "continue from this pagination cursor", LQ_CLI_LOCKS, lq_flag_after},
    {"all", NULL, "print all pages", LQ_CLI_LOCKS, lq_flag_all},
    {"rows", "N", "maximum number of rows per list, 1 to 250", LQ_CLI_ROWS, lq_flag_rows},
    {"offset", "N", "skip the first N holders and waiters", LQ_CLI_OFFSET, lq_flag_offset},
    {"interval", "TIME", "time between refreshes (default 1)", LQ_CLI_TOP, lq_flag_interval},
    {"count", "N", "print N reports in sequence, then exit", LQ_CLI_TOP, lq_flag_count},
    {"prefix", "TEXT", "release the keys that start with TEXT", LQ_CLI_FORCE, lq_flag_prefix},
    {"holder", "IDENTITY",
     "select the locks of this client: its exact address or certificate name, optionally followed "
     "by a space and its self-reported name",
     LQ_CLI_HOLDER, lq_flag_holder},
    {"all-keys", NULL, "release every lock of every client", LQ_CLI_FORCE, lq_flag_all_keys},
    {"up-to", "TOKEN", "keep grants with a higher token (default: the last one at the preview)",
     LQ_CLI_FORCE, lq_flag_up_to},
    {"dry-run", NULL, "only show what would be released", LQ_CLI_FORCE, lq_flag_dry_run},
    {"reason", "TEXT", "reason for the forced release or revocation, which the servers record",
     LQ_CLI_REASON, lq_flag_reason},
    {"certificate", "FILE", "select the key of the first certificate in this PEM file",
     LQ_CLI_CERTIFICATE, lq_flag_certificate},
    {"yes", NULL, "do not prompt for confirmation", LQ_CLI_FORCE, lq_flag_yes},
    {"quarantine", "TIME",
     "init: grant no locks for this long, because clients may still hold locks of an earlier "
     "server or cluster",
     LQ_CLI_QUARANTINE, lq_flag_quarantine},
    {"force", NULL,
     "end-quarantine: proceed even if another cluster responds, and never probe the former members "
     "again",
     LQ_CLI_END_QUARANTINE, lq_flag_force},
    {"state", "FILE", "file that stores the highest token seen; created if missing", LQ_CLI_STATE,
     lq_flag_state},
    {"keep", "N", "save a timestamped file in a directory and keep the newest N", LQ_CLI_KEEP,
     lq_flag_kept},
    {"seconds", "S", "how long to measure, 1 to 1000 (default 5)", LQ_CLI_BENCH, lq_flag_seconds},
    {"connections", "N", "number of concurrent clients, 1 to 1000 (default 1)", LQ_CLI_BENCH,
     lq_flag_connections},
    {"key-prefix", "TEXT", "prefix of the benchmark keys (default loquet-bench)", LQ_CLI_BENCH,
     lq_flag_key_prefix},
    {"endpoints", "HOST:PORT[,...]",
     "servers to connect to (default: LOQUET_ENDPOINTS, then the configuration, then "
     "127.0.0.1:7311)",
     LQ_CLI_SERVER, lq_flag_endpoints},
    {"admin", "HOST:PORT[,...]",
     "admin addresses of the nodes (default: LOQUET_ADMIN, then the configuration, then "
     "127.0.0.1:7313; commands that inspect locks try that port on the hosts of the endpoints)",
     LQ_CLI_ADMIN, lq_flag_admin},
    {"tls", NULL,
     "use TLS even without --ca or --cert (default: LOQUET_TLS, then the configuration)",
     LQ_CLI_CONFIG, lq_flag_tls},
    {"ca", "FILE",
     "use TLS and verify servers against these CAs (default: LOQUET_TLS_CA, then the "
     "configuration, then the system trust store)",
     LQ_CLI_CONFIG, lq_flag_ca},
    {"cert", "FILE",
     "use mTLS and present this client certificate (default: LOQUET_TLS_CERT, then the "
     "configuration)",
     LQ_CLI_CONFIG, lq_flag_cert},
    {"key", "FILE",
     "private key of the client certificate (default: LOQUET_TLS_KEY, then the configuration, then "
     "the certificate file)",
     LQ_CLI_CONFIG, lq_flag_key},
    {"config", "FILE",
     "read this configuration file (default: LOQUET_CONFIG, then the user and system files)",
     LQ_CLI_CONFIG, lq_flag_config},
    {"json", NULL, "print one JSON object instead of text", LQ_CLI_COMMON, lq_flag_json},
    {"quiet", NULL, "print nothing if the lock is held; rely on the exit code", LQ_CLI_LIMIT_QUIET,
     lq_flag_quiet},
    {"no-json", NULL, "print text even if the configuration enables JSON", LQ_CLI_CONFIG,
     lq_flag_no_json},
    {"verbose", NULL, "print notes and details on standard error, even if it is not a terminal",
     LQ_CLI_COMMON, lq_flag_verbose},
    {"help", NULL, "print this help", LQ_CLI_COMMON, lq_flag_help},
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
