/* loquet.h - the C client of Loquet, a lock service with fair queues, leases and fencing tokens.
 *
 *     struct loquet_client *client = loquet_open("10.0.0.1,10.0.0.2,10.0.0.3", NULL);
 *     struct loquet_request nightly = {.key = "nightly", .wait_ms = 10000, .lease_s = 30};
 *     struct loquet_ticket *ticket;
 *     if (loquet_acquire(client, &nightly, &ticket, NULL) == LOQUET_ACQUIRED) {
 *         loquet_keep(ticket, stop_working, NULL);
 *         work(loquet_ticket_token(ticket));
 *         loquet_release(ticket, NULL);
 *         loquet_ticket_free(ticket);
 *     }
 *     loquet_close(client);
 *
 * The token is the protection: hand it to whatever the lock guards, and let that refuse tokens
 * lower than one it has seen. A lease is a promise about time, and a process may be paused at any
 * moment.
 *
 * Threads: every function may be called from any thread at any time, but for those that free
 * something, which must be the last one on it. A client has one thread of its own, with all signals
 * blocked; callers need no threads beside their own, and any number of them may be in calls at the
 * same time. A thread must not be cancelled (pthread_cancel) while it is in a call. Callbacks run
 * in the client's thread: they must not block, and may call only what says so.
 *
 * Fork: a client works only in the process that opened it. In a child, also behind daemon(), all
 * that is asked of it or its tickets is refused with LOQUET_INVALID and the reason, and no ticket is
 * held: open another client there. The child may close it and free its tickets, which the parent
 * does not notice; most of the memory stays. Exec closes its sockets. While a child that did not
 * exec lives, the server can't see by the connection that its parent died; leases end all the same.
 *
 * Signals: a call goes on when a signal handler of its thread returns.
 *
 * Times are milliseconds of CLOCK_BOOTTIME (loquet_now_ms): a suspended machine's leases go on. As
 * the system may let that clock run slow, leases are counted by the hardware's.
 * The library prints nothing, changes no signal, and keeps no state outside of its handles but what
 * holds for a whole process: how long its machine slept, whether it was forked, and OpenSSL's. Where
 * memory is exhausted, it aborts the process: a lock that is forgotten half-way helps nobody.
 *
 * loquet_uv.h has the same for programs that run a libuv loop. Link with -lloquet (pkg-config
 * loquet; CMake: find_package(loquet), loquet::loquet). */
#ifndef LOQUET_H
#define LOQUET_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif

#define LOQUET_VERSION_MAJOR 0
#define LOQUET_VERSION_MINOR 2
#define LOQUET_VERSION_PATCH 0

#define LOQUET_KEY_MAX   1024   /* bytes of UTF-8, without line feed */
#define LOQUET_WAIT_MAX  255000 /* milliseconds */
#define LOQUET_LEASE_MAX 255    /* seconds */

/* What became of a request. */
enum loquet_result {
    LOQUET_ACQUIRED = 0, /* the lock is held, until the end of the ticket's lease */
    LOQUET_TIMEOUT = 1,  /* definitely not acquired: the wait is over, or was given up */
    LOQUET_BUSY = 2,     /* definitely not acquired: the server is at a limit, or has no leader */
    LOQUET_INDETERMINATE = 3, /* may or may not have happened; a lock that nobody was told of ends
                                 with its lease. Do not enter the critical section. */
    LOQUET_CLOSED = 4,        /* definitely not done: no server could be reached, or the client is
                                 being closed */
    LOQUET_INVALID = 5,  /* definitely not done: an argument is wrong, or the server refuses it */
    LOQUET_RELEASED = 6, /* released */
    LOQUET_RENEWED = 7,  /* the lease counts anew */
    LOQUET_NOT_HELD = 8, /* this token does not hold the key, or no longer */
    LOQUET_ALIVE = 9,    /* a server answered a ping */
    LOQUET_DENIED = 10,  /* definitely not done: we lack the right, or a certificate is wrong. Only
                            from loquet_lock, loquet_renew_ms and loquet_who: the others say INVALID
                            for the first, and CLOSED for the second */
};

