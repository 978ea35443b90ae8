/* Tests cluster changes through the admin API: body parsing, the calls that reach the node, and the
 * responses. */
#include "support/admin_rig.h"

#define MAX_ADDRESS_260                                                                            \
    "aaaaaaaaaabbbbbbbbbbccccccccccddddddddddeeeeeeeeeeffffffffffgggggggggghhhhhhhhhhiiiiiiiiii"   \
    "aaaaaaaaaabbbbbbbbbbccccccccccddddddddddeeeeeeeeeeffffffffffgggggggggghhhhhhhhhhiiiiiiiiii"   \
    "aaaaaaaaaabbbbbbbbbbccccccccccddddddddddeeeeeeeeeeffffffffffgggggggggghhhhhhhhhhiiiiiiiiii"

static const struct {
    const char *line, *body;
    int kind;
    uint32_t node, new_node;
    const char *address;
} valid_rows[] = {
    {"POST /v1/members", "{\"node\": 4, \"address\": \"h:7312\"}", LQ_CHANGE_ADD, 4, 0, "h:7312"},
    {"POST /v1/members", "{\"address\":\"[::1]:1\",\"node\":4294967295}", LQ_CHANGE_ADD, UINT32_MAX,
     0, "[::1]:1"},
    {"POST /v1/members/3/promote", "", LQ_CHANGE_PROMOTE, 3, 0, ""},
    {"POST /v1/members/3/promote", " { } ", LQ_CHANGE_PROMOTE, 3, 0, ""},
    {"POST /v1/members/2/demote", "{}", LQ_CHANGE_DEMOTE, 2, 0, ""},
    {"POST /v1/members/2/remove", "", LQ_CHANGE_REMOVE, 2, 0, ""},
    {"DELETE /v1/members/2", "", LQ_CHANGE_REMOVE, 2, 0, ""},
    {"POST /v1/members/2/replace", "{\"node\": 5, \"address\": \"127.0.0.1:65535\"}", -1, 2, 5,
     "127.0.0.1:65535"},
    {"POST /v1/members/2/update", "{\"address\": \"h:1\"}", LQ_CHANGE_UPDATE, 2, 0, "h:1"},
    {"POST /v1/leader/transfer", "{\"node\": 2}", LQ_CHANGE_TRANSFER, 2, 0, ""},
    {"POST /v1/leader/transfer", "{}", LQ_CHANGE_TRANSFER, 0, 0, ""},
    {"POST /v1/leader/transfer", "", LQ_CHANGE_TRANSFER, 0, 0, ""},
    {"POST /v1/cluster/raise", "{}", -2, 0, 0, ""},
    {"POST /v1/cluster/raise", "", -2, 0, 0, ""},
};

LQ_FIXTURE(.timeout_s = 60);

LQ_TABLE_TEST(valid_requests_reach_the_node, valid_rows)
{
    struct rig rig;
    struct client client;
    rig_open(&rig);
    ck_assert_int_eq(
        send_request(&rig, &client, valid_rows[_i].line, JSON_TYPE, valid_rows[_i].body), 202);
    ck_assert_uint_eq(rig.n_changes, 1);
    ck_assert_int_eq(rig.kind, valid_rows[_i].kind);
    ck_assert_uint_eq(rig.node, valid_rows[_i].node);
    ck_assert_uint_eq(rig.new_node, valid_rows[_i].new_node);
    ck_assert_str_eq(rig.address, valid_rows[_i].address);
    rig_close(&rig);
}

#define ADD "POST /v1/members"

