/* GET /metrics. No metric requires a scan of the locks. The help texts are the source of
 * docs/reference/metrics.md. */
#include "lq_admin_reports.h"
#include "lq_admin_runs.h"
#include "lq_feature_level.h"
#include "lq_prometheus_text.h"
#include "lq_sync_times.h"
#include "lq_table_pools.h"

#include <inttypes.h>
#include <string.h>

static uint64_t us_of(uv_timeval_t time)
{
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
}

static void expose_process(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    uv_rusage_t usage;
    size_t resident;
    if (uv_getrusage(&usage) == 0) {
        lq_expose(out, "counter", "process_cpu_seconds_total", "User and system CPU time.");
        lq_expose_fraction(out, us_of(usage.ru_utime) + us_of(usage.ru_stime));
    }
    if (uv_resident_set_memory(&resident) == 0) {
        lq_expose_gauge(out, "process_resident_memory_bytes", resident, "Resident memory.");
    }
    lq_expose(out, "gauge", "process_start_time_seconds",
              "Start time of the process, in seconds since the Unix epoch.");
    lq_expose_fraction(out, view->started_wall_us);
}

static void expose_server(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    static const char *const roles[] = {"single", "leader", "follower", "candidate", "waiting"};
    lq_expose(out, "gauge", "loquet_build_info", "Release version of this server; always 1.");
    lq_expose_sample(out, 1, "version=\"%s\"", LOQUET_VERSION);
    lq_expose(
        out, "gauge", "loquet_role",
        "1 for this server's current role, 0 for the others; single means an in-memory server.");
    for (size_t i = 0; i < sizeof roles / sizeof *roles; i++) {
        lq_expose_sample(out, strcmp(roles[i], lq_admin_role(view)) == 0, "role=\"%s\"", roles[i]);
    }
    lq_expose_gauge(out, "loquet_ready", view->is_ready,
                    "1 if this server is ready, so that /readyz succeeds.");
    lq_expose_gauge(out, "loquet_level", view->replica.level,
                    "Active feature level of the cluster.");
    lq_expose_gauge(out, "loquet_level_highest", LQ_LEVEL_MAX,
                    "Highest feature level that this release supports.");
    lq_expose_gauge(out, "loquet_connections", view->connections, "Open client connections.");
    lq_expose_gauge(out, "loquet_connections_limit", view->max_connections,
                    "Maximum number of client connections.");
    lq_expose_times(out, "loquet_turn_seconds", &view->turns.times,
                    "CPU time of every 61st event loop iteration, or of all with --turn-stats.");
    lq_expose_counter(out, "loquet_turns_total", view->turns.count, "Event loop iterations.");
}

static void expose_table(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    lq_expose_gauge(out, "loquet_locks", view->table.keys,
                    "Keys with a holder or a waiter, cluster-wide.");
    lq_expose_gauge(out, "loquet_locks_limit", view->limits.keys,
                    "Maximum number of keys (max_keys).");
    lq_expose_gauge(out, "loquet_waiters", view->table.waiters,
                    "Requests waiting for a lock, cluster-wide.");
    lq_expose_gauge(out, "loquet_waiters_limit", view->limits.waiters,
                    "Maximum number of waiting requests (max_waiters).");
    lq_expose_gauge(out, "loquet_reservations", lq_table_count_reservations(view->locks),
                    "Reserved keys and items of pools, cluster-wide.");
    lq_expose_gauge(out, "loquet_reservations_limit", LQ_RESERVATIONS_MAX,
                    "Maximum number of reservations.");
    lq_expose_gauge(out, "loquet_pool_lists", lq_table_list_usage(view->locks).n,
                    "Stored lists of the pools in use, cluster-wide.");
    lq_expose_gauge(out, "loquet_pool_lists_limit", LQ_LISTS_MAX,
                    "Maximum number of stored lists.");
    lq_expose_gauge(out, "loquet_pool_list_bytes", lq_table_list_usage(view->locks).bytes,
                    "Size of the stored lists of the pools in use, cluster-wide.");
    lq_expose_gauge(out, "loquet_pool_list_limit_bytes", LQ_LISTS_BYTES_MAX,
                    "Maximum size of all stored lists.");
    lq_expose_gauge(out, "loquet_state_bytes", view->table.state_bytes,
                    "Memory used by the lock table, cluster-wide.");
    lq_expose_gauge(out, "loquet_state_limit_bytes", view->limits.state_bytes,
                    "Maximum memory of the lock table (max_state_bytes).");
}

