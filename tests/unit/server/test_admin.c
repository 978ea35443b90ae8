/* Tests the admin API's read-only responses and its routing. */
#include "support/admin_rig.h"

LQ_FIXTURE(.timeout_s = 60);

/* ---- Liveness and readiness probes. */

LQ_TEST(livez_is_always_ok)
{
    struct rig rig;
    struct client client;
    rig_open(&rig);
    rig.view.is_ready = false;
    rig.view.is_stopping = true;
    ck_assert_int_eq(get(&rig, &client, "/livez"), 200);
    ck_assert_str_eq(body_of(client.bytes), "ok\n");
    ck_assert_ptr_nonnull(strstr(client.bytes, "Content-Type: text/plain\r\n"));
    ck_assert_ptr_nonnull(strstr(client.bytes, "Cache-Control: no-store\r\n"));
    rig_close(&rig);
}

LQ_TEST(readyz_reports_the_reason)
{
    struct rig rig;
    struct client client;
    rig_open(&rig);
    ck_assert_int_eq(get(&rig, &client, "/readyz"), 200);
    ck_assert_str_eq(body_of(client.bytes), "ready\n");
    rig.view.is_ready = false;
    rig.view.not_ready = "no leader is known";
    ck_assert_int_eq(get(&rig, &client, "/readyz?verbose=1"), 503);
    ck_assert_str_eq(body_of(client.bytes), "no leader is known\n");
    rig.view.not_ready = NULL;
    ck_assert_int_eq(get(&rig, &client, "/readyz"), 503);
    ck_assert_str_eq(body_of(client.bytes), "not ready\n");
    rig.view.is_ready = rig.view.is_stopping = true;
    ck_assert_int_eq(get(&rig, &client, "/readyz"), 503);
    ck_assert_str_eq(body_of(client.bytes), "stopping\n");
    rig_close(&rig);
}

/* ---- Members and status. */

LQ_TEST(members_are_listed)
{
    struct rig rig;
    struct client client;
    json_t *json;
    rig_open(&rig);
    rig.view.replica.leader = 2;
    rig.view.replica.term = 7;
    ck_assert_int_eq(get(&rig, &client, "/v1/members"), 200);
    json = json_of(&client);
    assert_json(json,
                "{'cluster_id': '000000000000feed', 'node': 1, 'leader': 2, 'term': 7, 'members': ["
                "{'node': 1, 'address': 'node1.example:7312', 'role': 'voter', 'leader': false},"
                "{'node': 2, 'address': '127.0.0.1:7322', 'role': 'voter', 'leader': true},"
                "{'node': 3, 'address': '[::1]:7332', 'role': 'standby', 'leader': false}]}");
    json_decref(json);
    rig_close(&rig);
}

