/* The table of all loquetd options. --help and the option reference are generated from it. */
#include "lq_limits.h"
#include "lq_option.h"

#define AT(field)   offsetof(struct lq_config, field)
#define TO_TEXT(x)  #x
#define TEXT_OF(x)  TO_TEXT(x)
#define COUNT_MAX   UINT64_C(1000000000)
#define SECONDS_MAX UINT64_C(86400)
#define BYTES_MAX   (UINT64_C(1) << 40)

#define TEXT(name, argument, kind, group, initial, field, help)                                    \
    {                                                                                              \
        name, argument, help, initial, AT(field), 0, 0, kind, group, false                         \
    }
#define NUMBER(name, argument, group, initial, min, max, field, help)                              \
    {                                                                                              \
        name, argument, help, initial, AT(field), min, max, LQ_OPTION_NUMBER, group, false         \
    }
#define BYTES(name, group, initial, min, max, field, help)                                         \
    {                                                                                              \
        name, "BYTES", help, initial, AT(field), min, max, LQ_OPTION_BYTES, group, false           \
    }
#define TIME(name, group, initial, min, max, field, help)                                          \
    {                                                                                              \
        name, "TIME", help, initial, AT(field), min, max, LQ_OPTION_TIME, group, false             \
    }
#define SWITCH(name, group, is_flag_only, field, help)                                             \
    {                                                                                              \
        name, NULL, help, "false", AT(field), 0, 0, LQ_OPTION_SWITCH, group, is_flag_only          \
    }
#define FLAG(name, argument, group, field, help)                                                   \
    {                                                                                              \
        name, argument, help, "", AT(field), 0, 0, LQ_OPTION_TEXT, group, true                     \
    }

