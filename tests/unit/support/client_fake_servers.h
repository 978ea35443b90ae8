/* A model of the servers for the randomized test of the client core, in virtual time. It has one
 * lock table behind several addresses, and connections that delay, reorder, drop, break and freeze.
 * The lock state is stored in each `struct call`, since an acquire is executed at most once, or else
 * supersedes its earlier attempts. */
#ifndef CLIENT_FAKE_SERVERS_H
#define CLIENT_FAKE_SERVERS_H

#include "fast_assert.h"
#include "lq_core_impl.h"
#include "lq_feature_level.h"
#include "lq_frame.h"
#include "lq_lease.h"
#include "lq_limits.h"
#include "lq_test.h"

#include <stdio.h>
#include <string.h>

#define MUST(condition, text) LQ_FAST_ASSERT_MSG(condition, "%s", text)

#define MODEL_KEYS      3
#define MODEL_CALLS     64
#define MODEL_CONNS     64
#define MODEL_ANSWERS   128
#define MODEL_ADDRESSES 3
#define MODEL_DELAYED   16
#define MODEL_INSTANCE  77
#define MODEL_OWNERS    UINT64_C(0x5000000000000000)
#define MODEL_ATTEMPTS  16384
#define NO_CONN         (-1) /* the connection of a request whose response nobody gets */
#define UNKNOWN_REASON  99   /* a FAILED reason that the client does not know */
#define MODEL_TOKENS    UINT64_C(0x0A00000000000A0A)
#define MODEL_LEASE_MAX 600000 /* the servers' max_lease */

#define MODEL_SERIES       4 /* campaigns and sets in one round */
#define MODEL_SERIES_CALLS 4 /* of each, beyond MODEL_CALLS */

extern const char *const model_keys[MODEL_KEYS];

/* One request that the simulated application makes to the client. For an acquire, this struct also
 * holds the server-side state, such as the grant. */
struct call {
    struct lq_request_params params;
    struct lq_pool_request pool_request;
    struct lq_operation *request; /* valid while the request is in progress */
    struct call *of;              /* for a release or renewal, the acquire that it refers to */
    struct series *series;        /* the campaign or set that the acquire is part of, or NULL */
    struct lq_lease lease;
    struct lq_holder holder; /* the holder that was reported to the caller */
    uint64_t submitted_ms, deadline_ms;
    uint64_t by_ms;   /* deadline for the outcome */
    uint64_t next_ms; /* after ACQUIRED, when the caller next acts on the lock */
    bool given_up, done, told;
    enum loquet_result result; /* valid once `done` is set */
    bool begun;      /* the client has begun writing the request, and no FAILED has arrived since */
    bool may_resend; /* a FAILED or ERROR frame showed that the request was not executed */
    bool answered;   /* the last frame sent for this request was answered */
    bool is_checked; /* the client asked a server whether this lease length is allowed */
    /* owner ID in the last frame sent; until then, the ID that the client assigned */
    uint64_t owner;
    bool cancel;   /* the client began to write a CANCEL for this request */
    int wire_conn; /* index of the connection that the request was written to */
    uint64_t wire_number;
    bool is_renewing;    /* a renewal of this grant is in progress */
    bool has_stray;      /* the network delayed an EXTEND of this grant */
    uint32_t stray_ms;   /* shortest lease of any unanswered renewal of this grant */
    uint64_t claimed_ms; /* the lease expiry time that the client has promised to its caller */

    struct lq_claim claim; /* of the last attempt that the client began to write */
    bool was_unknown;      /* an earlier attempt is unknown, or one was answered as superseded */
    bool was_copied;       /* the network duplicated an attempt */
    bool is_postponed; /* the next attempt of an unlimited wait was due while none could be sent */
    bool owes_abandon; /* the outcome promised an abandon */
    bool was_asked, has_sent_list; /* the client received F 17, and began to write its list */
    uint64_t attempted_ms, done_ms;

    uint64_t kept_ms, forced_ms; /* when automatic renewal began, and a forced release; or 0 */
    uint8_t value;

    size_t key;
    uint8_t op;            /* of the acquire */
    uint64_t served_owner; /* of the attempt that was executed last */
    uint32_t recorded;     /* the latest attempt that was executed or abandoned */
    bool abandon_seen;
    bool was_mismatched;      /* an attempt was refused because of its pool */
    uint64_t checked_ends_ms; /* of a check: the lease's latest end that a server has reported */
    uint16_t limit;
    uint64_t pool;
    uint8_t count;      /* how many holders it counts as */
    uint8_t slots;      /* of the grant, as bits */
    uint32_t length_ms; /* length of the current lease */
    bool waiting;
    uint64_t wait_until_ms, turn;
    int conn;
    uint64_t token, granted_ms, ends_ms;
    bool released, release_seen;
    uint64_t delivered_ms; /* when the grant reached the client; 0 if it has not */
    size_t delivered_faults;
    /* The position in the connection's received byte stream (see `in_total`) at which this call's
     * response ends. */
    uint64_t delivered_end;
};

/* A renewal or an attempt that is still in the network after its connection has closed. */
struct delayed {
    struct lq_frame frame;
    uint64_t due_ms;
};

