/* Command-line options of lq_bench. */
#ifndef LQ_BENCH_OPTIONS_H
#define LQ_BENCH_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

/* Exit statuses. They match those of the loquet command where the meaning is the same. */
enum lq_bench_exit {
    LQ_BENCH_OK = 0,
    LQ_BENCH_FAILED = 1,       /* the run had errors, or --hold did not get all its keys */
    LQ_BENCH_USAGE = 64,       /* invalid options */
    LQ_BENCH_UNAVAILABLE = 69, /* cannot connect to the target */
};

enum lq_bench_protocol {
    LQ_BENCH_LOQUET = 0,
    LQ_BENCH_REDIS = 1,
    LQ_BENCH_ETCD = 2,
    LQ_BENCH_FLOOR = 3,
    LQ_BENCH_ZOOKEEPER = 4,
    LQ_BENCH_HTTP = 5,
    LQ_BENCH_ETCD_HTTP = 6,
    LQ_BENCH_NATS = 7,
};

/* Whether concurrent requests use separate keys or contend for the same keys. See keys.h. */
enum lq_bench_sharing {
    LQ_BENCH_OWN = 0,
    LQ_BENCH_SHARED = 1,
};

enum {
    LQ_BENCH_MAX_SERVERS = 8, /* maximum number of server processes whose CPU time is summed */
};

/* The server's process IDs. If the list is empty, server CPU time is not reported. */
struct lq_bench_pids {
    uint32_t n;
    uint32_t pid[LQ_BENCH_MAX_SERVERS];
};

struct lq_bench_options {
    const char *target; /* HOST:PORT[,HOST:PORT...] as given; points into argv */
    const char *source; /* IP[,IP...] to connect from; may be NULL */
    const char *floor;  /* if not NULL, run the durable baseline with its files in this directory */
    const char *name;   /* client name, to which each connection appends its number; may be NULL */
    uint32_t protocol;  /* enum lq_bench_protocol */
    uint32_t keys;      /* enum lq_bench_sharing */
    uint32_t connections;
    uint32_t depth; /* requests in flight per connection */
    uint32_t rate;  /* acquires per second in an open loop; 0 selects a closed loop */
    /* Number of distinct keys. 0 selects the default: with `--keys own`, one key per request in
     * flight, and with `--keys shared`, a single key. */
    uint32_t key_set;
    uint32_t key_bytes;
    uint32_t wait_s;
    uint32_t lease_s;
    double duration_s;
    double warmup_s;
    struct lq_bench_pids servers;
    uint32_t hold; /* number of keys to acquire and hold instead of running the workload */
    uint32_t seed;
    bool with_value;
    bool claims;
    bool json;
    bool help;
};

/* Parses the arguments into `*ret`, applying defaults. Returns 0 on success. Otherwise prints an
 * error to stderr and returns LQ_BENCH_USAGE, leaving `*ret` unspecified. */
int lq_bench_options_parse(int argc, char **argv, struct lq_bench_options *ret);

/* Prints the help text on stdout. */
void lq_bench_options_help(void);

#endif
