/* A model of servers for the random test of the client's core, in virtual time: one lock table
 * behind several addresses, and connections that delay, reorder, drop, break and freeze. It is kept
 * with the calls of the test's caller, since each call's acquire is executed at most once. */
#ifndef CLIENT_MODEL_H
#define CLIENT_MODEL_H

#include "hot_assert.h"
#include "lq_core_impl.h"
#include "lq_frame.h"
#include "lq_lease.h"
#include "lq_limits.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

/* LQ_HOT_ASSERT with words. */
#define MUST(condition, text)                                                                      \
    (__builtin_expect(!(condition), 0) ? ck_abort_msg("%s", text) : (void)0)

#define MODEL_KEYS      3
#define MODEL_CALLS     64
#define MODEL_CONNS     64
#define MODEL_ANSWERS   128
#define MODEL_ADDRESSES 3
#define MODEL_DELAYED   16
#define MODEL_INSTANCE  77
#define MODEL_OWNERS    UINT64_C(0x5000000000000000)
#define MODEL_ATTEMPTS  16384
#define UNKNOWN_REASON  99 /* of an F */
#define MODEL_TOKENS    UINT64_C(0x0A00000000000A0A)
#define MODEL_LEASE_MAX 600000 /* max_lease of the servers */

extern const char *const model_keys[MODEL_KEYS];

/* One request of the caller. The lower half is what the servers did with it, if it is an acquire. */
struct call {
    struct lq_order params;
    struct lq_operation *request; /* while it is under way */
    struct call *of;              /* release, renewal: of this grant */
    struct lq_lease lease;
    struct lq_holder holder; /* what it was told */
    uint64_t submitted_ms, deadline_ms;
    uint64_t by_ms;   /* its outcome must be there */
    uint64_t next_ms; /* ACQUIRED: when something is done with it */
    bool given_up, done, told;
    enum loquet_result result; /* done */
    bool begun;                /* a byte of it was written, and no F came for it */
    bool may_resend;           /* F came, or E that means the same */
    bool answered;             /* its last frame was */
    bool is_checked;           /* servers were asked whether its lease may be so long */
    uint64_t owner;            /* of its last frame, or the one that it was given */
    bool cancel;               /* a byte of a C for it was */
    int wire_conn;             /* where */
    uint64_t wire_number;
    bool is_renewing;    /* a renewal of this grant is under way */
    bool has_stray;      /* a K or L of this grant was held up */
    bool met_old;        /* a renewal of it went to a server from which no I had come */
    uint32_t stray_ms;   /* the shortest renewal of this grant that its caller has to allow for */
    uint64_t claimed_ms; /* until when its caller may rely on it */

    size_t key;
    uint8_t op; /* A or S */
    uint16_t limit;
    uint32_t length_ms; /* of its lease */
    bool waiting;
    uint64_t wait_until_ms, turn;
    int conn;
    uint64_t token, granted_ms, ends_ms;
    bool released, release_seen;
    uint64_t delivered_ms; /* the client has its A; 0: not */
    size_t delivered_faults;
    uint64_t delivered_end; /* the end of A or F, in all that arrived on its connection */
};

/* A renewal that is held up in the network after its connection has ended. */
struct delayed {
    struct lq_frame frame;
    uint64_t due_ms;
};

struct model_answer {
    struct lq_frame frame;
    uint64_t due_ms;
};

