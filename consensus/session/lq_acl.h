/* Who may do what with which keys (docs/security.md, "Rights"). A rule a line, `right name key`;
 * rules only allow. Pure. */
#ifndef LQ_ACL_H
#define LQ_ACL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Each includes those before it. */
enum lq_right {
    LQ_RIGHT_SEE,
    LQ_RIGHT_LOCK,
    LQ_RIGHT_ADMIN,
};

#define LQ_RIGHTS 3

enum lq_need_kind {
    LQ_NEED_KEY,
    LQ_NEED_PREFIX, /* all keys that begin so */
    LQ_NEED_SOME,   /* whichever key */
};

/* What a request needs. */
struct lq_need {
    enum lq_right right;
    enum lq_need_kind kind;
    const uint8_t *key; /* not NULL */
    size_t key_len;
};

struct lq_acl;

struct lq_acl_fault {
    size_t line;
    const char *why; /* static */
};

/* Reads the text of a file, which is copied. NULL: `ret_fault` says why. */
struct lq_acl *lq_acl_new(const uint8_t *text, size_t len, struct lq_acl_fault *ret_fault);

void lq_acl_free(struct lq_acl *acl);

size_t lq_acl_count(const struct lq_acl *acl);

/* `names` are those of one certificate, with a blank between them; any of them counts. Takes a
 * search for each, and a look at their rules and at those whose name is a prefix. */
bool lq_acl_allow(const struct lq_acl *acl, const char *names, const struct lq_need *need);

const char *lq_right_word(enum lq_right right);

#endif