/* Fills the view with a distinct value in every numeric field. */
static void fill(struct lq_node_view *view)
{
    view->now_ms = 100000;
    view->started_ms = 99000;
    view->cluster = UINT64_MAX;
    view->replica = (struct lq_replica_status){.role = LQ_REPLICA_CANDIDATE,
                                               .is_serving = true,
                                               .is_full = true,
                                               .leader = 0,
                                               .term = 10,
                                               .boot = 11,
                                               .incarnation = UINT64_MAX,
                                               .first_index = 12,
                                               .last_index = 13,
                                               .durable_index = 14,
                                               .commit_index = 15,
                                               .applied_index = 16,
                                               .snapshot_index = 17,
                                               .cluster_ms = 18,
                                               .outbox_bytes = 19,
                                               .held_requests = 20,
                                               .log_bytes = 21,
                                               .health = LQ_HEALTH_FULL_DISK,
                                               .usual_sync_ms = 54,
                                               .pending_sync_ms = 55,
                                               .election_ms = 56,
                                               .queued_bytes = 22};
    view->is_ready = false;
    view->not_ready = "the disk is full";
    view->n_peers = 2;
    view->peers[0] = (struct lq_node_peer){.node = 2,
                                           .link = {.is_up = true,
                                                    .is_full = true,
                                                    .queued_bytes = 23,
                                                    .sent_bytes = 24,
                                                    .received_bytes = 25,
                                                    .since_ms = 99990},
                                           .heard_ms = 26,
                                           .match_index = 27,
                                           .health = LQ_HEALTH_BEHIND};
    view->peers[1] = (struct lq_node_peer){.node = 9,
                                           .link = {.since_ms = 100001, .text = "refused \xff"},
                                           .heard_ms = UINT64_MAX,
                                           .health = LQ_HEALTH_UNREACHABLE};
    view->initial_members[0] = (struct lq_node_initial_member){.node = 1};
    view->initial_members[1] =
        (struct lq_node_initial_member){.node = 2, .missing = "Connection refused"};
    view->n_initial_members = 2;
    view->table = (struct lq_table_counts){.keys = 28,
                                           .waiters = 29,
                                           .state_bytes = 30,
                                           .last_token = UINT64_C(9007199254740993),
                                           .time_ms = 31};
    view->hub = (struct lq_hub_counters){.requests = 32,
                                         .granted = 33,
                                         .timeouts = 34,
                                         .busy = 35,
                                         .errors = 36,
                                         .taken_back = 37,
                                         .watches = 51,
                                         .watch_events = 52,
                                         .watches_refused = 53};
    view->connections = 38;
    view->max_connections = 49;
    view->limits = (struct lq_table_limits){.keys = 46, .waiters = 47, .state_bytes = 48};
    view->connection_quota.limit = 50;
    view->disk = (struct lq_disk_counters){
        .writes = 39, .bytes = 40, .last_us = 41, .longest_us = 42, .free_bytes = 43};
    view->turns.longest_us = 44;
    view->replica.level = 45;
    view->unready[0] = (struct lq_node_unready){2, LQ_BLOCKER_OLD_RELEASE};
    view->unready[1] = (struct lq_node_unready){3, LQ_BLOCKER_NO_CONTACT};
    view->n_unready = 2;
}

