/* A model of leases, origins and claims on one exclusive key (docs/internals/protocol.md, "Claims").
 *
 * The log orders all commands, so the lock table is one state that changes atomically. A message
 * that was sent may take effect at any later time, repeatedly, or never. Each attempt passes
 * through an origin of its own, which allows every order that shared origins allow. A lease ends at
 * the next tick of a clock that all parties share.
 *
 * Client 0 makes up to two attempts, and client 1 makes one. One request may be copied blindly, as
 * by a proxy. The environment variable WITHOUT removes one rule; check.sh reads the list below,
 * with the property that must then fail:
 *
 *   exclusion        two clients never both believe that they hold the key, even if records are lost
 *   tokens_increase  each response with a token has a higher one than all earlier responses
 *   progress         while records are kept, no grant that nobody received outlasts its client's
 *                    next attempt or abandon
 *
 * This checks the design, not the code. To print the counterexample for rule 4, run check.sh, and
 * then `WITHOUT=4 ./pan -r claims.pml.trail4` in build/model. */
#define GIVEN_UP_GRANT_UNUSED      1  /* exclusion */
#define NO_ATTEMPT_AFTER_GRANT     2  /* exclusion */
#define NO_ABANDON_AFTER_GRANT     3  /* exclusion */
#define EARLIER_ATTEMPT_IGNORED    4  /* exclusion */
#define ABANDON_SPARES_LATER       5  /* exclusion */
#define COPY_KEEPS_GRANT           6  /* exclusion */
#define CLAIM_NOT_SHARED           7  /* exclusion */
#define RENEWAL_GIVES_IMMUNITY     8  /* exclusion */
#define LEASE_FROM_SENDING         9  /* exclusion */
#define COPY_GETS_NO_TOKEN         10 /* tokens_increase */
#define SUPERSEDE_TAKES_NEW_TOKEN  11 /* tokens_increase */
#define CONFIRM_GIVES_NO_IMMUNITY  12 /* progress */
#define CLOSED_ORIGIN_SKIPPED      13 /* progress */
#define DUPLICATE_SKIPPED          14 /* progress */
#define ABANDON_LEAVES_RECORD      15 /* progress */
#define SUPERSEDE_LEAVES_RECORD    16 /* progress */
#define UNKNOWN_IS_ABANDONED       17 /* progress */

c_decl {
    \#include <stdlib.h>
}
byte without;
#define RULE(rule) (without != rule)

/* ---- Requests 0 and 1 are the attempts of client 0. Request 2 is the attempt of client 1. */
#define NONE        3
#define CLIENT(r)   ((r) / 2)
#define ATTEMPT(r)  ((r) % 2 + 1)
#define CLAIM_OF(c) ((c) * RULE(CLAIM_NOT_SHARED))
#define CLAIM(r)    CLAIM_OF(CLIENT(r))
#define LATEST(c)   (2 * (c) + attempt[c] - 1)

bool is_sent[3], is_applied[3], is_closed[3], was_copied;
byte response[3]; /* the token in a response that is on its way, or 0 */

/* ---- The lock table. */
byte holder = NONE, waiter = NONE, token;
bool is_live, is_immune; /* the holder's lease has not ended; its client has renewed it */
byte record[2];          /* by claim: the latest attempt, or 0 */

/* ---- The clients. */
mtype = { IDLE, LISTENING, GAVE_UP, HOLDING, DONE, SENT, RENEWED };
mtype phase[2] = IDLE, renewal[2];
byte attempt[2], accepted[2], abandoned[2];
byte released;      /* bit set of the tokens for which a release was sent */
bool is_unknown[2]; /* an attempt was given up without a response */
bool is_recent[2];  /* the latest attempt or renewal was sent after the last tick */
bool believes[2];   /* the client is in its critical section */
bool saw_renewal[2];

/* ---- Properties. */
bool tokens_increase = true, exclusion = true, progress = true;
byte told;       /* the highest token in any response */
bool is_forgotten; /* the table lost a record, or a copy arrived after its claim had ended */

/* A client in any other phase still has a step to take, and repeats it until a node responds. So a
 * grant that nobody received stays in place only if its client has finished or has moved on. */
#define IS_OBSOLETE(r) (phase[CLIENT(r)] == DONE || \
                        (r != LATEST(CLIENT(r)) && is_applied[LATEST(CLIENT(r))]))
