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
