/* Inside of the links: what the files of this folder share. Nobody else includes this.
 *
 *   lq_links     the set: members, sending, what the node has to be told, the timer
 *   lq_conn      one connection: bytes in and out, states, how it ends
 *   lq_link_handshake     hello, refusal, which connection is kept
 *   lq_dialer   attempts to reach a peer
 *   lq_version_probe  whether a peer knows more than the first form of the hello
 *   lq_probe     who answers at an address, without making a link
 *   lq_port      the port on which peers come in
 *   lq_links_tls what TLS adds
 *
 * The user is called from the loop only. So whatever may happen inside of a call of lq_links_*
 * merely notes what is due, and has the timer tell it. And whoever calls the user goes on as if
 * anything may have happened meanwhile, since a turn of the node may run in there: connections and
 * peers that are closed stay in memory until their callback is over. */
#ifndef LQ_LINKS_IMPL_H
#define LQ_LINKS_IMPL_H

#include "lq_address.h"
#include "lq_buffer.h"
#include "lq_handshaker.h"
#include "lq_link_policy.h"
#include "lq_links.h"
#include "lq_list.h"
#include "lq_outqueue.h"
#include "lq_stream.h"

/* ---- Limits. */

/* A first SYN that was lost is sent again after 1 s. */
#define LQ_CONNECT_MS 2000

/* Until the hello of the other side is there. A frozen peer that wakes up answers at once. */
#define LQ_GREETING_MS 5000

/* Connections that are no link and were not dialled here; the oldest makes room. */
#define LQ_UNIDENTIFIED_MAX 64

/* A peer whose release can't read the log is not dialled sooner, since it logs each attempt. Nor much
 * later: a better one in its place waits for this if its disk is empty, as it does not know whom to
 * dial itself. */
#define LQ_OLD_RETRY_MS 5000

/* How often newcomers that wait are judged again, when nothing else happens. */
#define LQ_RECHECK_MS 20

/* Read from one peer in one round of the loop, and in one call. */
#define LQ_ITERATION_BYTES ((size_t)256 << 10)
#define LQ_PIECE_BYTES     ((size_t)64 << 10)

/* The same fault is logged again after this time. */
#define LQ_BAD_FRAME_LOG_MS 1000
#define LQ_REFUSED_LOG_MS   10000

struct lq_links_peer;

/* ---- One connection. */

enum lq_conn_state {
    LQ_CONN_CONNECTING, /* dialled; not connected yet, or in its handshake */
    LQ_CONN_HELLO_SENT, /* dialled; hello said, the answer is awaited */
    LQ_CONN_WAITING,    /* came in; its hello is awaited */
    LQ_CONN_HELD,       /* came in; its hello is there, the answer not decided yet */
    LQ_CONN_UP,         /* the link */
    LQ_CONN_LINGERING,  /* shut down; what still comes is dropped until the other side closes too */
    LQ_CONN_CLOSED,
};

/* How a connection ends. */
enum lq_end {
    LQ_END_CLOSED,  /* by the other side */
    LQ_END_RESET,   /* by the kernel of the other side: nobody is there */
    LQ_END_BROKEN,  /* in any other way */
    LQ_END_TIMEOUT, /* its time is over */
    LQ_END_BAD,     /* it sent what it may not */
};

struct lq_conn {
    struct lq_links *links;
    struct lq_list in_conns;
    struct lq_links_peer *peer; /* GREETING, CONNECTING, UP; else NULL */
    struct lq_stream stream;
    uv_poll_t poll;
    enum lq_conn_state state;
    bool is_dialled;
    bool is_broken;    /* writing failed: what still can be read is, then it ends */
    bool has_messages; /* UP: a message has come */
    bool is_unlogged;  /* UP: the peer has just refused this node, and may do so again: nothing is
                          logged of the link before the first message */
    bool is_full;
    bool handshake_wants_read; /* CONNECTING: the handshake waits for the other side */
    bool sent_second_form;     /* this node said its hello in the second form */
    bool fell_back;            /* or knows that, but the other side seems not to */
    uint32_t probed_node;      /* not 0: this connection only asks that node, and becomes no link */
    int interest;              /* what `poll` asks for */
    uint64_t deadline_ms;      /* of its state, or LQ_NEVER */
    uint64_t hello_ms;         /* when the hello of the other side came */
    uint64_t heard_ms;         /* UP: when something last came */
    uint64_t suspected_ms;     /* UP: heard_ms when the link was first found silent */
    struct lq_hello hello;     /* HELD, UP: of the other side */
    struct lq_buffer in;       /* read, not taken yet: less than one frame between reads */
    struct lq_outqueue out;    /* to be written */
    uint64_t sent_bytes, received_bytes;
    char address[LQ_ADDRESS_TEXT];
};

/* Takes over a stream in the state CONNECTING or WAITING. NULL when the loop can't watch it: it
 * was closed. */
