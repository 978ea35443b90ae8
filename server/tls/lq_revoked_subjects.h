/* Matches credentials against the revocations that an administrator has made (lq_revocation.h). */
#ifndef LQ_REVOKED_SUBJECTS_H
#define LQ_REVOKED_SUBJECTS_H

#include "lq_revocation.h"
#include "lq_trust_store.h"

/* An immutable copy of the revocations in force, which the handshake threads share. */
struct lq_revoked_subjects {
    atomic_uint n_refs;
    struct lq_revocations set;
};

/* Returns a copy of `set` with one reference. */
struct lq_revoked_subjects *lq_revoked_subjects_new(const struct lq_revocations *set);

/* These functions add and drop a reference. Both accept NULL. */
struct lq_revoked_subjects *lq_revoked_subjects_hold(struct lq_revoked_subjects *revoked);
void lq_revoked_subjects_drop(struct lq_revoked_subjects *revoked);

/* Returns why `port` refuses `identity`, or NULL if `set` has none of its names and no key of its
 * chain. `set` and `identity` may be NULL. */
const char *lq_revoked_subjects_check(const struct lq_revocations *set, enum lq_port_kind port,
                                      const struct lq_identity *identity);

/* Returns whether revoking `subject` would refuse `identity`, which may be NULL. */
bool lq_identity_has_subject(const struct lq_identity *identity, const char *subject);

/* Returns whether `subject` is not a name but a bearer token, perhaps copied with a few stray bytes.
 * If so, stores the token's digest as a subject. Only a token that is in `trust`, or is revoked in
 * `set`, can be recognized. `set` may be NULL. */
bool lq_subject_is_token(const struct lq_trust_store *trust, const struct lq_revocations *set,
                         const char *subject, char ret_digest[LQ_SUBJECT_DIGEST_SIZE]);

/* Returns whether `subject` is a name that a bearer token or an ACL rule of `trust` has, or the digest
 * of such a token. A rule for every name does not count. */
bool lq_subject_is_known(const struct lq_trust_store *trust, const char *subject);

static inline const struct lq_revocations *
lq_revoked_subjects_set(const struct lq_revoked_subjects *revoked)
{
    return revoked == NULL ? NULL : &revoked->set;
}

#endif
