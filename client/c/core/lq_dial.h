/* Which address to connect to, and when. Pure.
 *
 * All channels go to one address, `at`: the one that last worked. When a connection to it can't be
 * made, ends without a single answer, or leads to a server that can't decide, that counts as a
 * failure, and the next address is tried. A round tries all addresses, and the first round begins
 * at a random one. After a round in which all failed there is a pause, which grows each time. If an
 * address has answered, and then its connection breaks, it falls silent or it can't decide, that is
 * no failure: the other addresses are tried first, without a pause.
 *
 * Many channels may fail at once because of one dead server. `attempt` tells them apart: only the
 * first failure of an attempt counts. */
#ifndef LQ_DIAL_H
#define LQ_DIAL_H

#include "lq_client_limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct lq_dial {
    size_t n;                             /* addresses; they are numbered from 0 */
    size_t at;                            /* the address in use, or to try next */
    size_t failed;                        /* number of addresses that failed in this round */
    uint64_t failures;                    /* ever */
    uint64_t failed_in[LQ_ADDRESSES_MAX]; /* the number of each address's last failure */
    uint64_t attempt;                     /* number of this attempt at `at` */
    bool is_proven;                       /* a connection to `at` took requests in this attempt */
    int direction;                        /* of rounds: below 0 backwards; 0: not drawn yet */
    uint64_t not_before_ms;               /* when the pause ends */
    uint64_t backoff_ms;                  /* length of the next pause */
    uint64_t random;                      /* state of the jitter; never 0 */
};

/* `random`, from the caller, chooses the first address and the jitter. */
void lq_dial_init(struct lq_dial *dial, size_t n_addresses, uint64_t random);

/* Replaces the addresses. A pause under way goes on. */
void lq_dial_set(struct lq_dial *dial, size_t n_addresses);

/* Draws, once, in which direction rounds go: so the clients of a dead server go to two others. */
void lq_dial_choose_direction(struct lq_dial *dial);

/* The address that follows the one in use. */
size_t lq_dial_next(const struct lq_dial *dial);

/* Ends an earlier pause, since a connection is wanted again after none was. */
void lq_dial_restart(struct lq_dial *dial);

/* A connection to the address in use takes requests. */
void lq_dial_connected(struct lq_dial *dial);

/* The address in use failed: goes on to the next one. Returns true when this was the last of a
 * round, so that a pause begins. */
bool lq_dial_failed(struct lq_dial *dial, uint64_t now_ms);

/* An address failed that was left before; the one in use stays. */
void lq_dial_failed_at(struct lq_dial *dial, size_t address);

/* Whether each address has failed since the count of failures was `failures`. */
bool lq_dial_all_failed(const struct lq_dial *dial, uint64_t failures);

/* Goes on to the next address if `address` is the one in use and there is another. Returns whether
 * it did. */
bool lq_dial_leave(struct lq_dial *dial, size_t address);

/* Goes on to `address`, of which nothing is known. */
void lq_dial_try(struct lq_dial *dial, size_t address);

/* `address` is the one in use from now on, without a pause: a connection to it can be used. */
void lq_dial_use(struct lq_dial *dial, size_t address);

/* The address in use answered. */
void lq_dial_succeeded(struct lq_dial *dial);

/* A random number: it only spreads clients, and is no secret. */
uint64_t lq_dial_random(struct lq_dial *dial);

#endif