/* Why a lock is reported lost. */
enum loquet_loss {
    LOQUET_LOSS_CERTAIN = 1, /* the server said that this token does not hold the key any more */
    LOQUET_LOSS_POSSIBLE =
        2, /* its lease is about to end by our clock, and no renewal was confirmed */
};

/* What went wrong, in words, for people: to be filled by a call, where the caller wants to know. */
struct loquet_why {
    char text[256];     /* without a final full stop; "" for a success, and no other result */
    char endpoint[280]; /* HOST:PORT of the server concerned, "" if none */
};

/* All connections to one cluster, and what is asked over them. */
struct loquet_client;

/* A lock that was acquired, or an attempt to name one. Belongs to its client. */
struct loquet_ticket;

/* Gives up waits from another thread. */
struct loquet_cancel;

/* The library's version, "1.2.3". */
const char *loquet_version(void);

/* Milliseconds of CLOCK_BOOTTIME, the clock of loquet_ticket_ends_ms. */
uint64_t loquet_now_ms(void);

/* One word for a result, such as "acquired"; "unknown" for a number that is none. */
const char *loquet_result_text(enum loquet_result result);

/* ---- Clients. */

/* A client of the servers "HOST[:PORT][,HOST[:PORT]...]", at most 16. HOST is a name, an IPv4
 * address or an IPv6 address in brackets; without :PORT it is 7311. Names are looked up here, which
 * may block, and again in a thread of its own when no address answers (it may outlive the client,
 * if the system's resolver hangs, and then touches nothing of it). Nothing is connected yet. One
 * server is chosen at random and kept while it works; then another. The servers are told
 * "HOST/PID PROGRAM", for people who find our locks held (loquet_open_with can change that). NULL when the text is wrong, no
 * name could be looked up, or descriptors or threads are exhausted; `ret_why` (or NULL) says what.
 * Free it with loquet_close.
 *
 *     struct loquet_why why;
 *     struct loquet_client *client = loquet_open("locks.example.org:7311", &why);
 *     if (client == NULL) {
 *         fprintf(stderr, "%s\n", why.text);
 *     }
 */
struct loquet_client *loquet_open(const char *endpoints, struct loquet_why *ret_why);

/* Ends a client, and frees it. Calls that other threads have in it end within 2.5 s, waits as if
 * they had been given up, all others with LOQUET_CLOSED or LOQUET_INDETERMINATE, unless they are
 * answered; returns when the last one is over, and its callback, if one runs. No new call may begin
 * meanwhile, not even a loquet_cancel_fire. Locks stay held until their lease ends: release them
 * first. Tickets of the client can only be freed afterwards. No callback runs after the return.
 * NULL is fine. Not from a callback.
 */
void loquet_close(struct loquet_client *client);

/* Asks a server for a sign of life. ALIVE sets `ret_round_trip_us`, in microseconds, connecting not
 * included. CLOSED: none answered within 5 s. */
enum loquet_result loquet_ping(struct loquet_client *client, uint64_t *ret_round_trip_us,
                               struct loquet_why *ret_why);

/* ---- Locks. */

/* What is to be acquired. Set what is not needed to zero. */
struct loquet_request {
    const char *key;              /* UTF-8 */
    size_t key_len;               /* bytes; 0: up to the terminating zero */
    uint32_t wait_ms;             /* how long to wait in the key's queue; 0: one attempt */
    uint32_t lease_s;             /* 1 to 255 seconds, counted from the grant */
    struct loquet_cancel *cancel; /* gives up the wait; NULL: nothing does */
};

/* Acquires a lock. With wait 0 one attempt is made, with at most 5 s for the network.
 * ACQUIRED sets `ret_ticket`, to be freed with loquet_ticket_free; nothing else touches it.
 * TIMEOUT, BUSY, CLOSED and INVALID: not acquired. INDETERMINATE: unknown, do not enter the
 * critical section. Servers that can't be reached, or have no leader, are passed over: with a wait,
 * again and again until its end (then TIMEOUT); with wait 0 each is tried once (then CLOSED, or
 * BUSY if one was reached). Once a byte of the request may have been sent it is not sent again,
 * unless the server says that it was not done: then it goes to the end of the queue at another one.
 * A cluster in quarantine counts as having no leader. While live connections lead to two cluster
 * instances, the result is CLOSED. `ret_why` tells "held by another" from all of these. Returns at
 * the latest 2.5 s after the wait, or 6.5 s for wait 0. */
