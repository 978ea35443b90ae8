/* The bearer tokens of the HTTP lock API (docs/operate/access.md). The file has one line per token,
 * `NAME sha256:HEX`, where NAME is the name that the ACL and the quotas use. A set is immutable.
 * This module does no I/O. */
#ifndef LQ_BEARER_TOKENS_H
#define LQ_BEARER_TOKENS_H

#include "lq_acl.h"

struct lq_bearer_digest {
    uint8_t bytes[32];
};

struct lq_bearer_tokens;

/* Parses the text of a token file, which is copied. `salt` must be secret. On a syntax error,
 * returns NULL and fills `ret_fault`, which never quotes the file. */
struct lq_bearer_tokens *lq_bearer_tokens_new(const char *text, size_t len,
                                              const struct lq_bearer_digest *salt,
                                              struct lq_acl_fault *ret_fault);

struct lq_bearer_tokens *lq_bearer_tokens_copy(const struct lq_bearer_tokens *tokens);
void lq_bearer_tokens_free(struct lq_bearer_tokens *tokens);

size_t lq_bearer_tokens_count(const struct lq_bearer_tokens *tokens);

/* Returns a digest of the names and tokens, in any order. It is 0 for NULL and for an empty set. */
uint64_t lq_bearer_tokens_digest(const struct lq_bearer_tokens *tokens);

bool lq_bearer_tokens_have_name(const struct lq_bearer_tokens *tokens, const char *name);

struct lq_bearer_digest lq_bearer_digest_of(const char *token, size_t len);

/* Parses `sha256:HEX`. Returns false for any other text, and leaves `ret_digest` undefined. */
bool lq_bearer_digest_parse(const char *text, size_t len, struct lq_bearer_digest *ret_digest);

/* Returns the name of a token, which lives as long as the set, or NULL if the token is unknown. The
 * time that this takes reveals nothing about the stored digests. */
const char *lq_bearer_tokens_find(const struct lq_bearer_tokens *tokens,
                                  const struct lq_bearer_digest *digest);

#endif