LQ_TEST(status_reports_every_field)
{
    struct rig rig;
    struct client client;
    json_t *json, *members;
    rig_open(&rig);
    fill(&rig.view);
    ck_assert_int_eq(get(&rig, &client, "/v1/status"), 200);
    ck_assert_ptr_nonnull(strstr(client.bytes, "Content-Type: application/json\r\n"));
    json = json_of(&client);
    members = json_object_get(json, "members");
    ck_assert_uint_eq(json_array_size(members), 3);
    ck_assert_int_eq(json_object_del(json, "members"), 0);
    assert_json(
        json,
        "{'version': '" LOQUET_VERSION "', 'node': 1, 'name': 'one', 'cluster_id': "
        "'ffffffffffffffff', 'uptime_ms': 1000, 'role': 'candidate', 'term': 10, 'leader': null, "
        "'ready': false, 'not_ready': 'the disk is full', 'stopping': false, 'serving': true, "
        "'health': 'full_disk', 'election_ms': 56, "
        "'boot': 11, 'incarnation': '18446744073709551615', 'connections': 38, "
        "'security': null, 'revocations': 0, "
        "'pending_restart': [], 'instance_id': null, 'replaced_by': null, "
        "'restored': false, 'drill': false, 'warnings': [], 'drift': [], 'backup_ago_ms': null, "
        "'backup_failed_ago_ms': null, "
        "'durable': false, 'alone': false, 'creation': null, "
        "'peer': '', 'address_mismatch': false, 'empty': false, 'replaces': null, "
        "'next_node': null, "
        "'quarantine': {'active': false, 'left_ms': 0, 'former_members': 0, 'other_instance': "
        "null}, "
        "'longest_turn_us': 44, 'log': {'first_index': 12, 'last_index': 13, 'durable_index': 14, "
        "'commit_index': 15, 'applied_index': 16, 'snapshot_index': 17, 'bytes': 21}, "
        "'queues': {'outbox_bytes': 19, 'held_requests': 20, 'effect_bytes': 22}, "
        "'table': {'keys': 28, 'waiters': 29, 'state_bytes': 30, 'last_token': "
        "'9007199254740993', 'time_ms': 31, 'clock_ms': 18}, "
        "'limits': {'max_keys': {'used': 28, 'limit': 46}, 'max_waiters': {'used': 29, "
        "'limit': 47}, 'max_state_bytes': {'used': 30, 'limit': 48}, 'max_connections': {"
        "'used': 38, 'limit': 49}, 'reservations': {'used': 0, 'limit': 1000}, "
        "'pool_lists': {'used': 0, 'limit': 16384}, 'pool_list_bytes': {'used': 0, "
        "'limit': 8388608}, 'run_records': {'used': 0, 'limit': 4096}, "
        "'lock_quota': null, 'connection_quota': {'used': 0, "
        "'limit': 50, 'identity': null}}, 'largest_users': {'locks': [], 'connections': []}, "
        "'requests': {'all': 32, 'granted': 33, 'timeouts': 34, 'busy': 35, 'errors': 36, "
        "'taken_back': 37}, 'watches': {'active': 51, 'events': 52, 'refused': 53}, 'disk': "
        "{'full': true, 'free_bytes': 43, 'writes': 39, "
        "'written_bytes': 40, 'last_write_us': 41, 'longest_write_us': 42, "
        "'sync_ms': 54, 'pending_ms': 55}, 'peers': ["
        "{'node': 2, 'up': true, 'changed_ago_ms': 10, 'reason': '', 'heard_ago_ms': 26, "
        "'match_index': 27, 'full': true, 'queued_bytes': 23, 'sent_bytes': 24, "
        "'received_bytes': 25, 'health': 'behind'}, "
        "{'node': 9, 'up': false, 'changed_ago_ms': 0, 'reason': '(not UTF-8)', 'heard_ago_ms': "
        "null, 'match_index': 0, 'full': false, 'queued_bytes': 0, 'sent_bytes': 0, "
        "'received_bytes': 0, 'health': 'unreachable'}], "
        "'forming': [{'node': 1, 'met': true, 'reason': ''}, "
        "{'node': 2, 'met': false, 'reason': 'Connection refused'}], 'level': {'active': 45, "
        "'highest': 8, 'not_ready': [{'node': 2, 'reason': 'it runs an earlier release'}, "
        "{'node': 3, 'reason': 'it has not connected since this node started'}]}}");
    json_decref(json);
    rig_close(&rig);
}

LQ_TEST(a_backup_is_recent_for_26_hours)
{
    const uint64_t hour_ms = UINT64_C(3600) * 1000;
    struct rig rig;
    struct client client;
    rig_open(&rig);
    rig.view.is_ready = true;
    rig.view.backups.saved_wall_ms = 1000;
    for (uint64_t hours = 26; hours <= 27; hours++) {
        rig.view.wall_ms = rig.view.backups.saved_wall_ms + hours * hour_ms;
        ck_assert_int_eq(get(&rig, &client, "/v1/status"), 200);
        ck_assert((strstr(client.bytes, "no_recent_backup") != NULL) == (hours == 27));
    }
    ck_assert_ptr_nonnull(strstr(client.bytes, "the latest backup is 27 hours old"));
    rig_close(&rig);
}