enum loquet_result loquet_acquire(struct loquet_client *client,
                                  const struct loquet_request *request,
                                  struct loquet_ticket **ret_ticket, struct loquet_why *ret_why);

/* Releases a lock, and ends its automatic renewal. RELEASED, NOT_HELD (it was released before, or
 * its lease ended), INDETERMINATE (sent, not answered within 5 s), or CLOSED (no server was reached
 * within 5 s). If the connection breaks, the release is repeated on another one; NOT_HELD then means
 * "no longer held": the first try may have released it. The ticket remains, and knows what it knew. */
enum loquet_result loquet_release(struct loquet_ticket *ticket, struct loquet_why *ret_why);

/* Makes the lease end `lease_s` seconds from now. RENEWED: loquet_ticket_ends_ms is later.
 * NOT_HELD: the lock is lost. INDETERMINATE: the end is the earlier of what it was and what it
 * would be. CLOSED or INVALID: nothing changed. Gives up after 5 s. While it is under way, the lock
 * is not renewed by itself, and a shorter lease counts already. A renewal that was sent and not
 * answered may be executed later, even behind another one. From feature level 3 on it then shortens
 * nothing, unless it was meant to. Otherwise the end is counted from then on as if the shorter of
 * their leases had begun, and a renewal for longer returns INDETERMINATE. So does the first renewal
 * of a ticket from loquet_ticket_make if it leaves such a copy. */
enum loquet_result loquet_renew(struct loquet_ticket *ticket, uint32_t lease_s,
                                struct loquet_why *ret_why);

/* Called in the client's thread, once, when a lock that is kept is lost, or may be. May call the
 * loquet_ticket_ functions but for loquet_ticket_free, and loquet_cancel_fire; must not block. */
typedef void loquet_lost_fn(struct loquet_ticket *ticket, enum loquet_loss loss, void *context);

/* Renews the lock from now on, at a third of its lease and at least every minute, until it is
 * released, lost, its ticket freed or its client closed. `on_lost` (or NULL) is called when the server says
 * that it is lost, or when no renewal was confirmed a tenth of the lease (0.1 to 1 s) before its
 * end by our clock: then the work must stop. It is not renewed after that. A loss that loquet_renew
 * or loquet_release returns is not told again. False when it is lost already, or kept already, or
 * nothing is known about its lease.
 *
 *     static void stop_working(struct loquet_ticket *ticket, enum loquet_loss loss, void *context)
 *     {
 *         atomic_store((atomic_bool *)context, true);
 *     }
 */
bool loquet_keep(struct loquet_ticket *ticket, loquet_lost_fn *on_lost, void *context);

/* ---- Several holders, long times, and who holds a lock.
 *
 * Structs here begin with their own size, so that programs go on unchanged when a later version adds to
 * them. Set what is not needed to zero. Servers can do this from 0.2.0 on, once all of a cluster were
 * upgraded and its level was raised; others refuse it with LOQUET_INVALID and the reason. What
 * loquet_acquire and loquet_renew can express works with all of them. */

#define LOQUET_WAIT_MAX_MS  86400000 /* of loquet_lock: a day */
#define LOQUET_LEASE_MIN_MS 1000     /* of loquet_lock and loquet_renew_ms */
#define LOQUET_LEASE_MAX_MS 86400000 /* a day; servers allow an hour, unless max_lease is set */
#define LOQUET_READER       65535    /* the limit of readers: any number of them */
#define LOQUET_UNKNOWN_MS   UINT64_MAX

/* How a client is opened. */
struct loquet_options {
    size_t size;           /* sizeof(struct loquet_options) */
    const char *endpoints; /* see loquet_open */
    const char *name; /* who we are, for people who find our locks held: text, cut to 200 bytes.
                              NULL: "HOST/PID PROGRAM", as loquet_open says. "": nothing */
    const char *cert; /* PEM file: our certificate, then its intermediate ones. NULL: none */
    const char *key;  /* PEM file: its key, without password. NULL: it is in `cert` */
    const char *ca;   /* PEM file: the CAs of the servers. NULL: those of the system */
    const char *server_name; /* what their certificates must name. NULL: the endpoint's host */
};

