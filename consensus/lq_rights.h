/* Who may do what with which keys (docs/security.md, "Rights"). A rule a line, `right name key`;
 * rules only allow. Pure. */
#ifndef LQ_RIGHTS_H
#define LQ_RIGHTS_H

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

struct lq_rights;

struct lq_rights_fault {
    size_t line;
    const char *why; /* static */
};

/* Reads the text of a file, which is copied. NULL: `ret_fault` says why. */
struct lq_rights *lq_rights_new(const uint8_t *text, size_t len, struct lq_rights_fault *ret_fault);

void lq_rights_free(struct lq_rights *rights);

size_t lq_rights_count(const struct lq_rights *rights);

/* `names` are those of one certificate, with a blank between them; any of them counts. Takes a
 * search for each, and a look at their rules and at those whose name is a prefix. */
bool lq_rights_allow(const struct lq_rights *rights, const char *names, const struct lq_need *need);

const char *lq_right_word(enum lq_right right);

#endif