static const struct {
    enum lq_member_health own, peer;
    uint64_t sync_ms;
    const char *code, *message; /* of the only warning, if any */
} health_rows[] = {
    {LQ_HEALTH_OK, LQ_HEALTH_OK, 199, NULL, NULL},
    {LQ_HEALTH_OK, LQ_HEALTH_SLOW_DISK, 0, NULL, NULL},
    {LQ_HEALTH_SLOW_DISK, LQ_HEALTH_OK, 200, "slow_disk", "node 1 is slow: a sync takes 200 ms"},
    {LQ_HEALTH_SLOW_DISK, LQ_HEALTH_OK, 200, "slow_disk", "CPU"},
    {LQ_HEALTH_HUNG_DISK, LQ_HEALTH_OK, 300, "hung_disk", "the disk of node 1 is hung"},
    {LQ_HEALTH_HUNG_DISK, LQ_HEALTH_OK, 300, "hung_disk", "CPU"},
    {LQ_HEALTH_OK, LQ_HEALTH_BEHIND, 0, "no_spare_voter", "node 3 is not keeping up"},
    {LQ_HEALTH_OK, LQ_HEALTH_HUNG_DISK, 0, "no_spare_voter", "node 3 is not keeping up"},
    {LQ_HEALTH_OK, LQ_HEALTH_FULL_DISK, 0, "no_spare_voter", "node 3 is not keeping up"},
    {LQ_HEALTH_OK, LQ_HEALTH_UNREACHABLE, 0, "no_spare_voter", "node 3 is unreachable"},
};

/* Node 1 is one of three linked voters, and node 2 is healthy. */
LQ_TABLE_TEST(warnings_name_the_unhealthy_member, health_rows)
{
    struct rig rig;
    struct client client;
    json_t *json, *warnings;
    rig_open(&rig);
    ck_assert(lq_members_set_role(&rig.members, 3, LQ_ROLE_VOTER));
    rig.view.wall_ms = rig.view.backups.saved_wall_ms = 1000;
    rig.view.replica.health = health_rows[_i].own;
    rig.view.replica.usual_sync_ms = health_rows[_i].sync_ms;
    rig.view.is_ready = lq_health_is_good(health_rows[_i].own);
    rig.view.peers[0] = (struct lq_node_peer){.node = 2, .link.is_up = true};
    rig.view.peers[1] =
        (struct lq_node_peer){.node = 3, .link.is_up = true, .health = health_rows[_i].peer};
    rig.view.n_peers = 2;
    ck_assert_int_eq(get(&rig, &client, "/v1/status"), 200);
    json = json_of(&client);
    warnings = json_object_get(json, "warnings");
    ck_assert_uint_eq(json_array_size(warnings), health_rows[_i].code != NULL);
    if (health_rows[_i].code != NULL) {
        ck_assert_str_eq(json_string_value(json_object_get(json_array_get(warnings, 0), "code")),
                         health_rows[_i].code);
        ck_assert_ptr_nonnull(strstr(client.bytes, health_rows[_i].message));
    }
    json_decref(json);
    rig_close(&rig);
}

LQ_TEST(roles_are_reported_by_name)
{
    static const struct {
        enum lq_replica_role role;
        const char *word;
    } rows[] = {{LQ_REPLICA_WAITING, "waiting"},
                {LQ_REPLICA_FOLLOWER, "follower"},
                {LQ_REPLICA_CANDIDATE, "candidate"},
                {LQ_REPLICA_LEADER, "leader"}};
    struct rig rig;
    struct client client;
    rig_open(&rig);
    rig.members = (struct lq_members){0};
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        json_t *json;
        rig.view.replica.role = rows[i].role;
        ck_assert_int_eq(get(&rig, &client, "/v1/status"), 200);
        json = json_of(&client);
        ck_assert_str_eq(json_string_value(json_object_get(json, "role")), rows[i].word);
        ck_assert_uint_eq(json_array_size(json_object_get(json, "members")), 0);
        json_decref(json);
    }
    rig_close(&rig);
}

/* ---- Routes. */