static const struct lq_option options[] = {
    TEXT("listen", "HOST:PORT", LQ_OPTION_ADDRESS, LQ_GROUP_BOTH, "127.0.0.1:7311", listen,
         "address for clients; port 0 takes a free one and logs it"),
    TEXT("admin", "HOST:PORT", LQ_OPTION_ADDRESS, LQ_GROUP_BOTH, "127.0.0.1:7313", admin,
         "address of the admin interface, its page and its metrics; empty: none"),
    TEXT("name", "TEXT", LQ_OPTION_TEXT, LQ_GROUP_BOTH, "", name,
         "what people call this server; shown in its status, and a host name by which its admin "
         "interface may be asked"),
    FLAG("config", "FILE", LQ_GROUP_BOTH, config, "read options from this file, too"),
    NUMBER("max-keys", "N", LQ_GROUP_BOTH, TEXT_OF(LQ_KEYS_DEFAULT), 1, COUNT_MAX, max_keys,
           "keys held at once; a new key beyond it is answered busy"),
    NUMBER("max-waiters-per-key", "N", LQ_GROUP_BOTH, TEXT_OF(LQ_WAITERS_PER_KEY_DEFAULT), 1,
           COUNT_MAX, max_waiters_per_key, "waiters on one key; one more is answered busy"),
    NUMBER("max-waiters", "N", LQ_GROUP_BOTH, TEXT_OF(LQ_WAITERS_DEFAULT), 1, COUNT_MAX,
           max_waiters, "waiters on all keys; one more is answered busy"),
    BYTES("max-state-bytes", LQ_GROUP_BOTH, "2G", 4096, BYTES_MAX, max_state_bytes,
          "memory of the lock table; what would need more is answered busy"),
    TIME("max-lease", LQ_GROUP_BOTH, "1h", 1, SECONDS_MAX, max_lease_s,
         "the longest lease; in a cluster that of the leader counts, so give all nodes the same. "
         "With --restore and --recover: that of the old cluster"),
    NUMBER("max-requests", "N", LQ_GROUP_BOTH, TEXT_OF(LQ_REQUESTS_DEFAULT), 1, COUNT_MAX,
           max_requests, "open requests of one connection; an acquire beyond it is answered busy"),
    BYTES("max-unread-bytes", LQ_GROUP_BOTH, "64M", 4096, BYTES_MAX, max_unread_bytes,
          "unread answers of one client, beyond which no more of its requests are read"),
    BYTES("max-unread-total-bytes", LQ_GROUP_BOTH, "1G", 4096, BYTES_MAX, max_unread_total_bytes,
          "the same for all clients together: then those with unread answers have to wait"),
    TIME("unread-timeout", LQ_GROUP_BOTH, TEXT_OF(LQ_UNREAD_TIMEOUT_S_DEFAULT), 1, SECONDS_MAX,
         unread_timeout_s, "a client that has read nothing for this long is disconnected"),
    NUMBER("max-connections", "N", LQ_GROUP_BOTH, "0", 0, COUNT_MAX, max_connections,
           "clients at once; more are left waiting (0: by file descriptor limit)"),
    BYTES("history-bytes", LQ_GROUP_BOTH, "4M", 0, UINT64_C(1) << 30, history_bytes,
          "memory for the latest changes of locks, which `loquet why` reads; 64K or more, or 0 for "
          "none"),
    TEXT("data-dir", "DIR", LQ_OPTION_TEXT, LQ_GROUP_BOTH, "", data_dir,
         "made if it does not exist; a node keeps its journal and snapshots there, a single server "
         "only its last tokens, so that they grow even if the wall clock is set back"),
    TEXT("user", "NAME[:GROUP]", LQ_OPTION_TEXT, LQ_GROUP_BOTH, "", user,
         "when started as root: bind the ports, then become this user for good"),
    TEXT("log-level", "LEVEL", LQ_OPTION_LEVEL, LQ_GROUP_BOTH, "info", log_level,
         "debug, info, warn or error"),
    SWITCH("turn-stats", LQ_GROUP_BOTH, false, turn_stats,
           "measure the CPU time of loop turns; logged on SIGUSR1 and at the end"),

    TEXT("cert", "FILE", LQ_OPTION_TEXT, LQ_GROUP_BOTH, "", cert,
         "certificate of this server in PEM, then its chain; with it all ports speak TLS"),
    TEXT("key", "FILE", LQ_OPTION_TEXT, LQ_GROUP_BOTH, "", key, "its private key"),
    TEXT("ca", "FILE", LQ_OPTION_TEXT, LQ_GROUP_BOTH, "", ca,
         "one or more CAs; clients and nodes have to show a certificate of one of them"),
    TEXT("peer-ca", "FILE", LQ_OPTION_TEXT, LQ_GROUP_CLUSTER, "", peer_ca,
         "the CAs of nodes, where these are others than those of clients"),
    TEXT("revoked", "FILE", LQ_OPTION_TEXT, LQ_GROUP_BOTH, "", revoked,
         "certificates that are locked out, or CRLs, in PEM"),
    TEXT("rights", "FILE", LQ_OPTION_TEXT, LQ_GROUP_BOTH, "", rights,
         "who may do what, a line each: see, lock or admin, a name, a key; without it every "
         "certificate may do all"),
    SWITCH("plain", LQ_GROUP_BOTH, false, plain,
           "while TLS is being switched on: take connections without it too, which may do all"),
    TEXT("tls-min", "VERSION", LQ_OPTION_TEXT, LQ_GROUP_BOTH, "1.3", tls_min,
         "the oldest version of TLS that is taken: 1.3 or 1.2"),

    TIME("quarantine", LQ_GROUP_BOTH, "0", 0, SECONDS_MAX, quarantine_s,
         "grant nothing for this long after the start, since a restart forgets locks whose holders "
         "go on; use the longest lease of your clients. In a cluster: at least this long after "
         "it was created, restored or recovered; the same at all nodes"),
    NUMBER("sweep-ms", "MS", LQ_GROUP_STANDALONE, TEXT_OF(LQ_SWEEP_MS_DEFAULT), 1,
           1000 * SECONDS_MAX, sweep_ms,
           "period in which expired keys that nobody waits for are removed"),

    NUMBER("node-id", "N", LQ_GROUP_BOTH, "0", 0, UINT32_MAX, node_id,
           "be node N of a cluster; an id is never used again for another disk (0: simple mode)"),
    TEXT("peer", "HOST:PORT", LQ_OPTION_ADDRESS, LQ_GROUP_CLUSTER, "", peer,
         "address of this node for the other nodes: as they reach it"),
    TEXT("peer-listen", "HOST:PORT", LQ_OPTION_ADDRESS, LQ_GROUP_CLUSTER, "", peer_listen,
         "where to listen for them, if that is another address (0.0.0.0:7312, say)"),
    TEXT("initial-cluster", "LIST", LQ_OPTION_LIST, LQ_GROUP_CLUSTER, "", initial_cluster,
         "the first members of a new cluster, ID=HOST:PORT,ID=HOST:PORT,... (peer addresses), the "
         "same at all of them; empty nodes then wait for `loquet cluster init`"),
    SWITCH("bootstrap", LQ_GROUP_CLUSTER, false, bootstrap,
           "create the cluster without `loquet cluster init` whenever all first members are empty; "
           "for demos only, since it also does so after the loss of all disks"),
    NUMBER("create-delay-ms", "MS", LQ_GROUP_CLUSTER, "2000", 0, 600000, create_delay_ms,
           "an empty node listens this long for an existing cluster before it helps create one"),
    TEXT("cluster-name", "TEXT", LQ_OPTION_TEXT, LQ_GROUP_CLUSTER, "loquet", cluster_name,
         "tells a new cluster from others; the same at all first members"),
    TEXT("cluster-id", "HEX", LQ_OPTION_ID, LQ_GROUP_CLUSTER, "", cluster_id,
         "with an empty data directory and without --bootstrap: the cluster to join, as `loquet "
         "status` shows it"),
    NUMBER("heartbeat-ms", "MS", LQ_GROUP_CLUSTER, "40", 1, 60000, heartbeat_ms,
           "longest time between two messages of the leader; the same at all nodes"),
    NUMBER("election-ms", "MS", LQ_GROUP_CLUSTER, "250", 3, 600000, election_ms,
           "silence after which a leader is replaced, up to twice this; the same at all nodes"),
    NUMBER("origin-timeout-ms", "MS", LQ_GROUP_CLUSTER, "5000", 6, 3600000, origin_timeout_ms,
           "waiters of a node that was silent for this long leave the queues"),
    BYTES("segment-bytes", LQ_GROUP_CLUSTER, "8M", 4096, UINT64_C(1) << 30, segment_bytes,
          "size of a journal file, a multiple of 512"),
    SWITCH("disk-thread", LQ_GROUP_CLUSTER, false, disk_thread,
           "have a thread write the journal, as where io_uring is not allowed"),
    BYTES("entry-bytes", LQ_GROUP_CLUSTER, "64K", 1024, UINT64_C(1) << 20, entry_bytes,
          "most commands that go into one log entry; the leader's value counts"),
    NUMBER("snapshot-entries", "N", LQ_GROUP_CLUSTER, "262144", 1, COUNT_MAX, snapshot_entries,
           "log entries after which a snapshot is taken"),
    BYTES("snapshot-bytes", LQ_GROUP_CLUSTER, "64M", 4096, BYTES_MAX, snapshot_bytes,
          "or bytes of them, whichever comes first"),
    NUMBER("trailing-entries", "N", LQ_GROUP_CLUSTER, "262144", 0, COUNT_MAX, trailing_entries,
           "log entries kept behind a snapshot for nodes that lag a little"),
    BYTES("outbox-bytes", LQ_GROUP_CLUSTER, "16M", 4096, BYTES_MAX, outbox_bytes,
          "requests under way to the leader; beyond it, clients wait"),

    FLAG("inspect", "DIR", LQ_GROUP_OFFLINE, inspect,
         "print what a data directory holds, changing nothing"),
    FLAG("recover", "DIR", LQ_GROUP_OFFLINE, recover,
         "make a new cluster of one node out of a survivor's data directory, when the majority is "
         "lost for good; needs --to, --node-id, --peer"),
    FLAG("restore", "FILE", LQ_GROUP_OFFLINE, restore,
         "the same out of a snapshot file that was put aside; - reads standard input"),
    FLAG("to", "DIR", LQ_GROUP_OFFLINE, to, "the new data directory of --recover and --restore"),
    SWITCH("drill", LQ_GROUP_OFFLINE, true, drill,
           "with --restore and --recover: a rehearsal, which may serve while the old cluster runs; "
           "keep real clients away from it"),
    SWITCH("json", LQ_GROUP_OFFLINE, true, json, "let --inspect print JSON"),
    SWITCH("check-config", LQ_GROUP_OFFLINE, true, check_config, "check all options, then exit"),
    SWITCH("help", LQ_GROUP_OFFLINE, true, help, "print this"),
    SWITCH("version", LQ_GROUP_OFFLINE, true, version, "print the version"),
};

const struct lq_option *lq_options(size_t *ret_n)
{
    *ret_n = sizeof options / sizeof *options;
    return options;
}

/* Returns true if the configuration file key `key` is the option `name` with `_` for `-`. */
static bool is_key_of(const char *key, const char *name)
{
    for (; *key != '\0' && *name != '\0'; key++, name++) {
        if (*key != (*name == '-' ? '_' : *name)) {
            return false;
        }
    }
    return *key == *name;
}

const struct lq_option *lq_option_find(const char *key)
{
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        if (!options[i].is_flag_only && is_key_of(key, options[i].name)) {
            return &options[i];
        }
    }
    return NULL;
}

bool lq_config_is_given(const struct lq_config *config, const char *key)
{
    const struct lq_option *option = lq_option_find(key);
    return option != NULL && (config->given >> (option - options) & 1) != 0;
}