static const struct {
    const char *line, *body;
    const char *message; /* expected substring */
} malformed_rows[] = {
    {ADD, "", "node: required field is missing"},
    {"POST /v1/members/2/update", "{}", "address: required field is missing"},
    {"POST /v1/members/2/update", "{\"address\": \"0.0.0.0:1\"}", "wildcard"},
    {"POST /v1/members/2/update", "{\"address\": \"[::]:1\"}", "wildcard"},
    {"POST /v1/cluster/rejoin", "{\"node\": 4, \"replaces\": 2}", "expected cluster_id"},
    {"POST /v1/cluster/rejoin", "{\"node\": \"4\"}", "node: expected an integer"},
    {"POST /v1/cluster/rejoin", "{\"quarantine_ms\": 1}", "unknown field"},
    {ADD, "{}", "node: required field is missing"},
    {ADD, "{\"node\": 4}", "address: required field is missing"},
    {ADD, "{\"address\": \"h:1\"}", "node: required field is missing"},
    {ADD, "{\"node\": 0, \"address\": \"h:1\"}", "node: expected an integer"},
    {ADD, "{\"node\": -1, \"address\": \"h:1\"}", "node: expected an integer"},
    {ADD, "{\"node\": 4294967296, \"address\": \"h:1\"}", "node: expected an integer"},
    {ADD, "{\"node\": 18446744073709551617, \"address\": \"h:1\"}", "not valid JSON"},
    {ADD, "{\"node\": 4.0, \"address\": \"h:1\"}", "node: expected an integer"},
    {ADD, "{\"node\": \"4\", \"address\": \"h:1\"}", "node: expected an integer"},
    {ADD, "{\"node\": null, \"address\": \"h:1\"}", "node: expected an integer"},
    {ADD, "{\"node\": 4, \"address\": 7}", "address: expected the node's peer address"},
    {ADD, "{\"node\": 4, \"address\": \"\"}", "address: expected the node's peer address"},
    {ADD, "{\"node\": 4, \"address\": \"h\"}", "address: expected the node's peer address"},
    {ADD, "{\"node\": 4, \"address\": \"h:\"}", "address: expected the node's peer address"},
    {ADD, "{\"node\": 4, \"address\": \"h:0\"}", "address: expected the node's peer address"},
    {ADD, "{\"node\": 4, \"address\": \"h:65536\"}", "address: expected the node's peer address"},
    {ADD, "{\"node\": 4, \"address\": \"::1:7312\"}", "address: expected the node's peer address"},
    {ADD, "{\"node\": 4, \"address\": \"h h:1\"}", "address: expected the node's peer address"},
    {ADD, "{\"node\": 4, \"address\": \"h\\n:1\"}", "address: expected the node's peer address"},
    {ADD, "{\"node\": 4, \"address\": \"h\\u0000:1\"}", "not valid JSON"},
    {ADD, "{\"node\": 4, \"address\": \"" MAX_ADDRESS_260 ":1\"}",
     "address: expected the node's peer address"},
    {ADD, "{\"node\": 4, \"address\": \"h:1\", \"Role\": 1}", "Role: unknown field"},
    {ADD, "{\"node\": 4, \"node\": 5, \"address\": \"h:1\"}", "not valid JSON"},
    {ADD, "{\"node\": 4, \"address\": \"h:1\"} x", "not valid JSON"},
    {ADD, "{\"node\": 4, \"address\": \"h:1\"", "not valid JSON"},
    {ADD, "{\"node\": 4, \"address\": \"h:1\xff\"}", "not valid JSON"},
    {ADD, "[4, \"h:1\"]", "must be a JSON object"},
    {ADD, "node=4&address=h:1", "not valid JSON"},
    {"POST /v1/members/3/promote", "{\"node\": 3}", "node: unknown field"},
    {"POST /v1/members/3/demote", "[]", "must be a JSON object"},
    {"DELETE /v1/members/3", "{\"address\": \"h:1\"}", "address: unknown field"},
    {"POST /v1/members/2/replace", "{\"address\": \"h:1\"}", "node: required field is missing"},
    {"POST /v1/members/2/replace", "{\"node\": 2, \"address\": \"h:1\"}", "a different id"},
    {"POST /v1/leader/transfer", "{\"node\": 0}", "node: expected an integer"},
    {"POST /v1/cluster/raise", "{\"level\": 2}", "level: unknown field"},
    {"POST /v1/leader/transfer", "{\"node\": 2, \"address\": \"h:1\"}", "address: unknown field"},
};

static void assert_error(const struct client *client, const char *error, const char *message)
{
    json_t *json = json_of(client);
    const char *actual = json_string_value(json_object_get(json, "message"));
    ck_assert_str_eq(json_string_value(json_object_get(json, "error")), error);
    ck_assert_msg(strstr(actual, message) != NULL, "'%s' is not in '%s'", message, actual);
    json_decref(json);
}

LQ_TABLE_TEST(body_errors_name_the_field, malformed_rows)
{
    struct rig rig;
    struct client client;
    rig_open(&rig);
    ck_assert_int_eq(
        send_request(&rig, &client, malformed_rows[_i].line, JSON_TYPE, malformed_rows[_i].body),
        400);
    assert_error(&client, "invalid", malformed_rows[_i].message);
    ck_assert_uint_eq(rig.n_changes, 0);
    rig_close(&rig);
}

LQ_TEST(a_post_has_to_be_json)
{
    static const struct {
        const char *header;
        int status;
    } rows[] = {
        {"", 415},
        {"Content-Type: text/plain\r\n", 415},
        {"Content-Type: application/x-www-form-urlencoded\r\n", 415},
        {"Content-Type: application/jsonp\r\n", 415},
        {"Content-Type: text/plain; application/json\r\n", 415},
        {"Content-Type: application/json\r\n", 202},
        {"content-type: Application/JSON ; charset=utf-8\r\n", 202},
    };
    struct rig rig;
    struct client client;
    unsigned n_taken = 0;
    rig_open(&rig);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        ck_assert_int_eq(
            send_request(&rig, &client, "POST /v1/members/3/promote", rows[i].header, ""),
            rows[i].status);
        n_taken += rows[i].status == 202;
        ck_assert_uint_eq(rig.n_changes, n_taken);
    }
    ck_assert_int_eq(send_request(&rig, &client, "DELETE /v1/members/3", "", ""), 202);
    rig_close(&rig);
}

