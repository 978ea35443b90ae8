/* Selects which address to connect to, and when. It does no I/O.
 *
 * New connections go to the current address, `selection->at`, which is the one that last worked. An
 * address fails if a connection to it cannot be established, closes without a single response, or
 * reaches a server that is not ready. The next address is then tried. The first address tried is a
 * random one. Once all addresses have failed in turn, dialing backs off exponentially.
 *
 * A server that has already responded may later disconnect, fall silent or stop being ready. This
 * does not count as a failure. The other addresses are then tried first, without backoff.
 *
 * One dead server can make many connections fail at once, and this must count as one failure. Each
 * connection therefore records the value of `selection->attempt`, and only the first failure with
 * that value counts. */
#ifndef LQ_SERVER_SELECTION_H
#define LQ_SERVER_SELECTION_H

#include "lq_client_limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_server_selection {
    size_t n;                             /* number of addresses, indexed from 0 */
    size_t at;                            /* the current address, in use or next to be tried */
    size_t failed;                        /* failures in the current pass over the addresses */
    uint64_t failures;                    /* total number of failures */
    uint64_t failed_in[LQ_ADDRESSES_MAX]; /* value of `failures` at each address's last failure */
    uint64_t ready_in;                    /* value of `failures` when a server was last ready */
    uint64_t failed_dials;                /* since then, except extra ones (lq_redial.h) */
    bool is_dial_failure; /* the latest failure was not that of an open connection */
    uint64_t response_ms[LQ_ADDRESSES_MAX]; /* how long each address took for its last response */
    uint64_t attempt;                       /* increases with each new attempt to connect */
    bool is_proven;         /* a connection to the current address has become usable */
    int direction;          /* order of trying addresses: negative is backwards, 0 is undecided */
    uint64_t not_before_ms; /* when the current backoff ends */
    uint64_t backoff_ms;    /* length of the next backoff */
    uint64_t random;        /* PRNG state for jitter; never 0 */
};

/* Initializes the state. `random` seeds the choice of the first address and the jitter. */
void lq_server_selection_init(struct lq_server_selection *selection, size_t n_addresses,
                              uint64_t random);

/* Replaces the addresses. `at` is the new index of the current address, or SIZE_MAX if it is gone.
 * A backoff in progress continues. */
void lq_server_selection_set(struct lq_server_selection *selection, size_t n_addresses, size_t at);

/* Decides at random, once, whether the address list is traversed forwards or backwards. When a
 * server dies, its clients then move to both of its neighbors in the list instead of all to the
 * same one. */
void lq_server_selection_choose_direction(struct lq_server_selection *selection);

/* Returns the address after the current one. */
size_t lq_server_selection_next(const struct lq_server_selection *selection);

/* Resets the backoff, because a connection is needed again after an idle period. */
void lq_server_selection_restart(struct lq_server_selection *selection);

/* Records that a connection to the current address is ready for requests. */
void lq_server_selection_connected(struct lq_server_selection *selection);

/* Records a failure of the current address and advances to the next. Returns true if all addresses
 * have now failed in turn, which starts a backoff. */
bool lq_server_selection_failed(struct lq_server_selection *selection, uint64_t now_ms);

/* Records a failure of `address`, an address that was the current one earlier. Does not advance to
 * another address. */
void lq_server_selection_failed_at(struct lq_server_selection *selection, size_t address);

/* Returns whether every address has failed since an earlier moment. `failures` is the value that
 * `selection->failures` had at that moment. */
bool lq_server_selection_all_failed(const struct lq_server_selection *selection, uint64_t failures);

/* Called before a request fails because every address has failed. An address may stand for several
 * nodes, so this returns true, and shortens the backoff, if a dial has just failed, and at most
 * LQ_REDIALS_MAX have since a server was last ready. */
bool lq_server_selection_extend_round(struct lq_server_selection *selection, uint64_t now_ms);

/* Stops using `address` and advances to the next address. Does nothing if `address` is not the
 * current address, or is the only one. Returns whether it advanced. */
bool lq_server_selection_leave(struct lq_server_selection *selection, size_t address);

/* Makes `address` the current address, without assuming that it works. */
void lq_server_selection_try(struct lq_server_selection *selection, size_t address);

/* Makes `address` the current address and ends any backoff, because a connection to it
 * is usable. */
void lq_server_selection_use(struct lq_server_selection *selection, size_t address);

/* Records that the current address responded, which resets the backoff. */
void lq_server_selection_succeeded(struct lq_server_selection *selection);

/* Returns the next pause of an exponential backoff with jitter. `*backoff_ms` is its state, and
 * starts at 0. */
uint64_t lq_server_selection_backoff(struct lq_server_selection *selection, uint64_t *backoff_ms);

/* Returns a pseudorandom number for jitter. It is not cryptographically secure. */
uint64_t lq_server_selection_random(struct lq_server_selection *selection);

#endif