struct model_answer {
    struct lq_frame frame;
    uint64_t due_ms;
};

struct model_watch {
    uint64_t id;
    size_t key;
    uint8_t mode;
    bool is_due; /* an event is to be sent */
};

/* The changes of one key, and what its observer has reported. */
struct observed {
    uint64_t tokens; /* a digest of the holders' tokens */
    uint64_t changed_ms;
    uint64_t refused_ms; /* when a server last refused a watch with UNKNOWN_REASON; or 0 */
    struct lq_client_watch *watch; /* NULL if the key is not observed */
    struct lq_key_state state;
};

struct conn {
    uint64_t number;                  /* unique ID, since slots are reused */
    struct lq_connection *connection; /* NULL if closed by the client or never used */
    size_t address;
    bool open;              /* the connection is established */
    bool broken;            /* closed by the server; the client notices in its next iteration */
    bool probed;            /* the client's handshake enabled INFO and FAILED frames */
    bool unready;           /* the last INFO that the client received said "not ready" */
    bool probe_answered;    /* the handshake PING was answered */
    bool is_handshake_lost; /* a frame of the handshake was dropped, and so are its pongs */
    bool informed;          /* INFO arrived before the response to the handshake PING */
    bool named;             /* the client has sent its name */
    uint64_t ready_ms;      /* when the dial succeeds or fails */
    uint64_t full_until_ms;
    uint64_t wrote_ms;   /* when the client last wrote */
    uint64_t unready_ms; /* since when `unready` is set */
    size_t rest;         /* unwritten bytes of a partially written frame */
    size_t open_waits;   /* waiting acquires that are sent and unanswered */
    uint8_t pipe[16384]; /* bytes in transit to the server */
    size_t pipe_len;
    uint64_t read_ms;
    struct model_answer answers[MODEL_ANSWERS];
    size_t n_answers;
    /* Arrival time of the last scheduled response to a release or renewal. The next such response
     * must not arrive earlier. */
    uint64_t ordered_ms;
    uint64_t info_ms; /* like `ordered_ms`, for INFO frames and handshake responses */
    bool stopped;     /* the server has stopped reading, and ERROR follows its responses */
    uint8_t in[8192]; /* bytes that have arrived at the client */
    size_t in_len;
    uint64_t in_total; /* total number of bytes that have arrived */
    struct model_watch watches[MODEL_CALLS];
    size_t n_watches;
};

struct model {
    struct lq_rand rand;
    uint64_t now_ms;
    bool fault_free;       /* no faults are injected in this simulation run */
    bool is_secure;        /* connections simulate a TLS handshake */
    bool steady;           /* no server loses its leader in this simulation run */
    bool is_renewing;      /* in this simulation run, holders renew often before they release */
    bool has_series;       /* the application also has campaigns, sets, and releases that pause */
    bool is_named;         /* the client has a name */
    uint8_t level;         /* the cluster's feature level */
    uint64_t raise_ms;     /* until this time, `level` is below LQ_LEVEL_MIN; or 0 */
    size_t n_outages;      /* number of times that a server lost its leader */
    uint64_t outage_ms;    /* when the last outage ends */
    uint64_t fault_rarity; /* average number of simulation loop iterations between faults */
    size_t n_faults;
    uint64_t faulty_ms;     /* when the effects of the last fault end */
    uint64_t round_trip_ms; /* delays every response and dial */
    uint64_t commit_ms;     /* also delays the responses that need the log */
    uint64_t n_renewals;    /* number of renewals that were executed */
    size_t n_addresses;
    bool is_hung[MODEL_ADDRESSES]; /* the server is ready, but responds only to pings */
    uint64_t frozen_ms[MODEL_ADDRESSES], down_ms[MODEL_ADDRESSES];
    uint64_t unready_ms[MODEL_ADDRESSES];    /* the server is not ready until this time */
    uint64_t ready_from_ms[MODEL_ADDRESSES]; /* the server has been ready since this time */
    struct call calls[MODEL_CALLS + MODEL_SERIES * MODEL_SERIES_CALLS];
    size_t n_calls;
    struct conn conns[MODEL_CONNS];
    int n_conns;
    struct delayed delayed[MODEL_DELAYED];
    size_t n_delayed;
    uint64_t turns, numbers;
    uint64_t tokens, revision;
    uint64_t n_states;                  /* reported by observers */
    uint64_t n_superseded, n_abandoned; /* calls with an unknown attempt, by how they ended */
    uint64_t n_continued;               /* attempts that an unlimited wait gave up */
    uint64_t n_counts, n_lists;         /* locks with several slots, and those that sent a list */
    uint64_t n_slots, n_mismatches, n_checks[2]; /* outcomes; checks by whether the token held */
    uint64_t n_campaigns_repeated, n_sets_held;
    struct observed observed[MODEL_KEYS];
    struct call *by_token[MODEL_ATTEMPTS];
    struct call *by_owner[MODEL_ATTEMPTS];
};

extern struct model model;

uint64_t below(uint64_t n);

bool chance(uint64_t in);