struct lq_conn *lq_conn_new(struct lq_links *links, struct lq_stream stream,
                            enum lq_conn_state state, const struct sockaddr *address,
                            socklen_t len);

/* Moves to a state that has until `deadline_ms`, and asks the kernel for what it needs. */
void lq_conn_move(struct lq_conn *conn, enum lq_conn_state state, uint64_t deadline_ms);

/* Writes what is queued, once; what the kernel does not take follows when it does. When that fails,
 * the end of the connection comes from the loop, after what can still be read. */
void lq_conn_write(struct lq_conn *conn);

/* The same unless it waits for the kernel already. For the end of a turn. */
void lq_conn_flush(struct lq_conn *conn);

/* Writes what is queued as far as the kernel takes it at once, says that no more comes, and reads
 * until the other side closes. It belongs to no peer from here on. */
void lq_conn_linger(struct lq_conn *conn);

/* Ends a connection: tells those whom it concerns in its state, logs `why` if that is of use, and
 * closes it. */
void lq_conn_end(struct lq_conn *conn, enum lq_end end, const char *why);

/* Its address without the port, which is another one for each connection. */
void lq_conn_host(const struct lq_conn *conn, char ret_host[LQ_ADDRESS_TEXT]);

/* Its deadline has passed. From the loop. */
void lq_conn_expire(struct lq_conn *conn);

/* Closes at once, without a word to anybody. */
void lq_conn_close(struct lq_conn *conn);

/* ---- lq_conn_read.c */

/* Reads what is there, up to LQ_ROUND_BYTES, and takes the frames. May call the user. */
void lq_conn_read(struct lq_conn *conn);

/* It is over, whatever the reason: takes what was sent before, and ends it. May call the user. */
void lq_conn_read_rest(struct lq_conn *conn);

/* ---- One peer: a member, or a stranger as long as it is linked. */

struct lq_resolver;

/* Attempts to reach it. */
struct lq_dialer {
    struct lq_resolver *resolving; /* its name is being resolved */
    struct addrinfo *infos, *next; /* its addresses; the next one to be tried */
    struct addrinfo *tried;        /* the one being tried */
    bool falls_back;               /* it is tried with the first form of the hello */
    struct lq_conn *conn;          /* the one being tried */
    uint64_t at_ms;                /* the next attempt; LQ_NEVER: one runs, or none is wanted */
    uint64_t delay_ms;             /* the last wait before one */
    uint64_t quick_ms;             /* the last one without a wait, 0: never */
    bool saw_refused, saw_other;   /* what came of the addresses tried so far */
    uint64_t probe_ms;             /* until then the peer is taken to know only the first form */
    uint64_t probe_delay_ms;       /* how long that was, 0: it has not been */
};

struct lq_links_peer {
    struct lq_links *links;
    struct lq_list in_peers;
    uint32_t node;
    bool is_member;
    char address[LQ_ADDRESS_MAX + 1]; /* "": unknown */
    struct lq_conn *link;             /* NULL: none stands */
    struct lq_dialer dial;
    /* What the user has to be told. */
    bool is_down_due, is_refused_due;
    enum lq_link_verdict verdict_due; /* OK: none */
    bool is_reported_full;
    uint64_t since_ms;
    char text[128];   /* why no link stands */
    char logged[128]; /* what was logged last of attempts that failed; "" since a link stood */
};

/* A failure of the link or of an attempt, for status. */
void lq_links_set_reason(struct lq_links_peer *peer, const char *why);

/* ---- The set. */

struct lq_links {
    uv_loop_t *loop;
    struct lq_links_options options;
    struct lq_links_user user;
    struct lq_list peers;
    struct lq_list conns; /* all that are not closed, the oldest first */
    uv_timer_t timer;
    uint64_t timer_ms;                /* when it goes off, or LQ_NEVER */
    struct lq_handshaker *handshaker; /* NULL: without TLS */
    uv_poll_t port;
    int port_fd;         /* -1: not listening */
    uint64_t port_at_ms; /* accepting goes on, LQ_NEVER: it does */
    uint64_t random;
    bool is_closing;
    bool has_due;    /* something is to be told, or an attempt to be begun */
    unsigned n_held; /* connections that are HELD */
    unsigned n_open; /* handles and requests whose callback is still to come */
    struct lq_limiter bad_frames, refusals, failures;
};

struct lq_links_peer *lq_links_find(const struct lq_links *links, uint32_t node);

/* The peer, made as a stranger unless it is there. */
struct lq_links_peer *lq_links_get(struct lq_links *links, uint32_t node);

/* Something is due: lq_links_settle follows, at the latest from the timer. */
void lq_links_schedule(struct lq_links *links);

/* Tells the user all that is due, judges newcomers, begins attempts. From the loop. */
void lq_links_run_pending(struct lq_links *links);

/* The timer goes off at `at_ms` at the latest. */
void lq_links_wake_at(struct lq_links *links, uint64_t at_ms);