#define IS_RECEIVED    (accepted[CLIENT(holder)] == token)

/* Without a rule, only the property that it protects is checked. */
#define IS_CHECKED(first, last) (without == 0 || (without >= first && without <= last))

inline check() {
    exclusion = !(believes[0] && believes[1]);
    progress = is_forgotten || holder == NONE || IS_RECEIVED || !IS_OBSOLETE(holder);
    assert(exclusion || !IS_CHECKED(GIVEN_UP_GRANT_UNUSED, LEASE_FROM_SENDING));
    assert(tokens_increase || !IS_CHECKED(COPY_GETS_NO_TOKEN, SUPERSEDE_TAKES_NEW_TOKEN));
    assert(progress || !IS_CHECKED(CONFIRM_GIVES_NO_IMMUNITY, UNKNOWN_IS_ABANDONED))
}

/* ---- Commands of the lock table. */

inline respond(to) {
    tokens_increase = tokens_increase && token > told;
    told = token;
    response[to] = token
}

inline grant(to) {
    holder = to;
    is_live = true;
    is_immune = false;
    respond(to)
}

inline end_grant() {
    holder = NONE;
    is_live = false;
    is_immune = false;
    if
    :: waiter != NONE -> token++; grant(waiter); waiter = NONE
    :: else
    fi
}

#define HOLDS(claim) (holder != NONE && CLAIM(holder) == claim)
#define WAITS(claim) (waiter != NONE && CLAIM(waiter) == claim)
#define HAS_HAD(claim, n) (record[claim] >= n || (HOLDS(claim) && ATTEMPT(holder) >= n) || \
                           (WAITS(claim) && ATTEMPT(waiter) >= n))
#define IS_STALE(r) (HAS_HAD(CLAIM(r), ATTEMPT(r)) && \
                     (RULE(EARLIER_ATTEMPT_IGNORED) || !HAS_HAD(CLAIM(r), ATTEMPT(r) + 1)) && \
                     (RULE(COPY_KEEPS_GRANT) || holder != r))

inline acquire(r) {
    if
    :: IS_STALE(r) ->
        if
        :: !RULE(COPY_GETS_NO_TOKEN) && holder == r -> respond(r)
        :: else
        fi
    :: else ->
        if
        :: ATTEMPT(r) > 1 && RULE(SUPERSEDE_LEAVES_RECORD) -> record[CLAIM(r)] = ATTEMPT(r)
        :: else
        fi;
        if
        :: holder == NONE -> token++; grant(r)
        :: HOLDS(CLAIM(r)) && !is_immune ->
            token = token + RULE(SUPERSEDE_TAKES_NEW_TOKEN);
            grant(r)
        :: else -> waiter = (waiter == NONE || WAITS(CLAIM(r)) -> r : waiter)
        fi
    fi
}

#define COVERS(n, r) (ATTEMPT(r) <= n || !RULE(ABANDON_SPARES_LATER))

inline abandon(c, n) {
    record[CLAIM_OF(c)] =
        (record[CLAIM_OF(c)] < n && RULE(ABANDON_LEAVES_RECORD) -> n : record[CLAIM_OF(c)]);
    waiter = (WAITS(CLAIM_OF(c)) && COVERS(n, waiter) -> NONE : waiter);
    if
    :: HOLDS(CLAIM_OF(c)) && COVERS(n, holder) && !is_immune -> end_grant()
    :: else
    fi
}

/* ---- Steps. */

/* Checks the properties after each step. */
#define STEP(guard, action) :: d_step { guard -> action; check() }

inline close_origin(r) {
    is_closed[r] = true;
    if
    :: waiter == r ->
        record[CLAIM(r)] = (record[CLAIM(r)] < ATTEMPT(r) -> ATTEMPT(r) : record[CLAIM(r)]);
        waiter = NONE
    :: else
    fi
}

inline apply_copy(r) {
    was_copied = true;
    is_forgotten = is_forgotten || !HAS_HAD(CLAIM(r), ATTEMPT(r));
    acquire(r)
}

#define IS_AWAITED(r) (phase[CLIENT(r)] == LISTENING && r == LATEST(CLIENT(r)))

