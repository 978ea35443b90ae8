/* What the files of the core share. Nobody else includes this.
 *
 *   lq_core.c      the driver's calls
 *   lq_channel_receive.c  what servers say
 *   lq_operation.c       the life of one request
 *   lq_operation_response.c    what an answer means for it
 *   lq_retry.c    what it means that there is none
 *   lq_operation_deadline.c  what happens to it at its deadline, and when its caller gives up
 *   lq_operation_encode.c    its steps as frames
 *   lq_channel_pool.c  all connections: which request goes over which, and dialling
 *   lq_channel_failure.c      what the loss of a connection means, and who is asked instead
 *   lq_channel.c   one connection: its bytes, and what was sent on it
 *   lq_instance_guard.c connections that lead to different cluster instances
 *   lq_dial.c      addresses
 *   lq_tls_policy.c    how dialling differs over TLS
 *   lq_lease.c     leases that are renewed
 *   lq_renewal_plan.c      when they are
 */
#ifndef LQ_CORE_IMPL_H
#define LQ_CORE_IMPL_H

#include "lq_channel.h"
#include "lq_core.h"
#include "lq_dial.h"
#include "lq_heap.h"
#include "lq_limits.h"
#include "lq_list.h"
#include "lq_operation.h"
#include "lq_tls_policy.h"

struct lq_core {
    struct lq_heap operations; /* requests, by when they need attention */
    struct lq_heap channels;   /* the same of channels */
    struct lq_heap leases;     /* and of leases */

    struct lq_list all;                        /* requests, but for ghosts */
    struct lq_list queues[LQ_CHANNEL_N_KINDS]; /* requests without a channel */
    struct lq_list done;                       /* over, not taken yet */
    struct lq_list lost;                       /* leases, not taken yet */
    size_t n_requests;                         /* in `all` */
    size_t n_done;                             /* in `done` */
    size_t n_queued_waits;                     /* in the queue of LQ_CHANNEL_WAITING */

    struct lq_list open;          /* channels, open or being dialled */
    struct lq_list ready;         /* of these: with bytes to write */
    struct lq_list with_room;     /* of these: with room for an acquire that waits */
    struct lq_list closed;        /* channels that wait for lq_core_next_closed */
    struct lq_channel *common;    /* takes R, K, P and wait 0; NULL: none */
    struct lq_channel *forgotten; /* the last one that lq_core_next_closed returned */
    size_t n_dialing[LQ_CHANNEL_N_KINDS];
    size_t n_idle; /* channels of LQ_CHANNEL_WAITING without a request that do not rest */

    struct lq_dial dial;
    struct lq_tls_policy_address addresses[LQ_ADDRESSES_MAX];
    uint64_t waits_from_ms; /* nothing is dialled before for acquires that wait */
    uint64_t nonce;         /* of the last ping */
    uint64_t owner;         /* of the acquire that last began, or began anew */
    uint64_t n_begun;       /* number of all requests so far */
    bool wants_lookup;
    uint64_t
        old_ms[LQ_ADDRESSES_MAX]; /* when an address was found not to know S, L and W; 0: not */
    bool has_unsupported; /* requests are queued that the server of an open channel does not know */
    char name[LQ_NAME_MAX + 1]; /* what servers are told about us; "": nothing */
    bool has_conflict;          /* channels may lead to two instances, so acquires are held back */
    bool is_checking;           /* the channels were pinged to see which of them are live */
    bool is_shut;
};

#endif
