/* A text notation for frames, so that a test reads like a transcript:
 *
 *      lq_rig_send_text(client, "A 10 5 7 key; R 1 key; K 5 1 key; C 7 key; P 99");
 *      lq_rig_run_until_idle(rig);
 *      ck_assert_str_eq(lq_rig_recv_text(client), "A 1 7 key; R 1 key");
 *
 * Each frame is its opcode letter, followed by its fields in wire order:
 *
 *    request                            response
 *    A wait lease owner key   acquire   A token owner key        granted
 *    R token key              release   T or B owner key         timeout, busy
 *    K lease token key        renew     R, K or N token key      released, renewed, not held
 *    C owner key              cancel    E code                   error (text omitted)
 *    P nonce                  ping      P nonce                  pong
 *    I text                   info      I level ready name       info
 *                                       F op reason number key   failed
 *
 * An acquire with a value is "V wait_ms lease_ms limit owner value key".
 * An attempt of a claim is "Q wait_ms lease_ms limit owner claim key", and an abandon "Z owner claim
 * key" with the response "Z owner key". See lq_words_claim.
 * A link is "n lease_ms limit owner claim previous key".
 * With a pool, the claim is followed by "#digest", and the grant is "G token owner slot key".
 * A pool's acquire is "J wait_ms lease_ms count owner claim pool key". The pool is a size, or items that
 * each end in a comma, after "?" if the list is not sent. The responses are "J token owner slots key" and
 * "M owner 'text' key". "Y kind index key" receives the fields of W, and before the key
 * "reservations 'reason' slot=item,...".
 * A check is "H token owner key", and its response "H owner held left_ms slot key".
 * A watch is "O mode id key", its end "U id key", and an event "O id holders 'name' 'value' key".
 * A run is "r token owner step key" (see lq_words_step), and its response
 * "r owner verdict, launched_ms success_ms attempts status 'name' key".
 * "P probe" is the ping that enables INFO and FAILED responses. */
#ifndef LQ_SESSION_FRAME_NOTATION_H
#define LQ_SESSION_FRAME_NOTATION_H

#include "lq_frame.h"
#include "session_rig.h"

#include <check.h>

/* Sends the requests described by a printf-style format. Keys must not contain spaces or
 * semicolons. */
__attribute__((format(printf, 2, 3))) void lq_rig_send_text(struct lq_rig_client *client,
                                                            const char *format, ...);

/* Returns the responses received since the last call as text, or "" if there are none. A trailing
 * partial frame appears as "...". The string is valid until the next call for the same client. */
const char *lq_rig_recv_text(struct lq_rig_client *client);

/* Decodes the next received response, or returns false. Its key is valid until the session produces
 * more output. */
bool lq_rig_next(struct lq_rig_client *client, struct lq_frame *ret_answer);

/* Consumes all received responses and returns how many have opcode `op`. */
size_t lq_rig_recv_count(struct lq_rig_client *client, enum lq_op op);

/* Asserts that the client has received exactly these responses. */
#define LQ_RECEIVES(client, script) ck_assert_str_eq(lq_rig_recv_text(client), script)

/* Encodes the requests in `script` and appends them to `bytes`, for tests that split the input. */
void lq_rig_encode(struct lq_rig_bytes *bytes, const char *script);

#endif
