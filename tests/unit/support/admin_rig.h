/* What the tests of the admin interface share: one on a free port of the loopback address, a
 * scripted node behind it, and clients on plain sockets. One loop, one thread: whoever waits for
 * something turns the loop until it is so. */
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

#define WAIT_LIMIT_MS 20000 /* in which what must come has to come */
#define TEXT_MAX      65536

struct rig {
    uv_loop_t loop;
    struct lq_admin *admin;
    uint16_t port;
    struct lq_members members;
    struct lq_node_view view;
    /* What changes come to, and the latest of them. */
    enum lq_change_result result;
    unsigned n_changes;
    int kind; /* enum lq_change_kind; -1: a replacement, -2: a raise of the level */
    uint32_t node, new_node;
    char address[LQ_ADDRESS_MAX + 1];
};

/* ---- The node. */

void rig_open_at(struct rig *rig, const char *address);

void rig_open(struct rig *rig);

void rig_close(struct rig *rig);

void rig_turn(struct rig *rig);

/* ---- Clients. */

struct client {
    char bytes[TEXT_MAX];
    size_t len;
    int fd;
    bool is_ended; /* the server closed */
};

void client_open(struct rig *rig, struct client *client);

void client_close(struct client *client);

/* Takes in what is there. */
void client_read(struct client *client);

/* Sends all of it, or until the server closes. */
void client_send(struct rig *rig, struct client *client, const char *bytes, size_t len);

void client_send_text(struct rig *rig, struct client *client, const char *text);

size_t count_of(const char *text, const char *word);

/* Turns the loop until `n` answers have begun to come. */
void client_await(struct rig *rig, struct client *client, size_t n);

/* Turns the loop until the server closes. */
void client_await_end(struct rig *rig, struct client *client);

int status_of(const char *response);

const char *body_of(const char *response);

#define JSON_TYPE "Content-Type: application/json\r\n"

/* One request on a connection of its own; `headers` are lines with CR LF. The answer is in
 * `client->bytes`; returns its status. */
int send_request(struct rig *rig, struct client *client, const char *line, const char *headers,
                 const char *body);

int get(struct rig *rig, struct client *client, const char *path);

int post(struct rig *rig, struct client *client, const char *path, const char *body);

/* The JSON of an answer; the caller frees it. */
json_t *json_of(const struct client *client);

/* Whether the JSON of an answer is that, written with ' for ". */
void assert_json(const json_t *json, const char *wanted);

#endif