/* A client releases a grant that it finds after giving the attempt up. */
inline receive(r) {
    if
    :: IS_AWAITED(r) || (!RULE(GIVEN_UP_GRANT_UNUSED) && phase[CLIENT(r)] != HOLDING) ->
        phase[CLIENT(r)] = HOLDING;
        accepted[CLIENT(r)] = response[r];
        believes[CLIENT(r)] = is_recent[CLIENT(r)] || !RULE(LEASE_FROM_SENDING)
    :: else -> released = released | 1 << response[r]
    fi;
    response[r] = 0
}

/* The node of a closed origin knows that a command that it has not seen applied has no effect. */
inline receive_failure(c) {
    phase[c] = (is_unknown[c] && RULE(UNKNOWN_IS_ABANDONED) -> GAVE_UP : DONE)
}

/* Only a model without some rule reaches the bound on `token`. */
#define REQUEST_STEPS(r) \
    STEP(is_sent[r] && (!is_applied[r] || !RULE(DUPLICATE_SKIPPED)) && token < 6 && \
         (!is_closed[r] || !RULE(CLOSED_ORIGIN_SKIPPED)), is_applied[r] = true; acquire(r)) \
    STEP(is_sent[r] && !was_copied, apply_copy(r)) \
    STEP(is_sent[r] && !is_closed[r] && (!is_applied[r] || waiter == r), close_origin(r)) \
    STEP(response[r] != 0, receive(r)) \
    STEP(IS_AWAITED(r) && is_closed[r] && !is_applied[r], receive_failure(CLIENT(r)))

inline send_attempt(c) {
    attempt[c]++;
    is_sent[LATEST(c)] = true;
    is_recent[c] = true;
    phase[c] = (phase[c] == HOLDING -> HOLDING : LISTENING)
}

inline apply_renewal(c) {
    is_live = true;
    is_immune = RULE(RENEWAL_GIVES_IMMUNITY);
    renewal[c] = RENEWED
}

inline send_release(c) {
    released = released | 1 << accepted[c];
    believes[c] = false;
    is_recent[c] = false;
    saw_renewal[c] = false;
    renewal[c] = 0;
    phase[c] = DONE
}

#define MAY_FOLLOW(c, rule) (phase[c] == GAVE_UP || (phase[c] == HOLDING && !RULE(rule)))

/* The last step is an abandon by anyone who has learned the claim of a renewed grant. */
#define CLIENT_STEPS(c) \
    STEP(attempt[c] < 2 - c && (phase[c] == IDLE || MAY_FOLLOW(c, NO_ATTEMPT_AFTER_GRANT)), \
         send_attempt(c)) \
    STEP(phase[c] == LISTENING, phase[c] = GAVE_UP; is_unknown[c] = true) \
    STEP(abandoned[c] < attempt[c] && MAY_FOLLOW(c, NO_ABANDON_AFTER_GRANT), \
         abandoned[c] = attempt[c]) \
    STEP(abandoned[c] != 0, abandon(c, abandoned[c])) \
    STEP(phase[c] == GAVE_UP && abandoned[c] == attempt[c], \
         abandon(c, abandoned[c]); phase[c] = DONE) \
    STEP(phase[c] == HOLDING, renewal[c] = SENT; is_recent[c] = true) \
    STEP(renewal[c] == SENT && is_live && token == accepted[c], apply_renewal(c)) \
    STEP(renewal[c] == RENEWED, renewal[c] = 0; believes[c] = is_recent[c]; saw_renewal[c] = true) \
    STEP(phase[c] == HOLDING, send_release(c)) \
    STEP(record[c] != 0, record[c] = 0; is_forgotten = true) \
    STEP(saw_renewal[c], abandon(c, 2))

inline tick() {
    is_live = false;
    is_recent[0] = false;
    is_recent[1] = false;
    believes[0] = false;
    believes[1] = false
}

active proctype world() {
    c_code { now.without = getenv("WITHOUT") ? atoi(getenv("WITHOUT")) : 0; };
    do
    REQUEST_STEPS(0)
    REQUEST_STEPS(1)
    REQUEST_STEPS(2)
    CLIENT_STEPS(0)
    CLIENT_STEPS(1)
    STEP(true, tick())
    STEP(holder != NONE && (!is_live || (released >> token & 1)), end_grant())
    /* The holder's node confirms a delayed grant, which leaves a live lease live. */
    STEP(is_live, is_immune = is_immune || !RULE(CONFIRM_GIVES_NO_IMMUNITY))
    od
}
