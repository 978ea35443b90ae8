/* The access control list (ACL): which client names have which permission on which keys
 * (docs/operate/access.md). The file has one rule per line, `right name key`, and there are no deny
 * rules. This module does no I/O. */
#ifndef LQ_ACL_H
#define LQ_ACL_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Permissions, from weakest to strongest. Each implies the weaker ones. SEE is the read permission.
 */
enum lq_right {
    LQ_RIGHT_SEE,
    LQ_RIGHT_LOCK,
    LQ_RIGHT_ADMIN,
};

#define LQ_RIGHTS 3

enum lq_need_kind {
    LQ_NEED_KEY,
    LQ_NEED_PREFIX,  /* the permission is needed on every key that starts with `key` */
    LQ_NEED_ANY_KEY, /* the permission is needed on at least one key, no matter which */
    LQ_NEED_BACKUP,  /* a `backup` rule is needed; `right` and `key` are ignored */
};

/* The permission that a request requires. */
struct lq_need {
    enum lq_right right;
    enum lq_need_kind kind;
    const uint8_t *key; /* never NULL */
    size_t key_len;
};

struct lq_acl;

struct lq_acl_fault {
    size_t line;
    const char *why; /* static error message */
};

/* Parses the text of an ACL file, which is copied. On a syntax error, returns NULL and fills
 * `ret_fault`. */
struct lq_acl *lq_acl_new(const uint8_t *text, size_t len, struct lq_acl_fault *ret_fault);

void lq_acl_free(struct lq_acl *acl);

size_t lq_acl_count(const struct lq_acl *acl);

/* Returns a nonzero hash of the rules that ignores their order, comments and blanks, or 0 if `acl`
 * is NULL. Nodes compare it, so it must not change between releases. */
uint64_t lq_acl_digest(const struct lq_acl *acl);

/* Returns true if a rule grants `need` to any of `names`, the space-separated names of one
 * certificate. For each name, this costs a binary search plus a scan of that name's rules and of
 * all wildcard-name rules. */
bool lq_acl_allow(const struct lq_acl *acl, const char *names, const struct lq_need *need);

/* Returns true if a rule matches `name`, not counting the rules for every name. */
bool lq_acl_has_name(const struct lq_acl *acl, const char *name);

/* What one rule allows. */
struct lq_acl_permission {
    const uint8_t *key; /* UTF-8, without the `*`; owned by the ACL */
    size_t key_len;
    enum lq_right right;
    bool is_prefix;
};

/* Stores the permissions of up to `max` rules that match any of `names`, and returns their number. */
size_t lq_acl_permissions(const struct lq_acl *acl, const char *names,
                          struct lq_acl_permission *ret_permissions, size_t max);

const char *lq_right_name(enum lq_right right);

#endif