static const struct {
    const char *line;
    int status;
    const char *allow;
} route_rows[] = {
    {"GET /index.html", 404, NULL},
    {"POST /", 405, "GET, HEAD"},
    {"GET /v1/lock/release", 405, "POST"},
    {"GET /v1/runs?limit=251", 400, NULL},
    {"GET /v1/runs?after=%ff", 400, NULL},
    {"GET /v1/runs?offset=1", 400, NULL},
    {"GET /v1/runs?sort=attention&after=k", 400, NULL},
    {"POST /v1/runs", 405, "GET, HEAD"},
    {"GET /livez/", 404, NULL},
    {"GET /livezz", 404, NULL},
    {"GET /live", 404, NULL},
    {"GET /v1/members/", 404, NULL},
    {"GET /v1/members//promote", 404, NULL},
    {"POST /v1/members/x/promote", 404, NULL},
    {"POST /v1/members/2x/promote", 404, NULL},
    {"POST /v1/members/-2/promote", 404, NULL},
    {"POST /v1/members/2/promote/", 404, NULL},
    {"POST /v1/members/2/frob", 404, NULL},
    {"POST /v1/members/0/promote", 400, NULL},
    {"POST /v1/members/4294967296/promote", 400, NULL},
    {"POST /v1/members/99999999999999999999999/promote", 400, NULL},
    {"DELETE /v1/members/0", 400, NULL},
    {"POST /v1/members/4294967295/promote", 202, NULL},
    {"POST /v1/members/%32/promote", 202, NULL},
    {"POST /livez", 405, "GET, HEAD"},
    {"OPTIONS /v1/status", 405, "GET, HEAD"},
    {"FROB /v1/status", 405, "GET, HEAD"},
    {"DELETE /v1/members", 405, "GET, HEAD, POST"},
    {"GET /v1/members/2", 405, "DELETE"},
    {"HEAD /v1/members/2", 405, "DELETE"},
    {"GET /v1/members/2/promote", 405, "POST"},
    {"PUT /v1/leader/transfer", 405, "POST"},
};

LQ_TABLE_TEST(requests_are_routed, route_rows)
{
    struct rig rig;
    struct client client;
    char allow[64];
    rig_open(&rig);
    ck_assert_int_eq(send_request(&rig, &client, route_rows[_i].line, JSON_TYPE, ""),
                     route_rows[_i].status);
    if (route_rows[_i].allow != NULL) {
        (void)snprintf(allow, sizeof allow, "\r\nAllow: %s\r\n", route_rows[_i].allow);
        ck_assert_msg(strstr(client.bytes, allow) != NULL, "%s", client.bytes);
    }
    ck_assert_uint_eq(rig.n_changes, route_rows[_i].status == 202);
    rig_close(&rig);
}

LQ_TEST(head_is_get_without_body)
{
    struct rig rig;
    struct client client;
    rig_open(&rig);
    ck_assert_int_eq(send_request(&rig, &client, "HEAD /v1/status", "", ""), 200);
    ck_assert_str_eq(body_of(client.bytes), "");
    rig.view.is_ready = false;
    ck_assert_int_eq(send_request(&rig, &client, "HEAD /readyz", "", ""), 503);
    rig_close(&rig);
}

LQ_TEST(errors_are_json)
{
    struct rig rig;
    struct client client;
    json_t *json;
    rig_open(&rig);
    ck_assert_int_eq(get(&rig, &client, "/nothing%ffhere"), 404);
    json = json_of(&client);
    ck_assert_str_eq(json_string_value(json_object_get(json, "error")), "not_found");
    ck_assert_ptr_nonnull(json_string_value(json_object_get(json, "message")));
    json_decref(json);
    rig_close(&rig);
}

/* ---- The listen address. */

LQ_TEST(listens_on_ipv6_and_by_name)
{
    static const char *const addresses[] = {"[::1]:0", "localhost:0"};
    for (size_t i = 0; i < sizeof addresses / sizeof *addresses; i++) {
        struct rig rig;
        rig_open_at(&rig, addresses[i]);
        ck_assert_uint_ne(rig.port, 0);
        rig_close(&rig);
    }
}

LQ_TEST(an_address_in_use_or_unknown_is_refused)
{
    struct rig rig;
    char taken[32];
    rig_open(&rig);
    lq_log_set_level(LQ_LOG_ERROR + 1);
    (void)snprintf(taken, sizeof taken, "127.0.0.1:%u", rig.port);
    ck_assert_int_eq(lq_listen_open(taken, "--admin", 1), -1);
    ck_assert_int_eq(lq_listen_open("no.such.host.invalid:1", "--admin", 1), -1);
    rig_close(&rig);
    lq_admin_stop(NULL);
}