static void expose_locks(struct lq_prometheus_text *out, const struct lq_monitor_counts *counts)
{
    static const uint64_t tenths[LQ_MONITOR_TENTHS] = {100000, 200000, 300000, 400000, 500000,
                                                       600000, 700000, 800000, 900000, 1000000};
    lq_expose_counter(out, "loquet_acquires_total", counts->acquires,
                      "Acquire requests decided or queued, cluster-wide.");
    lq_expose_counter(out, "loquet_grants_total", counts->grants, "Locks granted, cluster-wide.");
    lq_expose_counter(out, "loquet_handovers_total", counts->handovers,
                      "Locks granted to a queued waiter, cluster-wide.");
    lq_expose_counter(out, "loquet_releases_total", counts->releases,
                      "Grants released, cluster-wide.");
    lq_expose_counter(
        out, "loquet_expiries_total", counts->expiries,
        "Grants whose lease expired, including minimum holds that ended as planned, cluster-wide.");
    lq_expose_counter(
        out, "loquet_lost_locks_total", counts->lost,
        "Expired grants whose holder then tried to renew or release them, cluster-wide. "
        "A release that an outage delayed also counts, although its work was protected.");
    lq_expose_counter(out, "loquet_superseded_grants_total", counts->superseded,
                      "Undelivered grants replaced by a later attempt, cluster-wide.");
    lq_expose_counter(out, "loquet_abandoned_grants_total", counts->abandoned,
                      "Undelivered grants abandoned by their client, cluster-wide.");
    lq_expose_counter(out, "loquet_forced_releases_total", counts->forced,
                      "Grants force-released by an operator, cluster-wide.");
    lq_expose_counter(out, "loquet_renewals_total", counts->renewals,
                      "Successful lease renewals, cluster-wide.");
    lq_expose_counter(out, "loquet_late_renewals_total", counts->late_renewals,
                      "Renewals that arrived after the grant had ended, cluster-wide.");
    lq_expose(out, "histogram", "loquet_renewal_lease_used_ratio",
              "Fraction of the lease that had elapsed when it was renewed, cluster-wide.");
    lq_expose_buckets(out, "",
                      (struct lq_buckets){tenths, counts->renewed_in, LQ_MONITOR_TENTHS,
                                          counts->renewed_sum_ppm});
    lq_expose_times(out, "loquet_hold_seconds", &counts->hold,
                    "Time for which locks were held, cluster-wide.");
    lq_expose_times(
        out, "loquet_expiry_delay_seconds", &counts->expiry_delay,
        "Delay from the end of a lease to its expiry, for keys with waiters, cluster-wide.");
}

