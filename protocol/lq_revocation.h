/* Revocations that an administrator has made (docs/internals/decisions/0048-revocation.md). Each has a subject,
 * which is a client's name, or "sha256:HEX" for a certificate's public key or for a bearer token.
 * Integers are big-endian.
 *
 *   log entry    action u8 | revocation
 *   set          count u16 | revocations, by ascending subject
 *   revocation   at_ms u64 | covers_peers u8 | subject | by | reason
 *   text         len u8 | bytes of UTF-8 without NUL */
#ifndef LQ_REVOCATION_H
#define LQ_REVOCATION_H

#include "lq_buffer.h"
#include "lq_cursor.h"
#include "lq_limits.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* These limits are part of the state machine. They keep a listing below 1 MiB. */
#define LQ_REVOCATIONS_MAX 1000
#define LQ_SUBJECT_MAX     255

#define LQ_SUBJECT_DIGEST_PREFIX "sha256:"
#define LQ_SUBJECT_DIGEST_BYTES  32
#define LQ_SUBJECT_DIGEST_SIZE                                                                     \
    (sizeof LQ_SUBJECT_DIGEST_PREFIX + (size_t)2 * LQ_SUBJECT_DIGEST_BYTES)

/* `loquet token` puts this before 64 hexadecimal digits, so that secret scanners recognize a token. */
#define LQ_BEARER_PREFIX "lqt_"
#define LQ_BEARER_DIGITS 64

struct lq_revocation {
    uint64_t at_ms; /* Unix time; only for display */
    /* The peer port enforces it too, because every member was known not to be its subject. */
    bool covers_peers;
    char subject[LQ_SUBJECT_MAX + 1];
    char by[LQ_NAME_MAX + 1], reason[LQ_NAME_MAX + 1];
};

/* The numeric values are stored in the log and must not change. */
enum lq_revocation_action {
    LQ_REVOCATION_ADD = 1,
    LQ_REVOCATION_LIFT = 2,
};

struct lq_revocation_change {
    enum lq_revocation_action action;
    struct lq_revocation revocation;
};

/* ---- Subjects. */

/* Returns why `subject` is invalid, or NULL. */
const char *lq_subject_error(const char *subject);

/* Returns true for a token from `loquet token`. It is no subject, because subjects are listed and
 * logged. Its digest is one. */
bool lq_is_bearer_token(const char *text);

/* Returns true if `text` has the prefix of such a token, and at least half as many digits after it. */
bool lq_has_most_of_bearer_token(const char *text);

void lq_subject_of_digest(const uint8_t digest[LQ_SUBJECT_DIGEST_BYTES],
                          char ret_subject[LQ_SUBJECT_DIGEST_SIZE]);

/* ---- Sets. A zeroed struct is an empty set. */

struct lq_revocations {
    struct lq_revocation *items; /* by ascending subject */
    size_t n;
};

void lq_revocations_done(struct lq_revocations *set);

/* Replaces the contents of `set` with a copy of `other`. */
void lq_revocations_assign(struct lq_revocations *set, const struct lq_revocations *other);

/* Returns the revocation of the `len` bytes of `subject`, or NULL. `set` may be NULL. */
const struct lq_revocation *lq_revocations_find(const struct lq_revocations *set,
                                                const char *subject, size_t len);

/* Returns whether `change` is in effect already, so that applying it would change nothing. */
bool lq_revocations_include(const struct lq_revocations *set,
                            const struct lq_revocation_change *change);

/* Returns whether `change` would take the set beyond LQ_REVOCATIONS_MAX. */
bool lq_revocations_lack_room(const struct lq_revocations *set,
                              const struct lq_revocation_change *change);

/* Applies `change`, unless the set lacks room. A subject that is revoked already keeps its
 * revocation, which can only gain `covers_peers`. */
void lq_revocations_apply(struct lq_revocations *set, const struct lq_revocation_change *change);

/* ---- Encoding. The decoders accept untrusted input, and return false if it is malformed. */

void lq_revocation_change_put(struct lq_buffer *out, const struct lq_revocation_change *change);
bool lq_revocation_change_decode(const uint8_t *bytes, size_t len,
                                 struct lq_revocation_change *ret_change);

/* The most that lq_revocations_put writes. */
#define LQ_REVOCATIONS_LEN_MAX                                                                     \
    (2 + (size_t)LQ_REVOCATIONS_MAX * (8 + 1 + 3 + LQ_SUBJECT_MAX + 2 * LQ_NAME_MAX))

void lq_revocations_put(struct lq_buffer *out, const struct lq_revocations *set);

/* Reads into an empty set, which the caller frees even on failure. */
bool lq_revocations_read(struct lq_reader *reader, struct lq_revocations *set);

#endif
