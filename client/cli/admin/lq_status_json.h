/* Reads and checks answers of an admin interface: some other program may listen at that address,
 * and may answer anything. Pure. docs/operations.md lists the fields. Texts live as long as the
 * JSON that they are from. */
#ifndef LQ_STATUS_JSON_H
#define LQ_STATUS_JSON_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The most members that a cluster can have; a longer list is refused. */
#define LQ_REPLY_MEMBERS_MAX 64

/* The JSON object in a text, or NULL. The caller owns it. Its strings may have zeros in them, as
 * keys may. */
json_t *lq_reply_parse(const char *text, size_t len);

/* Of GET /v1/status. */
struct lq_reply_status {
    uint32_t node, leader; /* leader 0: unknown */
    const char *name, *cluster_id, *role, *not_ready;
    const char *instance_id; /* "": not known; so is cluster_id before loquet cluster init */
    bool is_ready;
    bool is_single; /* no node of a cluster: what only those have is 0 or "" */
    uint64_t term, last_index, commit_index, applied_index;
    uint64_t keys, waiters, connections;
    size_t n_members;
};

/* Returns false, with `ret_status` undefined, when it is not such an answer. */
bool lq_reply_status(const json_t *json, struct lq_reply_status *ret_status);

/* Whether the node says that it leads. */
bool lq_reply_leads(const struct lq_reply_status *status);

/* From the leader's status: the voter, other than itself, that is linked and has the most of the
 * log; 0 if there is none. */
uint32_t lq_reply_furthest(const json_t *json);

struct lq_reply_member {
    uint32_t node;
    const char *address, *role;
};

/* Of GET /v1/members. */
struct lq_reply_members {
    uint32_t node, leader; /* leader 0: unknown */
    uint64_t term;
    size_t n;
    struct lq_reply_member items[LQ_REPLY_MEMBERS_MAX];
};

bool lq_reply_members(const json_t *json, struct lq_reply_members *ret_members);

enum lq_reply_kind {
    LQ_REPLY_DONE,       /* the change is made, according to this node's log */
    LQ_REPLY_STARTED,    /* ask again */
    LQ_REPLY_BUSY,       /* not begun: ask again */
    LQ_REPLY_NOT_LEADER, /* ask the leader */
    LQ_REPLY_REFUSED,    /* it cannot be done */
    LQ_REPLY_STRANGE,    /* not an answer of an admin interface */
};

/* Of a change. */
struct lq_reply_change {
    enum lq_reply_kind kind;
    uint32_t node;       /* NOT_LEADER: the node that says so, 0: unknown */
    uint32_t leader;     /* NOT_LEADER: the leader, 0: unknown */
    const char *message; /* BUSY, REFUSED; else NULL */
};

/* Reads the answer to a change. `status` is the HTTP status; `json` is NULL when there was none. */
struct lq_reply_change lq_reply_change(long status, const json_t *json);

/* Of a forced release. Nothing was done unless it is the first or the last one. */
enum lq_reply_force {
    LQ_REPLY_FORCE_RELEASED,
    LQ_REPLY_FORCE_NOT_HELD,
    LQ_REPLY_FORCE_LEVEL,
    LQ_REPLY_FORCE_UNAVAILABLE, /* ask another node */
    LQ_REPLY_FORCE_REFUSED,
    LQ_REPLY_FORCE_UNKNOWN, /* also what is strange: a proxy may have passed the request on */
};

enum lq_reply_force lq_reply_force(long status, const json_t *json);

#endif
