/* Mutants of the client core: deliberate bugs that the randomized test must detect
 * (tests/unit/client/test_client_random.c). lq_planted_faults.h provides the mechanism. Most of
 * them break one of the client rules in docs/protocol.md. */
#ifndef LQ_CLIENT_PLANTED_FAULTS_H
#define LQ_CLIENT_PLANTED_FAULTS_H

#include "lq_planted_faults.h"

enum lq_client_planted_fault {
    LQ_PLANT_CLIENT_FRESH_DEADLINE = 101, /* a retry gets a new deadline */
    LQ_PLANT_CLIENT_FRESH_OWNER = 102,  /* an acquire's owner ID changes each time it is encoded */
    LQ_PLANT_CLIENT_FRESH_WAIT = 103,   /* the remaining wait time is not recomputed when sending */
    LQ_PLANT_CLIENT_ROUND_DOWN = 104,   /* an acquire's wait is rounded down to whole seconds */
    LQ_PLANT_CLIENT_SEND_LATE = 105,    /* a request is sent after its deadline */
    LQ_PLANT_CLIENT_WHOLE_FRAMES = 106, /* a partially written frame counts as unsent */
    LQ_PLANT_CLIENT_NO_CANCEL = 107,    /* no CANCEL is sent at the deadline */
    LQ_PLANT_CLIENT_NO_CLOSE = 108,     /* an unanswered CANCEL does not close the connection */
    /* an unanswered acquire is reported as definitely not granted */
    LQ_PLANT_CLIENT_SURE_TIMEOUT = 109,
    LQ_PLANT_CLIENT_RESEND = 110,   /* an acquire is resent */
    LQ_PLANT_CLIENT_NO_GATE = 111,  /* the caller gets a grant that arrived too late */
    LQ_PLANT_CLIENT_NO_CHORE = 112, /* a grant that arrived too late is not released */
    /* a TIMEOUT or BUSY response during a cancel counts as an unknown outcome */
    LQ_PLANT_CLIENT_DOUBT_ALL = 113,
    LQ_PLANT_CLIENT_WAIT_ONE = 114,     /* a non-waiting acquire waits one second */
    LQ_PLANT_CLIENT_ZERO_FOREVER = 115, /* a non-waiting acquire lacks its 5 s timeout */
    LQ_PLANT_CLIENT_ANY_OWNER = 116,    /* a response is matched by its key alone */
    /* the lease is timed from the response, not the request */
    LQ_PLANT_CLIENT_LEASE_FROM_ANSWER = 117,
    LQ_PLANT_CLIENT_ONE_CONNECTION = 118, /* all waiting acquires share one connection */
    LQ_PLANT_CLIENT_NO_GREETING = 119,    /* an acquire is sent before the handshake completes */
    LQ_PLANT_CLIENT_NO_REST = 120,        /* an acquire is sent to a server that is not ready */
    LQ_PLANT_CLIENT_SAME_OWNER = 121,     /* a retry after a FAILED response reuses the owner ID */
    LQ_PLANT_CLIENT_DOUBT_F = 122,        /* a FAILED response is treated as an unknown outcome */
    /* an acquire requests a long lease at once, instead of starting with a short one */
    LQ_PLANT_CLIENT_LONG_AT_ONCE = 123,
    /* the caller gets the lock while it still has its initial short lease */
    LQ_PLANT_CLIENT_SHORT_GRANT = 124,
    LQ_PLANT_CLIENT_S_TO_ALL = 125, /* a server is sent requests that it is too old to support */
    /* renewals at feature level 3 do not use the EXTEND_ONLY request */
    LQ_PLANT_CLIENT_NO_EXTEND_ONLY = 126,
    LQ_PLANT_CLIENT_SHORTEN_TWICE = 127, /* a renewal that may shorten the lease is resent */
    LQ_PLANT_CLIENT_NEVER_SHORTEN = 128, /* a renewal never shortens the lease */
    LQ_PLANT_CLIENT_OLD_EVENT = 129,     /* an observer reports an event with an old revision */
    LQ_PLANT_CLIENT_ONE_EARLY_NOTICE =
        130,                           /* an early notice is ignored while a renewal is in flight */
    LQ_PLANT_CLIENT_NO_CLAIM = 131,    /* an acquire at feature level 4 has no claim */
    LQ_PLANT_CLIENT_FRESH_CLAIM = 132, /* each attempt has another claim */
    LQ_PLANT_CLIENT_SAME_ATTEMPT = 133,    /* each attempt has the number 1 */
    LQ_PLANT_CLIENT_NO_SUPERSEDE = 134,    /* a wait ends when its connection breaks */
    LQ_PLANT_CLIENT_TRY_TWICE = 135,       /* an acquire without a wait has a second attempt */
    LQ_PLANT_CLIENT_FORGET_UNKNOWN = 136,  /* a refusal is definite after an unknown attempt */
    LQ_PLANT_CLIENT_SURE_SUPERSEDED = 137, /* a superseded attempt counts as definite */
    LQ_PLANT_CLIENT_NO_ABANDON = 138,      /* an attempt that stays unknown is not abandoned */
    LQ_PLANT_CLIENT_ABANDON_GRANT = 139,   /* a claim is abandoned after its grant was accepted */
    LQ_PLANT_CLIENT_SILENT_WAITER = 140,   /* a waiting claim does not ping each second */
    LQ_PLANT_CLIENT_NO_DOUBT = 141,        /* a waiting claim stays on a server that is in doubt */
};

#endif