/* A new client, see loquet_open. An option that this library does not know yet is an error.
 *
 * With `ca`, `cert` or `server_name` all connections use TLS 1.3, and never anything else; "" counts
 * as NULL. Files that can't be used are an error, and so is a library that was built without OpenSSL.
 * When they have changed, they are read again for the next connection; if the new ones can't be used,
 * the old ones stay. Where every endpoint refuses our certificate, has a wrong one itself, or differs
 * from us in whether it speaks TLS, calls end at once with the reason (see LOQUET_DENIED);
 * loquet_keep goes on trying until the lease ends. A program that uses OpenSSL itself closes its
 * clients before it exits.
 *
 *     struct loquet_options options = {.size = sizeof options,
 *                                      .endpoints = "10.0.0.1,10.0.0.2,10.0.0.3",
 *                                      .name = "billing, EU",
 *                                      .cert = "/etc/billing/cert.pem",
 *                                      .key = "/etc/billing/key.pem",
 *                                      .ca = "/etc/billing/ca.pem"};
 *     struct loquet_client *client = loquet_open_with(&options, &why);
 */
struct loquet_client *loquet_open_with(const struct loquet_options *options,
                                       struct loquet_why *ret_why);

/* One of those who hold a lock, as the servers see it. */
struct loquet_holder {
    size_t size;       /* sizeof(struct loquet_holder), to be set before the call */
    uint32_t holders;  /* how many hold the lock; 0: nobody, or it is not known */
    uint32_t limit;    /* the smallest limit among them */
    uint32_t waiters;  /* how many wait for it */
    uint32_t left_ms;  /* what is left of this one's lease */
    uint64_t held_ms;  /* for how long it has held the lock; LOQUET_UNKNOWN_MS */
    char address[256]; /* where it is, as the servers know it; "" when there is no such holder */
    char name[256];    /* what it says of itself, which may be anything; "": nothing */
};

/* What is to be acquired. */
struct loquet_lock_request {
    size_t size; /* sizeof(struct loquet_lock_request) */
    const char *key;
    size_t key_len;               /* bytes; 0: up to the terminating zero */
    uint32_t wait_ms;             /* how long to wait in the key's queue; 0: one attempt */
    uint32_t lease_ms;            /* at least LOQUET_LEASE_MIN_MS, counted from the grant */
    uint32_t limit;               /* how many may hold it at once, this one included; 0 or 1: nobody
                                     else. Of several limits the smallest counts. */
    struct loquet_cancel *cancel; /* gives up the wait; NULL: nothing does */
    struct loquet_holder *holder; /* NULL, or to learn who holds the lock if it is not acquired for
                                     that reason; then `ret_why` says it in words, too */
};

/* Acquires a lock as loquet_acquire does, with the same results and a ticket for the same calls, but
 * several may hold it at once, for up to a day. Readers ask with the limit LOQUET_READER, and writers
 * with 1: nobody overtakes, so readers that come behind a writer who waits stay behind it. To learn who
 * holds it takes up to 0.25 s more, and changes nothing else. With a lease of more than 255 s the lock
 * is taken for a minute first, and for the rest before the call returns: so an answer that is lost
 * blocks nobody for hours. DENIED: a wrong certificate, or we lack the right "lock" on the key.
 *
 *     struct loquet_holder holder = {.size = sizeof holder};
 *     struct loquet_lock_request deploy = {.size = sizeof deploy,
 *                                          .key = "deploy",
 *                                          .wait_ms = 600000,
 *                                          .lease_ms = 30000,
 *                                          .limit = 3,
 *                                          .holder = &holder};
 *     if (loquet_lock(client, &deploy, &ticket, &why) == LOQUET_TIMEOUT) {
 *         fprintf(stderr, "%s\n", why.text);
 *     }
 *
 * This may print: 'deploy' is held by web-3/4711 rollout for 12 min and by 2 others, 1 more waits */