static void expose_clients(struct lq_prometheus_text *out, const struct lq_hub_counters *hub)
{
    lq_expose_counter(out, "loquet_requests_total", hub->requests,
                      "Request frames of all types received from this server's clients.");
    lq_expose_counter(out, "loquet_timeouts_total", hub->timeouts,
                      "Acquire requests at this server that timed out because the key was held.");
    lq_expose_counter(
        out, "loquet_busy_total", hub->busy,
        "Acquire requests at this server that were refused at a limit, without a leader or during "
        "shutdown. Denials, pool mismatches, links and the superseded or silent attempts of claims "
        "do not count.");
    lq_expose_counter(out, "loquet_overload_requests_total", hub->overloaded,
                      "Requests that were admitted while more were queued than could be executed.");
    lq_expose(out, "counter", "loquet_quota_refusals_total",
              "Acquire requests and connections at this server that exceeded a quota.");
    lq_expose_sample(out, hub->over_quota[LQ_QUOTA_LOCKS], "quota=\"locks\"");
    lq_expose_sample(out, hub->over_quota[LQ_QUOTA_CONNECTIONS], "quota=\"connections\"");
    lq_expose_counter(out, "loquet_bad_frames_total", hub->errors,
                      "Invalid frames that caused their connection to be closed.");
    lq_expose_counter(out, "loquet_taken_back_total", hub->taken_back,
                      "Grants released because their client had disconnected.");
    lq_expose(out, "histogram", "loquet_wait_seconds",
              "Time from an acquire request at this server to its response, measured in whole "
              "milliseconds.");
    lq_expose_buckets(out, "outcome=\"granted\"", lq_buckets_of(&hub->until_granted));
    lq_expose_buckets(out, "outcome=\"not_granted\"", lq_buckets_of(&hub->until_not_granted));
    lq_expose(out, "counter", "loquet_unknown_outcomes_total",
              "Requests that ended in a disconnect instead of a response, because they were not "
              "committed in time (overdue), or this server learned their outcome too late or "
              "cannot learn it (lost).");
    lq_expose_sample(out, hub->overdue, "reason=\"overdue\"");
    lq_expose_sample(out, hub->lost, "reason=\"lost\"");
    lq_expose_gauge(out, "loquet_watches", hub->watches,
                    "Active watches of this server's clients, including those by which they notice "
                    "a forced release.");
    lq_expose_gauge(out, "loquet_watch_bytes", hub->watch_bytes,
                    "Memory of the active watches; limited to half of max_state_bytes.");
    lq_expose_counter(
        out, "loquet_watch_events_total", hub->watch_events,
        "Watch events sent to this server's clients, including the first of each watch.");
    lq_expose_counter(out, "loquet_watch_refusals_total", hub->watches_refused,
                      "Watches that this server refused at max_watches, "
                      "max_watches_per_connection, their memory limit or an identity's quota.");
}

static enum lq_port_kind last_port(const struct lq_node_view *view)
{
    return view->http_address != NULL ? LQ_PORT_HTTP : LQ_PORT_ADMIN;
}

static void expose_evictions(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    lq_expose(out, "counter", "loquet_evicted_connections_total",
              "Unauthenticated connections closed to make room for new connections.");
    for (enum lq_port_kind port = LQ_PORT_CLIENT; port <= last_port(view); port++) {
        lq_expose_sample(out, view->evictions[port], "port=\"%s\"", lq_port_name(port));
    }
}

static void expose_security(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    const struct lq_security *security = view->security;
    lq_expose_gauge(out, "loquet_plain_allowed", lq_security_allows_plain(security),
                    "1 if connections without TLS are also accepted.");
    lq_expose_gauge(out, "loquet_plain_connections", view->plain_connections,
                    "Open client connections without TLS.");
    lq_expose(out, "counter", "loquet_refused_connections_total",
              "Connections refused or closed because of a TLS or certificate error. One that "
              "outlasts its certificate does not count.");
    for (enum lq_port_kind port = LQ_PORT_CLIENT; port <= last_port(view); port++) {
        lq_expose_sample(out, security->n_refused[port], "port=\"%s\"", lq_port_name(port));
    }
    lq_expose(out, "counter", "loquet_denied_requests_total",
              "Requests denied by the ACL, by missing permission.");
    for (enum lq_right right = LQ_RIGHT_SEE; right <= LQ_RIGHT_ADMIN; right++) {
        lq_expose_sample(out, security->n_denied[right], "right=\"%s\"", lq_right_name(right));
    }
}

/* ---- Metrics of cluster nodes only. */

