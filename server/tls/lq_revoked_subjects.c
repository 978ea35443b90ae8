#include "lq_revoked_subjects.h"

#include "lq_mem.h"

#include <stdio.h>
#include <string.h>

struct lq_revoked_subjects *lq_revoked_subjects_new(const struct lq_revocations *set)
{
    struct lq_revoked_subjects *revoked = lq_calloc(1, sizeof *revoked);
    atomic_init(&revoked->n_refs, 1);
    lq_revocations_assign(&revoked->set, set);
    return revoked;
}

struct lq_revoked_subjects *lq_revoked_subjects_hold(struct lq_revoked_subjects *revoked)
{
    if (revoked != NULL) {
        atomic_fetch_add(&revoked->n_refs, 1);
    }
    return revoked;
}

void lq_revoked_subjects_drop(struct lq_revoked_subjects *revoked)
{
    if (revoked != NULL && atomic_fetch_sub(&revoked->n_refs, 1) == 1) {
        lq_revocations_done(&revoked->set);
        lq_free(revoked);
    }
}

static bool is_refused(const struct lq_revocations *set, enum lq_port_kind port,
                       const char *subject, size_t len)
{
    const struct lq_revocation *found = lq_revocations_find(set, subject, len);
    return found != NULL && (port != LQ_PORT_PEER || found->covers_peers);
}

const char *lq_revoked_subjects_check(const struct lq_revocations *set, enum lq_port_kind port,
                                      const struct lq_identity *identity)
{
    if (set == NULL || set->n == 0 || identity == NULL) {
        return NULL;
    }
    for (const char *name = identity->names; *name != '\0'; name += strspn(name, " ")) {
        size_t len = strcspn(name, " ");
        if (is_refused(set, port, name, len)) {
            return "the certificate's name is revoked: see loquet revocations";
        }
        name += len;
    }
    for (size_t i = 0; i < identity->n_ids; i++) {
        char subject[LQ_SUBJECT_DIGEST_SIZE];
        if (i % LQ_CERT_IDS >= LQ_KEY_IDS) {
            continue;
        }
        lq_subject_of_digest(identity->ids[i].bytes, subject);
        if (is_refused(set, port, subject, sizeof subject - 1)) {
            return "the certificate's key is revoked: see loquet revocations";
        }
    }
    return NULL;
}

bool lq_identity_has_subject(const struct lq_identity *identity, const char *subject)
{
    struct lq_revocation revocation = {0};
    (void)snprintf(revocation.subject, sizeof revocation.subject, "%s", subject);
    return lq_revoked_subjects_check(&(struct lq_revocations){.items = &revocation, .n = 1},
                                     LQ_PORT_CLIENT, identity) != NULL;
}

/* ---- Bearer tokens. */

/* How much may have been copied along with a token, such as "LOQUET_TOKEN=", quotes or a full stop. */
#define STRAY_BEFORE_MAX 24
#define STRAY_AFTER_MAX  4
/* No shorter text has 128 random bits. It is more likely a name, or a part of one. */
#define TOKEN_LEN_MIN 20

static bool has_token(const struct lq_trust_store *trust, const struct lq_bearer_digest *digest)
{
    return trust->http_tokens != NULL && lq_bearer_tokens_find(trust->http_tokens, digest) != NULL;
}

static bool has_token_name(const struct lq_trust_store *trust, const char *name)
{
    return trust->http_tokens != NULL && lq_bearer_tokens_have_name(trust->http_tokens, name);
}

/* Tries `text` as it is, and as a token of ours that has lost its prefix. */
static bool is_token(const struct lq_trust_store *trust, const struct lq_revocations *set,
                     const char *text, size_t len, char ret_digest[LQ_SUBJECT_DIGEST_SIZE])
{
    static const char *const prefixes[] = {"", LQ_BEARER_PREFIX};
    for (size_t i = 0; i < sizeof prefixes / sizeof *prefixes; i++) {
        char token[sizeof LQ_BEARER_PREFIX + LQ_SUBJECT_MAX], subject[LQ_SUBJECT_DIGEST_SIZE];
        struct lq_bearer_digest digest;
        (void)snprintf(token, sizeof token, "%s%.*s", prefixes[i], (int)len, text);
        digest = lq_bearer_digest_of(token, strlen(token));
        lq_subject_of_digest(digest.bytes, subject);
        if (has_token(trust, &digest) ||
            lq_revocations_find(set, subject, strlen(subject)) != NULL) {
            memcpy(ret_digest, subject, sizeof subject);
            return true;
        }
    }
    return false;
}

bool lq_subject_is_token(const struct lq_trust_store *trust, const struct lq_revocations *set,
                         const char *subject, char ret_digest[LQ_SUBJECT_DIGEST_SIZE])
{
    size_t len = strlen(subject);
    if (has_token_name(trust, subject)) {
        return false;
    }
    if (len < TOKEN_LEN_MIN || lq_subject_is_known(trust, subject)) {
        set = NULL; /* someone may have mistaken this name for a token, and revoked its digest */
    }
    for (size_t before = 0; before <= STRAY_BEFORE_MAX; before++) {
        for (size_t after = 0; after <= STRAY_AFTER_MAX; after++) {
            size_t n_stray = before + after;
            if ((n_stray == 0 || len >= n_stray + TOKEN_LEN_MIN) &&
                is_token(trust, set, subject + before, len - n_stray, ret_digest)) {
                return true;
            }
        }
    }
    return false;
}

bool lq_subject_is_known(const struct lq_trust_store *trust, const char *subject)
{
    struct lq_bearer_digest digest;
    if (lq_bearer_digest_parse(subject, strlen(subject), &digest)) {
        return has_token(trust, &digest);
    }
    return has_token_name(trust, subject) ||
           (trust->rights != NULL && lq_acl_has_name(trust->rights, subject));
}
