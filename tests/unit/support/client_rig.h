/* A rig for tests of the client's core: a core, and short words for what a driver and a server do
 * to it. Times are small numbers of ms. */
#ifndef CLIENT_RIG_H
#define CLIENT_RIG_H

#include "lq_channel.h"
#include "lq_client_limits.h"
#include "lq_core.h"
#include "lq_core_impl.h"
#include "lq_limits.h"
#include "lq_test.h"

#include <string.h>

#define OWNER UINT64_C(0x1122334455667788)
#define TOKEN UINT64_C(0x0A0B0C0D0E0F1011)

extern struct lq_core *core;
extern struct lq_operation_outcome outcome; /* the last one taken */
extern uint64_t last_owner;                 /* of the last acquire that was begun */

void use_addresses(size_t n);

void setup(void);

void teardown(void);

/* ---- The caller. Redialling goes on to the deadline, but for wait 0. */

struct lq_order params_of(enum lq_goal goal, uint64_t now_ms);

struct lq_operation *acquire(uint32_t wait_ms, uint32_t lease_s, uint64_t now_ms);

struct lq_operation *submit(enum lq_goal goal, uint64_t now_ms);

void expect(enum loquet_result result, uint64_t now_ms);

void expect_nothing(uint64_t now_ms);

/* ---- The driver. */

struct lq_channel *dial(uint64_t now_ms);

void expect_no_dial(uint64_t now_ms);

/* Writes `len` bytes of what the channel wants to write. */
void write_some(struct lq_channel *channel, uint64_t now_ms, size_t len);

struct lq_frame shown(struct lq_channel *channel, uint64_t now_ms);

struct lq_frame written(struct lq_channel *channel, uint64_t now_ms);

void expect_silence(struct lq_channel *channel, uint64_t now_ms);

/* The channels that the core closes from here on, counted. */
size_t closed(void);

/* ---- The server. */

void receive_bytes(struct lq_channel *channel, const uint8_t *bytes, size_t len, uint64_t now_ms);

void answer_frame(struct lq_channel *channel, const struct lq_frame *frame, uint64_t now_ms);

/* Answers a request with `op`; a grant has TOKEN, an error the code of an unknown op. */
void answer(struct lq_channel *channel, struct lq_frame request, char op, uint64_t now_ms);

/* I: whether the server can decide. */
void inform(struct lq_channel *channel, bool ready, uint64_t now_ms);

/* F: the request was not done. */
void refuse(struct lq_channel *channel, struct lq_frame request, uint8_t reason, uint64_t now_ms);

/* ---- Common beginnings and ends. */

/* Writes the two probes of a new connection, and returns the last. */
struct lq_frame probes_written(struct lq_channel *channel, uint64_t now_ms);

/* Dials, and answers the probes as a server at level 3 does. */
struct lq_channel *connect_level_3(uint64_t instance, bool ready, uint64_t now_ms);

/* Answers the greeting of a new connection, as a server does that knows no I. */
void answer_probes(struct lq_channel *channel, uint64_t now_ms);

struct lq_channel *connect_now(uint64_t now_ms);

/* An acquire that was sent at `now_ms`, over a connection of its own. */
struct lq_channel *acquire_sent(uint32_t wait_ms, uint32_t lease_s, uint64_t now_ms,
                                struct lq_frame *ret_frame);

/* A chore gives TOKEN back, over a channel of its own or the common one. */
void expect_cleanup_release(struct lq_channel *channel, uint64_t now_ms);

/* Ends a grant that was not handed over: INDETERMINATE, and a chore. */
void expect_late(uint64_t now_ms);

#endif
