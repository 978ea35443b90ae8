/* Fixture for the admin API tests: the API on a free loopback port, a fake node behind it, and
 * clients on plain sockets. Everything runs on one thread, so a test waits by running the event
 * loop until its condition holds. */
#ifndef ADMIN_RIG_H
#define ADMIN_RIG_H

#include "lq_admin_impl.h"
#include "lq_clock.h"
#include "lq_listen_socket.h"
#include "lq_log.h"
#include "lq_mem.h"
#include "lq_test.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define WAIT_LIMIT_MS 20000 /* a test fails if an expected event takes longer */
#define TEXT_MAX      65536

struct rig {
    uv_loop_t loop;
    struct lq_admin *admin;
    uint16_t port;
    struct lq_members members;
    struct lq_node_view view;
    struct lq_backend *backend; /* provides an empty lock table for `view` */
    /* The result that the fake node returns for changes, and the latest change it received. */
    enum lq_change_result result;
    unsigned n_changes;
    /* an enum lq_change_kind, or -1 for replacing a member, or -2 for raising the feature level */
    int kind;
    uint32_t node, new_node;
    char address[LQ_ADDRESS_MAX + 1];
};

/* ---- The fake node. */

void rig_open_at(struct rig *rig, const char *address);

void rig_open(struct rig *rig);

void rig_close(struct rig *rig);

void rig_iterate(struct rig *rig);

/* ---- Clients. */

struct client {
    char bytes[TEXT_MAX];
    size_t len;
    int fd;
    bool is_ended; /* the server closed the connection */
};

void client_open(struct rig *rig, struct client *client);

void client_close(struct client *client);

/* Reads all available input without blocking. */
void client_read(struct client *client);

/* Sends all bytes, stopping early if the server closes the connection. */
void client_send(struct rig *rig, struct client *client, const char *bytes, size_t len);

void client_send_text(struct rig *rig, struct client *client, const char *text);

size_t count_of(const char *text, const char *word);

/* Runs the event loop until the status lines of `n` responses have arrived. */
void client_await(struct rig *rig, struct client *client, size_t n);

/* Runs the event loop until the server closes the connection. */
void client_await_end(struct rig *rig, struct client *client);

int status_of(const char *response);

const char *body_of(const char *response);

#define JSON_TYPE "Content-Type: application/json\r\n"

/* Sends one request on a new connection and returns the HTTP status. `headers` consists of lines
 * that end in CRLF. The response is left in `client->bytes`. */
int send_request(struct rig *rig, struct client *client, const char *line, const char *headers,
                 const char *body);

int get(struct rig *rig, struct client *client, const char *path);

int post(struct rig *rig, struct client *client, const char *path, const char *body);

/* Parses the response body as JSON. The caller frees the result. */
json_t *json_of(const struct client *client);

/* Asserts that `json` equals `wanted`, in which single quotes stand for double quotes. */
void assert_json(const json_t *json, const char *wanted);

#endif