LQ_TEST(results_map_to_status_and_body)
{
    struct rig rig;
    struct client client;
    json_t *json;
    rig_open(&rig);
    rig.result = LQ_CHANGE_DONE;
    ck_assert_int_eq(post(&rig, &client, "/v1/members/3/promote", ""), 200);
    json = json_of(&client);
    assert_json(json, "{'result': 'done'}");
    json_decref(json);
    rig.result = LQ_CHANGE_STARTED;
    ck_assert_int_eq(post(&rig, &client, "/v1/members/3/promote", ""), 202);
    json = json_of(&client);
    assert_json(json, "{'result': 'started'}");
    json_decref(json);
    rig.result = LQ_CHANGE_BUSY;
    ck_assert_int_eq(post(&rig, &client, "/v1/members/3/promote", ""), 409);
    assert_error(&client, "busy", "another change");
    rig_close(&rig);
}

LQ_TEST(follower_names_the_leader)
{
    struct rig rig;
    struct client client;
    json_t *json;
    rig_open(&rig);
    rig.result = LQ_CHANGE_NOT_LEADER;
    rig.view.replica.leader = 2;
    ck_assert_int_eq(post(&rig, &client, "/v1/members/3/promote", ""), 409);
    assert_error(&client, "not_leader", "use node 2");
    json = json_of(&client);
    assert_json(json_object_get(json, "leader"), "2");
    json_decref(json);
    rig.view.replica.leader = 0;
    ck_assert_int_eq(post(&rig, &client, "/v1/leader/transfer", ""), 409);
    assert_error(&client, "not_leader", "no leader");
    json = json_of(&client);
    assert_json(json_object_get(json, "leader"), "null");
    json_decref(json);
    rig_close(&rig);
}

/* ---- Explanations of invalid changes. Nodes 1 and 2 are voters, and node 3 is a standby. */

static const struct {
    const char *line, *body, *message;
} invalid_rows[] = {
    {ADD, "{\"node\": 2, \"address\": \"h:1\"}", "node 2 is already a member"},
    {ADD, "{\"node\": 4, \"address\": \"127.0.0.1:7322\"}", "the address of node 2"},
    {ADD, "{\"node\": 4, \"address\": \"h:1\"}", "never used"},
    {"POST /v1/members/4/promote", "", "node 4 is not a member"},
    {"POST /v1/members/4/demote", "", "node 4 is not a member"},
    {"POST /v1/members/2/remove", "", "transfer leadership"},
    {"POST /v1/members/9/replace", "{\"node\": 4, \"address\": \"h:1\"}", "node 9 is not a member"},
    {"POST /v1/members/2/replace", "{\"node\": 3, \"address\": \"h:1\"}",
     "node 3 is already a member"},
    {"POST /v1/leader/transfer", "{\"node\": 3}", "node 3 is not a voter"},
    {"POST /v1/leader/transfer", "{}", "no other voter"},
    {"POST /v1/leader/transfer", "{\"node\": 2}", "node 2 has a full disk, so node 1 remains"},
    {"POST /v1/cluster/raise", "{}",
     "not all members are ready for level 8: node 2 (it runs an earlier release), node 3 (it is "
     "down)"},
};

LQ_TABLE_TEST(invalid_changes_are_explained, invalid_rows)
{
    struct rig rig;
    struct client client;
    rig_open(&rig);
    rig.result = LQ_CHANGE_INVALID;
    rig.view.replica.level = 1;
    rig.view.unready[0] = (struct lq_node_unready){2, LQ_BLOCKER_OLD_RELEASE};
    rig.view.unready[1] = (struct lq_node_unready){3, LQ_BLOCKER_LINK_DOWN};
    rig.view.n_unready = 2;
    rig.view.n_peers = 1;
    rig.view.peers[0] =
        (struct lq_node_peer){.node = 2, .link.is_up = true, .health = LQ_HEALTH_FULL_DISK};
    ck_assert_int_eq(
        send_request(&rig, &client, invalid_rows[_i].line, JSON_TYPE, invalid_rows[_i].body), 400);
    assert_error(&client, "invalid", invalid_rows[_i].message);
    ck_assert_uint_eq(rig.n_changes, 1);
    rig_close(&rig);
}

LQ_TEST(last_voter_and_member_limit_are_reported)
{
    struct rig rig;
    struct client client;
    char address[32];
    rig_open(&rig);
    rig.result = LQ_CHANGE_INVALID;
    ck_assert(lq_members_remove(&rig.members, 2));
    ck_assert_int_eq(post(&rig, &client, "/v1/members/1/remove", ""), 400);
    assert_error(&client, "invalid", "the last voter");
    for (uint32_t node = 10; rig.members.n < LQ_MEMBERS_MAX; node++) {
        (void)snprintf(address, sizeof address, "h:%u", node);
        ck_assert(lq_members_add(&rig.members, node, address, LQ_ROLE_STANDBY));
    }
    ck_assert_int_eq(post(&rig, &client, "/v1/members", "{\"node\":4,\"address\":\"x:1\"}"), 400);
    assert_error(&client, "invalid", "already has the maximum of 15 members");
    rig_close(&rig);
}