static void expose_cluster(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    static const uint8_t roles[] = {LQ_ROLE_VOTER, LQ_ROLE_STANDBY, LQ_ROLE_SPARE};
    lq_expose(out, "gauge", "loquet_node_info",
              "Cluster id and node id of this server; always 1. The cluster id is all zeros before "
              "loquet cluster init.");
    lq_expose_sample(out, 1, "cluster_id=\"%016" PRIx64 "\",node=\"%" PRIu32 "\"", view->cluster,
                     view->node);
    lq_expose(out, "gauge", "loquet_instance_info",
              "The cluster's instance id; always 1, but absent until the id is known.");
    if (view->replica.instance != 0) {
        lq_expose_sample(out, 1, "instance_id=\"%016" PRIx64 "\"", view->replica.instance);
    }
    lq_expose(out, "gauge", "loquet_quarantine_seconds",
              "Time until the quarantine ends; 0 if there is none.");
    lq_expose_fraction(out, 1000 * view->quarantine.left_ms);
    lq_expose_gauge(out, "loquet_other_instance", view->quarantine.other_address != NULL,
                    "1 if another cluster responds at the address of a former member.");
    lq_expose(
        out, "gauge", "loquet_clock_skew_seconds",
        "How far this node's wall clock is from those of a majority of the members that respond.");
    lq_expose_fraction(out, 1000 * lq_wall_clocks_skew_ms(&view->clocks, 0));
    lq_expose_gauge(out, "loquet_term", view->replica.term, "Current Raft term.");
    lq_expose(out, "gauge", "loquet_election_timeout_seconds",
              "Time that an election is currently given.");
    lq_expose_fraction(out, 1000 * view->replica.election_ms);
    lq_expose_gauge(out, "loquet_has_leader", view->replica.leader != 0, "1 if a leader is known.");
    lq_expose_counter(out, "loquet_leader_changes_total", view->record.leader_changes,
                      "Leader changes seen by this node, excluding the first leader.");
    lq_expose_gauge(out, "loquet_alone", view->is_alone,
                    "1 if this node is the only member, and was set up as such.");
    lq_expose(out, "gauge", "loquet_members", "Cluster members, by role.");
    for (size_t i = 0; i < sizeof roles; i++) {
        uint64_t n = 0;
        for (size_t k = 0; k < view->members->n; k++) {
            n += view->members->items[k].role == roles[i];
        }
        lq_expose_sample(out, n, "role=\"%s\"", lq_admin_member_role(roles[i]));
    }
}

static void expose_log(struct lq_prometheus_text *out, const struct lq_replica_status *replica)
{
    lq_expose(out, "gauge", "loquet_log_index", "Indexes in the Raft log, by kind.");
    lq_expose_sample(out, replica->first_index, "kind=\"first\"");
    lq_expose_sample(out, replica->last_index, "kind=\"last\"");
    lq_expose_sample(out, replica->durable_index, "kind=\"durable\"");
    lq_expose_sample(out, replica->commit_index, "kind=\"commit\"");
    lq_expose_sample(out, replica->applied_index, "kind=\"applied\"");
    lq_expose_sample(out, replica->snapshot_index, "kind=\"snapshot\"");
    lq_expose_gauge(out, "loquet_log_bytes", replica->log_bytes, "Memory used by the Raft log.");
}

static void expose_peers(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    uint64_t last = view->replica.last_index;
    lq_expose(out, "gauge", "loquet_peer_up", "1 if the connection to the peer is up.");
    for (size_t i = 0; i < view->n_peers; i++) {
        lq_expose_sample(out, view->peers[i].link.is_up, "peer=\"%" PRIu32 "\"",
                         view->peers[i].node);
    }
    lq_expose(out, "gauge", "loquet_peer_healthy",
              "1 if the peer responds and its durable log keeps up.");
    for (size_t i = 0; i < view->n_peers; i++) {
        lq_expose_sample(out, lq_health_is_good(view->peers[i].health), "peer=\"%" PRIu32 "\"",
                         view->peers[i].node);
    }
    if (view->replica.role != LQ_REPLICA_LEADER) {
        return;
    }
    lq_expose(out, "gauge", "loquet_peer_lag_entries",
              "Log entries that the peer has not acknowledged. Only the leader reports them.");
    for (size_t i = 0; i < view->n_peers; i++) {
        lq_expose_sample(out, last - lq_earlier(view->peers[i].match_index, last),
                         "peer=\"%" PRIu32 "\"", view->peers[i].node);
    }
}