enum loquet_result loquet_lock(struct loquet_client *client,
                               const struct loquet_lock_request *request,
                               struct loquet_ticket **ret_ticket, struct loquet_why *ret_why);

/* See loquet_renew. 0 milliseconds: for as long as the lease was, even if this ticket does not know
 * it (loquet_ticket_make), and then knows no more afterwards. DENIED: nothing changed. */
enum loquet_result loquet_renew_ms(struct loquet_ticket *ticket, uint32_t lease_ms,
                                   struct loquet_why *ret_why);

/* Asks who holds a lock. `index` counts the holders from 0, the longest-standing first, up to 999.
 * ALIVE: a server answered, and filled `ret_holder`. CLOSED: none did within 5 s. INVALID: the
 * servers can't tell. DENIED: a wrong certificate, or we lack the right "see" on the key.
 *
 *     struct loquet_holder holder = {.size = sizeof holder};
 *     if (loquet_who(client, "nightly", 0, 0, &holder, NULL) == LOQUET_ALIVE && holder.holders > 0) {
 *         printf("%s (%s)\n", holder.name, holder.address);
 *     }
 */
enum loquet_result loquet_who(struct loquet_client *client, const char *key, size_t key_len,
                              uint32_t index, struct loquet_holder *ret_holder,
                              struct loquet_why *ret_why);

/* ---- Tickets. */

/* A ticket for a lock that another process acquired, to release or renew it. `key_len` 0: up to the
 * terminating zero. NULL when the key can not be one. Free it with loquet_ticket_free. */
struct loquet_ticket *loquet_ticket_make(struct loquet_client *client, const char *key,
                                         size_t key_len, uint64_t token);

/* Frees a ticket; the lock stays held until it is released or its lease ends, and is renewed no
 * longer. Waits for its callback, if that is running. Not from a callback. NULL is fine. */
void loquet_ticket_free(struct loquet_ticket *ticket);

/* The fencing token: greater than that of any lock granted before. */
uint64_t loquet_ticket_token(const struct loquet_ticket *ticket);

/* The number of the attempt that acquired it, which only correlates logs; 0: unknown. */
uint64_t loquet_ticket_owner(const struct loquet_ticket *ticket);

/* The key, zero-terminated. `ret_len` (or NULL) is its length in bytes. Valid until the ticket is
 * freed.
 */
const char *loquet_ticket_key(const struct loquet_ticket *ticket, size_t *ret_len);

/* The lease last asked for, in whole seconds, rounded down; 0: unknown. */
uint32_t loquet_ticket_lease_s(const struct loquet_ticket *ticket);

/* The same in milliseconds. */
uint32_t loquet_ticket_lease_ms(const struct loquet_ticket *ticket);

/* The conservative end of the lease: until then nobody else holds the lock, unless it is released.
 * Counted from the sending of what began the lease, less 2 % for clocks that run at different
 * rates; and of what is left of that 0.9 are told, as CLOCK_BOOTTIME may run slow. So it is later
 * when it is asked for later. 0: unknown, or the lock is lost or released. */
uint64_t loquet_ticket_ends_ms(const struct loquet_ticket *ticket);

/* Whether the lock is certainly held now: neither released, nor lost, nor past its end. It may end
 * in the next moment: the token is the protection. */
bool loquet_ticket_is_held(const struct loquet_ticket *ticket);

/* ---- Giving up. */

/* A new one for any number of requests of this client. Free it with loquet_cancel_free.
 *
 *     request.cancel = loquet_cancel_new(client);
 *     ... another thread: loquet_cancel_fire(request.cancel);
 */
struct loquet_cancel *loquet_cancel_new(struct loquet_client *client);

/* All acquires with it, those that wait now and those that come later, are given up: they end
 * within 0.5 s, with TIMEOUT, or INDETERMINATE when the server does not answer (a grant that
 * crosses it is given back). No other request is touched. May be called from a callback.
 * Idempotent. */
void loquet_cancel_fire(struct loquet_cancel *cancel);

/* NULL is fine. No request may be using it. Its client may have been closed. */
void loquet_cancel_free(struct loquet_cancel *cancel);

#ifdef __cplusplus
}
#endif

#endif