/* A handle or request is done; the last one frees the links that are closing. */
void lq_links_release(struct lq_links *links);

uint64_t lq_links_random(struct lq_links *links);

/* ---- lq_link_handshake.c */

/* Queues and writes the own hello, in the form that the other side knows. */
void lq_link_handshake_send_hello(struct lq_conn *conn, uint32_t to);

/* Logs that the link stands. */
void lq_link_handshake_log_up(struct lq_conn *conn, const char *replaces);

/* The body that a connection WAITING or GREETING began with. May call the user. */
void lq_link_handshake_first_message(struct lq_conn *conn, const uint8_t *body, size_t len);

/* Judges all connections that are HELD. May call the user. */
void lq_link_handshake_decide_held(struct lq_links *links);

/* Whether this first message over a link that came in is the refusal of a dialler; if so, the link
 * has ended. */
bool lq_link_handshake_is_refused(struct lq_conn *conn, const uint8_t *body, size_t len);

/* Closes a connection that is no link, and was not judged. Who said more than the first form gets an
 * answer: silence would tell that node that this one does not know it. */
void lq_link_handshake_dismiss(struct lq_conn *conn);

/* The peer closed the connection of an attempt on this node's hello, and the log is beyond what it
 * can read. Returns why it is not reached. */
const char *lq_link_handshake_log_too_old(struct lq_links_peer *peer, const char *address);

/* ---- lq_version_probe.c */

/* The peer knows only the first form, as far as one can tell: it is asked again later. */
void lq_version_probe_schedule(struct lq_links_peer *peer);

/* Its process is another one, or it has answered: nothing is known of it. */
void lq_version_probe_reset(struct lq_links_peer *peer);

/* When a question is due, and asking it. */
uint64_t lq_version_probe_due(const struct lq_links_peer *peer);
void lq_version_probe_start(struct lq_links_peer *peer);

/* The connection of a question is connected; and it is over, with the answer if there was one. */
void lq_version_probe_connected(struct lq_conn *conn);
void lq_version_probe_finish(struct lq_conn *conn, const struct lq_hello *hello);

/* Answers the question of another node. */
void lq_version_probe_respond(struct lq_conn *conn, const struct lq_hello *hello);

/* ---- lq_instance_probe.c */

static inline bool lq_links_are_probes(const struct lq_links *links)
{
    return links->user.probed != NULL;
}

/* The answer to a probe. May call the user. */
void lq_instance_probe_finish(struct lq_conn *conn, const uint8_t *body, size_t len);

/* ---- lq_dialer.c */

/* Begins to connect; the descriptor, or -1 with errno when that fails at once. */
int lq_dialer_connect(const struct sockaddr *address, socklen_t len);

/* The connection of an attempt ended before the answer came. */
void lq_dialer_unanswered(struct lq_conn *conn, enum lq_end end, const char *why);

/* Begins an attempt, unless one runs or a link stands. From the loop. */
void lq_dialer_start(struct lq_links_peer *peer);

/* The connection of an attempt is connected, or not. */
void lq_dialer_connected(struct lq_conn *conn);

/* It is ready for the hello. */
void lq_dialer_send_hello(struct lq_conn *conn);

/* It ended before it became a link, and is closed already: the next address is tried. */
void lq_dialer_failed(struct lq_links_peer *peer, enum lq_end end, const char *why);

/* Ends an attempt, if one runs, without an outcome, and plans no other. */
void lq_dialer_stop(struct lq_links_peer *peer);

/* Plans the next attempt after `delay_ms`, less a part drawn at random. */
void lq_dialer_schedule(struct lq_links_peer *peer, uint64_t delay_ms);

/* Plans the first attempt after a link ended that had stood since peer->since_ms. */
void lq_dialer_reconnect(struct lq_links_peer *peer);

/* ---- lq_links_tls.c */

/* The connection of an attempt is connected: whether a handshake comes first. */
bool lq_links_tls_dial(struct lq_conn *conn);

/* Goes on with that. May call the user. */
void lq_links_tls_handshake(struct lq_conn *conn);

/* Ends a connection if TLS has failed on it. */
bool lq_links_tls_end(struct lq_conn *conn);

/* The words for a refusal that is about TLS; else NULL. */
const char *lq_links_tls_refusal(uint8_t reason);

/* False if it has a certificate, the peer (or NULL) an address, and the two do not match. */
bool lq_links_tls_matches_peer(const struct lq_conn *conn, const struct lq_links_peer *peer);

/* 0 if who came in may speak as that node; else the reason of its refusal, which was logged. */
uint8_t lq_links_tls_authorize(const struct lq_conn *conn, uint32_t node);

/* ---- lq_peer_listener.c */

/* Goes on accepting after a pause whose end has come. */
void lq_peer_listener_resume(struct lq_links *links);

void lq_peer_listener_close(struct lq_links *links);

#endif