static void expose_disk(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    lq_expose_times(out, "loquet_commit_seconds", &view->record.commits,
                    "Time from creating a log entry until a quorum has stored it, while this node "
                    "was the leader.");
    lq_expose_times(out, "loquet_journal_write_seconds", &view->disk.times,
                    "Time from submitting a journal (write-ahead log) write until it is durable.");
    lq_expose_counter(out, "loquet_journal_written_bytes_total", view->disk.bytes,
                      "Bytes written to the journal.");
    lq_expose_gauge(out, "loquet_disk_free_bytes", view->disk.free_bytes,
                    "Free space in the file system of the data directory.");
    lq_expose_gauge(out, "loquet_disk_full", view->replica.is_full,
                    "1 if the log cannot be written because the disk is full.");
    lq_expose_gauge(out, "loquet_disk_slow", view->replica.usual_sync_ms >= LQ_SYNC_SLOW_MS,
                    "1 if each of the last three journal writes took 200 ms or more.");
    lq_expose_gauge(out, "loquet_disk_hung", view->replica.health == LQ_HEALTH_HUNG_DISK,
                    "1 if a journal write has been pending for too long.");
}

static void expose_http_api(struct lq_prometheus_text *out, const struct lq_node_view *view)
{
    if (view->http_address == NULL) {
        return;
    }
    lq_expose_gauge(out, "loquet_http_connections", view->http.connections,
                    "Open connections to the HTTP lock API.");
    lq_expose_gauge(out, "loquet_http_watches", view->http.watches,
                    "Open event streams of the HTTP lock API.");
    lq_expose(out, "counter", "loquet_http_responses_total",
              "Responses of the HTTP lock API, by status and error code, or ok. An event stream "
              "counts once.");
    for (enum lq_http_code code = 0; code < LQ_HTTP_CODES; code++) {
        const struct lq_http_status *status = lq_http_status_of(code);
        lq_expose_sample(out, view->http.responses[code], "status=\"%u\",code=\"%s\"",
                         status->number, status->code);
    }
}

struct lq_admin_response lq_admin_metrics(const struct lq_admin_request *request)
{
    const struct lq_node_view *view = request->view;
    struct lq_prometheus_text out = {0};
    expose_server(&out, view);
    expose_process(&out, view);
    expose_table(&out, view);
    lq_admin_expose_usage(&out, view);
    expose_locks(&out, &view->monitor->counts);
    expose_clients(&out, &view->hub);
    expose_http_api(&out, view);
    expose_evictions(&out, view);
    lq_admin_expose_reload(&out, view);
    if (view->security != NULL) {
        expose_security(&out, view);
    }
    if (!lq_admin_is_in_memory(view)) {
        expose_cluster(&out, view);
        expose_log(&out, &view->replica);
        expose_peers(&out, view);
        expose_disk(&out, view);
        lq_admin_expose_drift(&out, view);
        lq_admin_expose_backups(&out, view);
    }
    bool has_runs = lq_admin_expose_runs(&out, view->locks);
    out.text.bytes[out.text.len - 1] = '\0'; /* the HTTP layer appends the final newline */
    return (struct lq_admin_response){.status = LQ_STATUS_OK,
                                      .text = (const char *)out.text.bytes,
                                      .memory = out.text.bytes,
                                      .has_runs = has_runs,
                                      .type = "text/plain; version=0.0.4; charset=utf-8"};
}
