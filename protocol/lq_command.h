/* Commands of the lock table: what is put into log entries and applied, in the same order, on every
 * replica. */
#ifndef LQ_COMMAND_H
#define LQ_COMMAND_H

#include <stdbool.h>
#include <stdint.h>

/* Who sent a command: a node, and which of its lives (docs/architecture.md). */
struct lq_origin_id {
    uint32_t node;
    uint64_t incarnation;
};

/* Caps on the table. They come with each command's stamp, so that all replicas use the leader's. */
struct lq_caps {
    uint64_t keys;
    uint64_t waiters_per_key;
    uint64_t waiters;
    uint64_t state_bytes;
    uint64_t lease_ms; /* the longest lease; level 1 has none beyond 255 s, and no cap: 0 */
};

/* What the leader says about the moment at which a command is applied. */
struct lq_stamp {
    uint64_t time_ms; /* table time; never below that of an earlier stamp */
    struct lq_caps caps;
};

/* The numbers are part of the log's format. */
enum lq_command_type {
    LQ_COMMAND_ACQUIRE = 1,
    LQ_COMMAND_RELEASE = 2,
    LQ_COMMAND_RENEW = 3,
    LQ_COMMAND_CANCEL = 4,       /* take back a queued acquire */
    LQ_COMMAND_EXPIRE = 5,       /* from the leader, not from an origin: a lease is over */
    LQ_COMMAND_ORIGIN_OPEN = 6,  /* from the leader */
    LQ_COMMAND_ORIGIN_CLOSE = 7, /* from the leader */
    LQ_COMMAND_FORCE_RELEASE =
        8,                 /* an operator's release; token 0: of the longest-standing holder */
    LQ_COMMAND_LOOK = 9,   /* who holds the key? Changes nothing */
    LQ_COMMAND_ADMIT = 10, /* from the leader: waiters for whom there is room are granted */
    LQ_COMMAND_EXTEND_ONLY = 11, /* a renewal that never shortens the lease */
    LQ_COMMAND_QUARANTINE = 12,  /* from the leader: see enum lq_quarantine_action */
};

/* The numbers are part of the log's format. */
enum lq_quarantine_action {
    LQ_QUARANTINE_RESTART = 1,   /* another instance answers: the quarantine begins again */
    LQ_QUARANTINE_EXPIRE = 2,    /* it ends, provided that its time is over */
    LQ_QUARANTINE_END = 3,       /* an operator ends it */
    LQ_QUARANTINE_FORCE_END = 4, /* the same, and former members are no longer probed */
};

/* One command. Fields that its type does not name are 0. */
struct lq_command {
    uint8_t type;       /* enum lq_command_type */
    uint8_t name_len;   /* bytes at `name`, 0: nobody is named */
    uint8_t reason_len; /* bytes at `reason`, at most LQ_NAME_MAX */
    uint8_t action;     /* QUARANTINE: enum lq_quarantine_action */
    uint16_t key_len;   /* all but CANCEL, QUARANTINE and ORIGIN_*: 1 to LQ_KEY_MAX */
    uint16_t limit;     /* ACQUIRE: at most so many holders, itself included; 1 to 65535 */
    uint16_t index;     /* LOOK: which holder, from 0, the longest-standing first */
    uint32_t wait_ms;   /* ACQUIRE: 0 is never queued; else its origin bounds the waiting */
    uint32_t lease_ms;  /* ACQUIRE, RENEW, EXTEND_ONLY: LQ_LEASE_MIN_MS to LQ_LEASE_MAX_MS; a
                                   renewal also 0: for as long as the lease it has */
    struct lq_origin_id origin; /* all but EXPIRE, ADMIT and QUARANTINE */
    uint64_t seq;               /* all that come from an origin: exactly one more than its last */
    uint64_t owner;             /* ACQUIRE */
    uint64_t token;             /* RELEASE, RENEW, EXTEND_ONLY, EXPIRE, FORCE_RELEASE */
    uint64_t target;            /* CANCEL: seq of the acquire */
    const uint8_t *key;         /* not owned */
    const uint8_t *name;   /* ACQUIRE, RELEASE, renewals, FORCE_RELEASE: who asks, see lq_name.h;
                                   not owned */
    const uint8_t *reason; /* FORCE_RELEASE: why, for people; not owned */
};

/* Whether a command comes from an origin, with a sequence number, rather than from the leader. */
static inline bool lq_command_is_from_origin(uint8_t type)
{
    return (type >= LQ_COMMAND_ACQUIRE && type <= LQ_COMMAND_CANCEL) ||
           type == LQ_COMMAND_FORCE_RELEASE || type == LQ_COMMAND_LOOK ||
           type == LQ_COMMAND_EXTEND_ONLY;
}

static inline bool lq_command_is_renewal(uint8_t type)
{
    return type == LQ_COMMAND_RENEW || type == LQ_COMMAND_EXTEND_ONLY;
}

#endif
