#include "session_lock_invariants.h"

#include "lq_check.h"

#include <stdlib.h>
#include <string.h>

/* An upper bound on the tokens that any test issues. */
#define TOKENS_MAX UINT64_C(100000000)

void lq_grants_init(struct lq_grants *grants)
{
    *grants = (struct lq_grants){0};
}

void lq_grants_done(struct lq_grants *grants)
{
    for (size_t i = 0; i < grants->n; i++) {
        free(grants->by_token[i].key);
    }
    free(grants->by_token);
    free(grants->fresh);
    free(grants->changes);
    free(grants->given_up);
}

/* Returns the grant with this token, or NULL if no grant response carried it. */
static struct lq_grant *find(const struct lq_grants *grants, uint64_t token)
{
    return token < grants->n && grants->by_token[token].is_known ? &grants->by_token[token] : NULL;
}

static void reserve(struct lq_grants *grants, uint64_t token)
{
    size_t n = 2 * (size_t)token + 64;
    if (token < grants->n) {
        return;
    }
    grants->by_token = reallocarray(grants->by_token, n, sizeof *grants->by_token);
    grants->fresh = reallocarray(grants->fresh, n, sizeof *grants->fresh);
    LQ_CHECK(grants->by_token != NULL && grants->fresh != NULL);
    memset(grants->by_token + grants->n, 0, (n - grants->n) * sizeof *grants->by_token);
    grants->n = n;
}

const char *lq_grants_granted(struct lq_grants *grants, uint64_t token, const uint8_t *key,
                              uint16_t key_len, const struct lq_grant_terms *terms)
{
    if (token == 0 || token > TOKENS_MAX || token <= grants->last_token) {
        return "token did not increase";
    }
    reserve(grants, token);
    if (grants->by_token[token].is_known) {
        return "token was issued twice";
    }
    grants->by_token[token] = (struct lq_grant){.is_known = true,
                                                .deadline_ms = terms->now_ms + terms->lease_ms + 1,
                                                .lease_ms = terms->lease_ms,
                                                .limit = terms->limit,
                                                .slots = terms->slots,
                                                .claim = terms->claim,
                                                .key_len = key_len};
    grants->by_token[token].key = malloc(key_len);
    LQ_CHECK(grants->by_token[token].key != NULL);
    memcpy(grants->by_token[token].key, key, key_len);
    grants->fresh[grants->n_fresh++] = token;
    return NULL;
}

static void record_change(struct lq_grants *grants, uint64_t token, uint64_t now_ms,
                          uint32_t lease_ms)
{
    if (grants->n_changes == grants->cap_changes) {
        grants->cap_changes = 2 * grants->cap_changes + 16;
        grants->changes =
            reallocarray(grants->changes, grants->cap_changes, sizeof *grants->changes);
        LQ_CHECK(grants->changes != NULL);
    }
    grants->changes[grants->n_changes++] =
        (struct lq_grant_change){.token = token, .now_ms = now_ms, .lease_ms = lease_ms};
}

void lq_grants_renewed(struct lq_grants *grants, uint64_t token, uint64_t now_ms, uint32_t lease_ms)
{
    record_change(grants, token, now_ms, lease_ms);
}

void lq_grants_released(struct lq_grants *grants, uint64_t token)
{
    record_change(grants, token, 0, 0);
}

void lq_grants_lost(struct lq_grants *grants, uint64_t token)
{
    struct lq_grant *grant = find(grants, token);
    if (grant != NULL) {
        grant->is_lost = true;
    }
}

void lq_grants_give_up(struct lq_grants *grants, const struct lq_claim *claim)
{
    grants->given_up = reallocarray(grants->given_up, grants->n_given_up + 1, sizeof *claim);
    LQ_CHECK(grants->given_up != NULL);
    grants->given_up[grants->n_given_up++] = *claim;
}

static bool is_given_up(const struct lq_grants *grants, const struct lq_claim *claim)
{
    for (size_t i = 0; lq_claim_is_set(claim) && i < grants->n_given_up; i++) {
        if (lq_claim_matches(&grants->given_up[i], claim) &&
            grants->given_up[i].attempt >= claim->attempt) {
            return true;
        }
    }
    return false;
}

/* Applies a release or renewal.
 *
 * An unknown token is ignored. Its grant may have gone to a client that had disconnected, and
 * another client may have guessed the token.
 *
 * If a token is renewed several times in one event loop iteration, the order of the renewals is
 * unknown. The shortest of their leases is then assumed. */
static const char *apply_change(struct lq_grants *grants, const struct lq_grant_change *change)
{
    struct lq_grant *grant = find(grants, change->token);
    uint32_t lease_ms;
    if (grant == NULL) {
        return NULL;
    }
    lease_ms = change->lease_ms == 0 ? grant->lease_ms : change->lease_ms;
    if (change->now_ms == 0 && grant->is_released) {
        return "token was released twice";
    }
    if (change->now_ms == 0) {
        grant->is_released = true;
    } else if (!grant->is_renewed || lease_ms < grant->lease_ms) {
        grant->deadline_ms = change->now_ms + lease_ms + 1;
        grant->lease_ms = lease_ms;
        grant->is_renewed = true;
    }
    return NULL;
}

static const char *apply_changes(struct lq_grants *grants)
{
    const char *fault = NULL;
    for (size_t i = 0; i < grants->n_changes && fault == NULL; i++) {
        fault = apply_change(grants, &grants->changes[i]);
    }
    for (size_t i = 0; i < grants->n_changes; i++) {
        struct lq_grant *grant = find(grants, grants->changes[i].token);
        if (grant != NULL) {
            grant->is_renewed = false;
        }
    }
    grants->n_changes = 0;
    return fault;
}

static bool is_same_key(const struct lq_grant *grant, const struct lq_grant *other)
{
    return other->key_len == grant->key_len && memcmp(other->key, grant->key, grant->key_len) == 0;
}

static bool is_held(const struct lq_grant *grant, uint64_t now_ms)
{
    return grant->is_known && !grant->is_released && !grant->is_lost && grant->deadline_ms > now_ms;
}

/* Returns true if the key's holder count stays within its limit after the grant of `token`. The
 * limit is the lowest that any current holder without a pool requested, including the new holder. No
 * slot may have two holders. */
static bool is_within_limit(const struct lq_grants *grants, uint64_t token, uint64_t now_ms)
{
    const struct lq_grant *grant = &grants->by_token[token];
    uint64_t n = 1, limit = grant->slots == 0 ? grant->limit : UINT16_MAX;
    for (uint64_t before = token - 1; before > 0; before--) {
        const struct lq_grant *other = &grants->by_token[before];
        if (is_held(other, now_ms) && is_same_key(grant, other) &&
            !is_given_up(grants, &other->claim)) {
            if ((other->slots & grant->slots & INT64_MAX) != 0) {
                return false;
            }
            n++;
            limit = other->slots == 0 && other->limit < limit ? other->limit : limit;
        }
    }
    return n <= limit;
}

const char *lq_grants_check(struct lq_grants *grants, uint64_t now_ms)
{
    const char *fault = apply_changes(grants);
    for (size_t i = 0; i < grants->n_fresh; i++) {
        uint64_t token = grants->fresh[i];
        if (!is_within_limit(grants, token, now_ms)) {
            fault = "key has too many holders";
        }
        grants->last_token = token > grants->last_token ? token : grants->last_token;
    }
    grants->n_fresh = 0;
    return fault;
}