/* Records a fault whose effects last for `ms`. */
void fault(uint64_t ms);

/* Returns the acquire that was sent with this owner ID. */
struct call *call_of_owner(uint64_t owner);

/* Returns the acquire that was granted this token, or NULL. */
struct call *call_of_token(uint64_t token);

bool is_held(const struct call *call);

/* Returns whether a request that began at `began_ms` may have met a level below LQ_LEVEL_MIN. */
bool precedes_raise(uint64_t began_ms);

/* ---- Responses. */

static inline bool is_acquire(uint8_t op)
{
    return op == LQ_OP_CLAIM || op == LQ_OP_POOL;
}

/* Schedules a response. Responses that share the same non-NULL `ordered_ms` arrive in the order in
 * which they were sent. */
void send_frame(struct conn *conn, struct lq_frame frame, uint64_t *ordered_ms);

void respond(struct conn *conn, uint8_t op, const struct lq_frame *request, uint64_t token);

void send_failed(struct conn *conn, uint8_t op, const struct lq_frame *request, uint8_t reason);

struct lq_frame about(const struct call *call);

/* ---- The lock table. */

void grant(struct call *call);

/* Grants, refuses or queues an acquire. With NO_CONN it is never queued. */
void execute_acquire(int index, const struct lq_frame *frame);

void serve(int index, const struct lq_frame *frame);

/* Executes the requests that have arrived at the server on connection `index`. A request's key is
 * stored as an index into `model_keys`, because the frame that holds the key is short-lived. */
void serve_pipe(int index);

/* Handles the close of a connection on the server's side. */
void end_conn(int index);

/* ---- Renewals (client_model_renewals.c). */

/* Executes an EXTEND or EXTEND_ONLY frame, and returns the opcode of the response. */
uint8_t execute_renewal(const struct lq_frame *frame);

/* Occasionally delays a renewal or CLAIM, so that it is executed seconds later. Returns whether it did. */
bool delay_request(const struct lq_frame *frame);

void execute_delayed(void);

/* begin_renewal records the start of a manual renewal. check_renewal checks its outcome. */
void begin_renewal(struct call *grant, uint32_t lease_ms);
void check_renewal(const struct call *call, const struct lq_operation_outcome *outcome);

/* ---- Claims (client_model_claims.c). */

/* Executes a CLAIM frame. serve_claim may also delay or duplicate it. */
void execute_claim(int index, const struct lq_frame *frame);
void serve_claim(int index, const struct lq_frame *frame);

void serve_abandon(struct conn *conn, const struct lq_frame *frame);

/* Occasionally removes a waiter as if its client had been silent. */
void remove_silent_waiters(void);

/* Returns whether the call has an attempt of a claim whose outcome the client does not know. */
bool is_unknown(const struct call *call);

/* These check an acquire and an abandon as they are written, and an acquire's outcome. */
void check_attempt(struct call *call, const struct lq_frame *frame);
void check_abandon(const struct lq_frame *frame);
void check_claim_outcome(struct call *call, const struct lq_operation_outcome *outcome);

/* Checks that waiting claims ping, and leave a server that is not ready. */
void check_waiting_claims(void);

/* Call it after a tick. Records and checks which unlimited waits have given up their attempts. */
void note_continued_waits(void);

/* Checks at the end of a round that the promised abandons have arrived. */
void check_abandoned(void);

/* ---- Pools and token checks (client_model_pools.c). */

/* Returns the slots for a call that is about to be granted. */
uint8_t free_slots(const struct call *call);

/* Sets the fields of a response that report these slots. */
void set_slots(struct lq_frame *frame, uint8_t slots);

/* Returns whether a holder or waiter of the call's key has another pool. */
bool has_other_pool(const struct call *call);

void serve_check(struct conn *conn, const struct lq_frame *frame);

/* Records which call writes this token check. A hedge gives the call another owner, but the response
 * to this one still counts. */
void note_token_check(const struct lq_frame *frame);

/* Checks the pool of an acquire as it is written. */
void check_pool(struct call *call, const struct lq_frame *frame);

/* These check the outcomes of an acquire and of a token check. */
void check_pool_outcome(const struct call *call, const struct lq_operation_outcome *outcome);
void check_token_outcome(const struct call *call, const struct lq_operation_outcome *outcome);

/* ---- Watches (client_model_watches.c). */

/* Executes a WATCH or UNWATCH frame. */
void serve_watch(struct conn *conn, const struct lq_frame *frame);

/* Sends the events that are due. */
void notify_watches(void);

/* Occasionally releases an auto-renewed lock by force. */
void maybe_force(struct call *call);

/* Starts or stops the observer of a key. */
void toggle_observer(struct lq_core *core, size_t key);

/* take_news checks what observers report, and check_watches that they and holders keep up. */
void take_news(struct lq_core *core);
void check_watches(void);

/* ---- Losing and regaining the leader. */

/* Shuts a server down. Some of its waiting acquires get FAILED, and the rest only see the final
 * ERROR. */
void stop_server(size_t address);

void serve_all(void);

/* ---- Faults. */

void break_something(void);

void crash_all_servers(void);

#endif
