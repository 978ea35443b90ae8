/* Parses and validates admin API responses. The input is untrusted, because a different program may
 * be listening at the address. server/admin/openapi.yaml lists the fields. Returned strings point
 * into the JSON and share its lifetime. No I/O. */
#ifndef LQ_STATUS_PARSER_H
#define LQ_STATUS_PARSER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "lq_json.h"

/* Longest member list that is accepted. */
#define LQ_REPLY_MEMBERS_MAX 64

/* Parses a JSON object, or returns NULL. The caller owns the result. Its strings may contain NUL
 * bytes, because keys may. */
json_t *lq_reply_parse(const char *text, size_t len);

/* The response to GET /v1/status. */
struct lq_reply_status {
    uint32_t node, leader; /* `leader` is 0 if unknown */
    const char *name, *cluster_id, *role, *not_ready;
    /* "" if unknown; `cluster_id` is also "" before `loquet cluster init` */
    const char *instance_id;
    bool is_ready;
    bool is_in_memory; /* an in-memory server; the cluster fields are 0 or "" */
    uint64_t term, last_index, commit_index, applied_index;
    uint64_t keys, waiters, connections;
    size_t n_members;
};

/* Parses a status response. Returns false if it is invalid, leaving `*ret_status` undefined. */
bool lq_reply_status(const json_t *json, struct lq_reply_status *ret_status);

/* Returns true if the node reports that it is the leader. */
bool lq_reply_is_leader(const struct lq_reply_status *status);

/* Given the leader's status, returns the healthy voter with the highest match index, excluding
 * the leader. Returns 0 if there is none. */
uint32_t lq_reply_most_caught_up(const json_t *json);

/* Given a node's status, returns what it reports of its peer `node`, or NULL. */
const json_t *lq_reply_peer(const json_t *json, uint32_t node);

/* Given a node's status, returns true if it gets no response from its peer `node`. */
bool lq_reply_is_unreachable(const json_t *json, uint32_t node);

struct lq_reply_member {
    uint32_t node;
    const char *address, *role;
};

/* The response to GET /v1/members. */
struct lq_reply_members {
    uint32_t node, leader; /* `leader` is 0 if unknown */
    uint64_t term;
    size_t n;
    struct lq_reply_member items[LQ_REPLY_MEMBERS_MAX];
};

bool lq_reply_members(const json_t *json, struct lq_reply_members *ret_members);

enum lq_reply_kind {
    LQ_REPLY_DONE,       /* the responding node's log shows the change as complete */
    LQ_REPLY_STARTED,    /* in progress; poll again */
    LQ_REPLY_BUSY,       /* not started; retry */
    LQ_REPLY_NOT_LEADER, /* retry on the leader */
    LQ_REPLY_REFUSED,    /* the change is not possible */
    LQ_REPLY_UNEXPECTED, /* not a valid admin API response */
};

/* Returns true if the server lacks the request's route, or the feature level for it. Every command
 * then has the result "unsupported", the code LQ_EXIT_UNAVAILABLE and the reason below. */
bool lq_reply_is_unsupported(long status, const json_t *json);

#define LQ_REPLY_UNSUPPORTED                                                                       \
    "the server does not support this request: upgrade all servers, then run 'loquet cluster "     \
    "raise'"

/* The reasons for a refusal that commands act on. */
enum lq_reply_refusal {
    LQ_REFUSAL_OTHER,
    LQ_REFUSAL_UNSUPPORTED,
    LQ_REFUSAL_USED_ID, /* the new node's ID belonged to an earlier member */
};

/* The response to a request that changes the cluster, such as adding a member. */
struct lq_reply_change {
    enum lq_reply_kind kind;
    enum lq_reply_refusal refusal; /* for REFUSED */
    uint32_t node;                 /* for NOT_LEADER: the responding node, or 0 if unknown */
    uint32_t leader;               /* for NOT_LEADER: the leader, or 0 if unknown */
    bool is_done;                  /* for NOT_LEADER: the responding node has applied the change */
    const char *message;           /* for BUSY and REFUSED; otherwise NULL */
};

/* Parses the response to a change request. `status` is the HTTP status, and `json` is NULL if there
 * was no JSON body. */
struct lq_reply_change lq_reply_change(long status, const json_t *json);

/* The result of a forced release. The request had no effect unless it is RELEASED or UNKNOWN. */
enum lq_reply_force {
    LQ_REPLY_FORCE_RELEASED,
    LQ_REPLY_FORCE_NOT_HELD,
    LQ_REPLY_FORCE_UNSUPPORTED,
    LQ_REPLY_FORCE_UNAVAILABLE, /* try another node */
    LQ_REPLY_FORCE_REFUSED,
    /* The lock may or may not have been released. An unexpected response also has this result,
     * because it may come from a proxy that did forward the request. */
    LQ_REPLY_FORCE_UNKNOWN,
};

enum lq_reply_force lq_reply_force(long status, const json_t *json);

#endif
