/* The fixture for tests of the client's state machine (struct lq_core). It has one core, and
 * helpers that act as the application, the I/O layer and the server. Times are small numbers of
 * milliseconds. */
#ifndef CLIENT_RIG_H
#define CLIENT_RIG_H

#include "lq_client_limits.h"
#include "lq_connection.h"
#include "lq_core.h"
#include "lq_core_impl.h"
#include "lq_feature_level.h"
#include "lq_limits.h"
#include "lq_test.h"

#include <string.h>

#define OWNER    UINT64_C(0x1122334455667788)
#define TOKEN    UINT64_C(0x0A0B0C0D0E0F1011)
#define INSTANCE 77

/* The length of a CLAIM frame for "key" without a value. */
#define CLAIM_BYTES 53

extern struct lq_core *core;
extern struct lq_operation_outcome outcome; /* the most recently taken outcome */
extern uint64_t last_owner;                 /* owner of the most recently started acquire */

void use_addresses(size_t n);

void setup(void);

/* Like setup, with three server addresses. */
void setup_three(void);

void teardown(void);

/* ---- Helpers that act as the application. For their requests, the core keeps reconnecting until
 * the deadline. The exception is a non-waiting acquire. */

struct lq_request_params params_of(enum lq_goal goal, uint64_t now_ms);

struct lq_operation *acquire(uint32_t wait_ms, uint32_t lease_s, uint64_t now_ms);

struct lq_operation *submit(enum lq_goal goal, uint64_t now_ms);

void expect(enum loquet_result result, uint64_t now_ms);

/* Ends the early notice of an auto-renewed lease, so that only its renewals are sent. */
void stop_watching(struct lq_lease *lease);

/* Checks that the core reports no lost lock. */
void expect_no_loss(uint64_t now_ms);

void expect_nothing(uint64_t now_ms);

/* ---- Helpers that act as the I/O layer. */

/* Runs the core at `now_ms`, as the I/O layer does when its timer fires. */
void run_at(uint64_t now_ms);

struct lq_connection *dial(uint64_t now_ms);

void expect_no_dial(uint64_t now_ms);

/* Like expect_no_dial, but allows a redial (lq_redial.h), which stays silent. */
void expect_no_first_dial(uint64_t now_ms);

/* Acts as if dials had been failing for a while, so that a request tries each address only once. */
void assume_outage(void);

/* Writes `len` bytes of the connection's output. */
void write_some(struct lq_connection *connection, uint64_t now_ms, size_t len);

struct lq_frame shown(struct lq_connection *connection, uint64_t now_ms);

struct lq_frame written(struct lq_connection *connection, uint64_t now_ms);

void expect_silence(struct lq_connection *connection, uint64_t now_ms);

/* Collects the connections that the core has closed, and returns their number. */
size_t closed(void);

/* ---- Helpers that act as the server. */

void receive_bytes(struct lq_connection *connection, const uint8_t *bytes, size_t len,
                   uint64_t now_ms);

void answer_frame(struct lq_connection *connection, const struct lq_frame *frame, uint64_t now_ms);

/* Sends a response with opcode `op` to `request`. A grant carries TOKEN, and an ERROR frame carries
 * LQ_WIRE_UNKNOWN_OP. */
void answer(struct lq_connection *connection, struct lq_frame request, char op, uint64_t now_ms);

/* Sends an INFO frame that reports whether the server is ready. */
void inform(struct lq_connection *connection, bool ready, uint64_t now_ms);

/* Sends a FAILED frame, which reports that the request was not executed. */
void refuse(struct lq_connection *connection, struct lq_frame request, uint8_t reason,
            uint64_t now_ms);

/* ---- Common setups and checks. */

/* Writes the handshake PINGs (probes) of a new connection, and returns the last. */
struct lq_frame probes_written(struct lq_connection *connection, uint64_t now_ms);

/* Completes the handshake like a ready server of INSTANCE. `probe` is from probes_written. */
void answer_probe(struct lq_connection *connection, struct lq_frame probe, uint64_t now_ms);

/* Writes the probes of a new connection, and then acts like answer_probe. */
void answer_probes(struct lq_connection *connection, uint64_t now_ms);

/* Each dials, and completes the handshake. The default is a ready server of INSTANCE at the highest
 * feature level. */
struct lq_connection *connect_at_level(uint8_t level, uint64_t instance, bool ready,
                                       uint64_t now_ms);
struct lq_connection *connect_to(uint64_t instance, bool ready, uint64_t now_ms);
struct lq_connection *connect_now(uint64_t now_ms);

/* Checks that the connection's output is the question why its server is not ready, and answers it. */
void answer_inquiry(struct lq_connection *connection, uint8_t reason, uint64_t now_ms);

/* Dials a server of INSTANCE that is not ready for `reason`. A request with a key must be queued. */
struct lq_connection *connect_unready(uint8_t reason, uint64_t now_ms);

/* Starts an acquire and sends it at `now_ms` on a new connection, which is returned. */
struct lq_connection *acquire_sent(uint32_t wait_ms, uint32_t lease_s, uint64_t now_ms,
                                   struct lq_frame *ret_frame);

/* Expects the client to send a release of TOKEN without being asked. The release must use
 * `connection`, or a new connection if `connection` is NULL. */
void expect_cleanup_release(struct lq_connection *connection, uint64_t now_ms);

/* Checks how a grant that arrived too late is handled: the caller must get INDETERMINATE, and the
 * client must release the lock. */
void expect_late(uint64_t now_ms);

#endif
