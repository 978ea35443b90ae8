/* The command line: what was asked for, and the table of commands. One file, cmd_NAME.c, per
 * command. */
#ifndef LQ_CLI_H
#define LQ_CLI_H

#include "loquet.h"
#include "lq_exit.h"

#include <stdbool.h>
#include <stddef.h>

/* Defaults of --wait and --lease. One attempt, and a lease that does not block others for long
 * after a crash. */
#define LQ_CLI_WAIT_MS  0
#define LQ_CLI_LEASE_MS 30000

/* Default of --wait for `member`: a standby of usual size catches up within it. */
#define LQ_CLI_CHANGE_WAIT_MS 60000

/* Defaults and limits of `bench`. The rest of a key is two numbers. */
#define LQ_CLI_BENCH_S      5
#define LQ_CLI_BENCH_MAX    1000 /* connections; also seconds: more is likely a typing error */
#define LQ_CLI_PREFIX       "loquet-bench"
#define LQ_CLI_PREFIX_BYTES 900

/* Default and least --interval of `top`. */
#define LQ_CLI_INTERVAL_MS     1000
#define LQ_CLI_INTERVAL_MIN_MS 100

/* The most that servers take as an offset into a queue, and keep of a reason. */
#define LQ_CLI_OFFSET_MAX   20000
#define LQ_CLI_REASON_BYTES 200

/* The port of an admin address that is given without one. */
#define LQ_CLI_ADMIN_PORT "7313"

struct lq_cli_command;

/* What `run` does to its command when the lock is lost. */
enum lq_cli_on_lost {
    LQ_CLI_KILL,   /* ends it: TERM, then KILL, before the lease can end */
    LQ_CLI_SIGNAL, /* sends TERM, once: the command may finish its work */
    LQ_CLI_WARN,   /* nothing */
};

/* What was asked for. */
struct lq_cli {
    const struct lq_cli_command *command;
    const char *endpoints, *admin, *config;
    const char *endpoints_origin, *admin_origin; /* where they were found, for messages */
    const char *cert, *key, *ca;                 /* paths, for TLS; NULL: none */
    bool json, no_json, verbose, quiet, help, no_wait, no_renew;
    enum lq_cli_on_lost on_lost;
    uint64_t began_ms; /* when the program started */
    uint32_t wait_ms, lease_ms;
    uint32_t keep_ms;              /* --keep-at-least; 0: not given */
    uint16_t limit;                /* --limit; 0: not given */
    bool is_shared;                /* --shared */
    const char *name;              /* --name; NULL: none was given */
    uint32_t seconds, connections; /* bench */
    const char *key_prefix;
    bool is_waiting, is_by_waiters, all; /* locks */
    bool yes;
    bool is_forced;               /* cluster end-quarantine */
    uint32_t quarantine_ms;       /* cluster init */
    const char *after, *reason;   /* NULL: not given */
    uint32_t rows, offset, count; /* 0: not given */
    uint32_t interval_ms;
    uint32_t keep;     /* snapshot; 0: not given */
    const char *state; /* fence; NULL: not given */
    unsigned used;     /* groups of options that were given (enum lq_cli_option_set) */
    int n_arguments;
    char **arguments; /* what is not an option; ends with NULL */
    char *title;      /* where the arguments lie, which is what ps(1) shows */
    size_t title_cap;
};

/* Which commands know an option. */
enum lq_cli_option_set {
    LQ_CLI_COMMON = 1, /* --json, --verbose, --help: all */
    LQ_CLI_SERVER = 2, /* --endpoints */
    LQ_CLI_WAIT = 4,
    LQ_CLI_LEASE = 8,
    LQ_CLI_ADMIN = 16, /* --admin */
    LQ_CLI_NO_WAIT = 32,
    LQ_CLI_RUN = 64,     /* --no-renew, --on-lost, --keep-at-least */
    LQ_CLI_CONFIG = 128, /* --config, --no-json, --cert, --key, --ca: all that ask servers */
    LQ_CLI_BENCH = 256,  /* --seconds, --connections, --key-prefix */
    LQ_CLI_SHARE = 512,  /* --limit, --quiet */
    LQ_CLI_NAME = 1024,  /* --name */
    LQ_CLI_LOCKS = 2048, /* --waiting, --sort, --after, --all */
    LQ_CLI_ROWS = 4096,
    LQ_CLI_OFFSET = 8192,
    LQ_CLI_TOP = 16384,   /* --interval, --count */
    LQ_CLI_FORCE = 32768, /* --reason, --yes */
    LQ_CLI_SHARED = 65536,
    LQ_CLI_KEEP = 131072,
    LQ_CLI_STATE = 262144,
    LQ_CLI_QUARANTINE = 524288,
    LQ_CLI_END = 1048576, /* --force */
};

struct lq_cli_command {
    const char *name;
    const char *usage;   /* what follows the name and the options: "KEY TOKEN" */
    const char *summary; /* one line */
    const char *details; /* more, for its --help; lines of at most 80 columns */
    unsigned options;    /* of enum lq_cli_option_set */
    int n_arguments;     /* required arguments; run: at least this many */
    int n_optional;      /* how many more may follow */
    bool has_key;        /* the first argument is a key */
    bool has_file;       /* the argument behind the action is a path */
    bool is_hidden;      /* not for people: neither listed nor completed */
    bool runs_command;   /* arguments from the second on are a command with options of its own */
    /* If the first argument is one of a few words: returns word number `i`, or NULL behind the last
     * one. */
    const char *(*action)(size_t i);
    enum lq_exit (*run)(const struct lq_cli *cli);
};

/* All commands; ends with one without name. */
extern const struct lq_cli_command lq_cli_commands[];

enum lq_exit lq_cmd_acquire(const struct lq_cli *cli);
enum lq_exit lq_cmd_release(const struct lq_cli *cli);
enum lq_exit lq_cmd_renew(const struct lq_cli *cli);
enum lq_exit lq_cmd_run(const struct lq_cli *cli);
enum lq_exit lq_cmd_who(const struct lq_cli *cli);
enum lq_exit lq_cmd_locks(const struct lq_cli *cli);
enum lq_exit lq_cmd_show(const struct lq_cli *cli);
enum lq_exit lq_cmd_why(const struct lq_cli *cli);
enum lq_exit lq_cmd_top(const struct lq_cli *cli);
enum lq_exit lq_cmd_force_release(const struct lq_cli *cli);
enum lq_exit lq_cmd_ping(const struct lq_cli *cli);
enum lq_exit lq_cmd_status(const struct lq_cli *cli);
enum lq_exit lq_cmd_member(const struct lq_cli *cli);
enum lq_exit lq_cmd_cluster(const struct lq_cli *cli);
enum lq_exit lq_cmd_cluster_init(const struct lq_cli *cli);
enum lq_exit lq_cmd_snapshot(const struct lq_cli *cli);
enum lq_exit lq_cmd_fence(const struct lq_cli *cli);
enum lq_exit lq_cmd_bench(const struct lq_cli *cli);
enum lq_exit lq_cmd_transfer(const struct lq_cli *cli);
enum lq_exit lq_cmd_version(const struct lq_cli *cli);
enum lq_exit lq_cmd_completion(const struct lq_cli *cli);

/* The actions of `member`, `cluster` and `snapshot`, see `action`. */
const char *lq_cmd_member_action(size_t i);
const char *lq_cmd_cluster_action(size_t i);
const char *lq_cmd_snapshot_action(size_t i);

#endif
