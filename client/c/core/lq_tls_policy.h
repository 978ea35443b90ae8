/* How dialling differs over TLS, where a connection costs its server a millisecond, and may be
 * refused for a reason that lasts. Pure.
 *
 * Slow handshakes. A server that is frozen and one at which thousands queue look the same. The first
 * must be left soon, and at the second a new handshake would go to the end of the queue. So after
 * LQ_GREETING_MS the channel is set aside: it goes on until LQ_HANDSHAKE_MS, but does not count as
 * being dialled, and the next address is tried. It is taken up again when its server answers first,
 * or when its address has its next turn, and closed when another server can be used.
 *
 * Refusals. An address at which one side did not accept the other is shunned for about a second: when
 * its turn comes, it fails for the same reason without a connection.
 *
 * Jitter. After a connection was lost, acquires that wait let the renewals of all clients go first. */
#ifndef LQ_TLS_POLICY_H
#define LQ_TLS_POLICY_H

#include "lq_channel.h"
#include "lq_operation.h"

struct lq_tls_policy_address {
    size_t endpoint;         /* the one that it belongs to */
    struct lq_fault refusal; /* how its last connection was refused; LQ_WHY_NOTHING: it was not */
    uint64_t backoff_until_ms;
};

/* Forgets all about the addresses: each is an endpoint of its own. */
void lq_tls_policy_reset(struct lq_core *core);

/* ---- Slow handshakes. */

/* The time of a channel that is being dialled is over: sets it aside. False: it is to be given up. */
bool lq_tls_handshake_park(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* The server of a channel that is being dialled has answered, and gets more time. If the channel was
 * set aside, it is taken up, or closed. */
void lq_tls_handshake_progress(struct lq_core *core, struct lq_channel *channel, uint64_t now_ms);

/* The address in use works: closes what was set aside at others. */
void lq_tls_handshake_close_parked(struct lq_core *core, uint64_t now_ms);

/* ---- Refusals. */

/* Whether one side does not accept the other, which lasts until somebody changes something. */
bool lq_tls_policy_is_refusal(enum lq_why why);

/* Notes how dialling `fault->address` ended; LQ_WHY_NOTHING: well. */
void lq_tls_policy_record(struct lq_core *core, const struct lq_fault *fault, uint64_t now_ms);

/* Whether each endpoint has an address whose last connection was refused. */
bool lq_tls_policy_all_refuse(const struct lq_core *core);

/* A connection to the address in use is due. Returns true when none is to be made: one that was set
 * aside was taken up, or the address is shunned and has failed again. */
bool lq_tls_handshake_skip_dial(struct lq_core *core, uint64_t now_ms);

/* ---- Jitter. */

/* A channel is lost, or begins to rest: so do those of many other clients. */
void lq_tls_policy_add_jitter(struct lq_core *core, const struct lq_channel *channel,
                              uint64_t now_ms);

/* A round has failed. If a channel rests, the pause is long from the start: its server will tell us
 * when the election is over, and more handshakes only delay that. */
void lq_tls_policy_await_leader(struct lq_core *core, uint64_t now_ms);

/* An acquire that waits is queued: the jitter must not take time that it needs. */
void lq_tls_policy_limit_jitter(struct lq_core *core, const struct lq_operation *request);

#endif