struct conn {
    uint64_t number;            /* places are used again */
    struct lq_channel *channel; /* NULL: closed by the client, or never used */
    size_t address;
    bool open;           /* not merely being dialled */
    bool broken;         /* by its server; the client notices at its next turn */
    bool probed;         /* the server says I and F on it */
    bool probed_3;       /* and D, and levels above 2 */
    bool unready;        /* the client was told so last */
    bool probe_answered; /* the first P was answered */
    bool informed;       /* the client was told I ahead of the first P */
    bool named;          /* the client said who it is */
    uint64_t ready_ms;   /* dialling ends, with success or not */
    uint64_t full_until_ms;
    size_t rest;         /* unwritten bytes of a frame that was begun */
    size_t open_waits;   /* waiting acquires that were begun and are unanswered */
    uint8_t pipe[16384]; /* on the way to the server */
    size_t pipe_len;
    uint64_t read_ms;
    struct model_answer answers[MODEL_ANSWERS];
    size_t n_answers;
    uint64_t ordered_ms; /* answers to R and K keep their order */
    uint64_t info_ms;    /* so do I and the first P */
    bool stopped;        /* the server reads no more; E follows its answers */
    uint8_t in[8192];    /* arrived at the client */
    size_t in_len;
    uint64_t in_total; /* so many bytes arrived in all */
};

struct model {
    struct lq_rand rand;
    uint64_t now_ms;
    bool fault_free;       /* no faults in this round */
    bool is_secure;        /* connections are dialled as over TLS */
    bool steady;           /* no server loses its leader, either */
    bool is_renewing;      /* holders renew often before they release */
    bool is_named;         /* the client has a name */
    uint8_t level;         /* of the cluster */
    size_t n_outages;      /* of a server that loses its leader */
    uint64_t outage_ms;    /* the last one ends */
    uint64_t fault_rarity; /* turns between two faults */
    size_t n_faults;
    uint64_t faulty_ms; /* until then the last fault has consequences */
    size_t n_addresses;
    uint64_t frozen_ms[MODEL_ADDRESSES], down_ms[MODEL_ADDRESSES];
    bool is_old[MODEL_ADDRESSES];            /* knows only what 0.1.0 does */
    uint64_t unready_ms[MODEL_ADDRESSES];    /* can't decide until then */
    uint64_t ready_from_ms[MODEL_ADDRESSES]; /* could decide since then */
    struct call calls[MODEL_CALLS];
    size_t n_calls;
    struct conn conns[MODEL_CONNS];
    int n_conns;
    struct delayed delayed[MODEL_DELAYED];
    size_t n_delayed;
    uint64_t turns, numbers;
    uint64_t tokens;
    struct call *by_token[MODEL_CALLS + 1];
    struct call *by_owner[MODEL_ATTEMPTS];
};

extern struct model model;

uint64_t below(uint64_t n);

bool chance(uint64_t in);

/* Notes a fault whose consequences last for `ms`. */
void fault(uint64_t ms);

/* The acquire that was sent with this owner. */
struct call *call_of_owner(uint64_t owner);

/* The acquire that was granted this token; NULL: none. */
struct call *call_of_token(uint64_t token);

bool is_held(const struct call *call);

/* ---- Answers. */

void respond(struct conn *conn, uint8_t op, const struct lq_frame *request, uint64_t token);

struct lq_frame about(const struct call *call);

/* ---- The table. */

void grant(struct call *call);

void serve(int index, const struct lq_frame *frame);

/* Executes what has arrived. Keys are told by their place in `model_keys`, which lives on. */
void serve_pipe(int index);

/* The server sees the end of a connection. */
void end_conn(int index);

/* ---- Renewals (client_renewals.c). */

/* Executes a K, L or X, and returns the op of its answer. */
uint8_t execute_renewal(const struct lq_frame *frame);

/* Now and then holds a renewal up, to be executed seconds later. Returns whether it did. */
bool delay_renewal(const struct lq_frame *frame);

void execute_delayed(void);

/* The caller begins a renewal of a grant, and gets its outcome. */
void begin_renewal(struct call *grant, uint32_t lease_ms);
void check_renewal(const struct call *call, const struct lq_operation_outcome *outcome);

/* ---- Leaders that are lost and found. */

/* A server is being stopped: some of what waits there gets F, the rest nothing but E. */
void stop_server(size_t address);

void serve_all(void);

/* ---- Faults. */

void break_something(void);

#endif
