/* Fuzzes the ACL file parser. A rejected file must come with a line number. In an accepted file,
 * any permission must imply the read permission, and access to a prefix must imply access to its
 * keys. */
#include "lq_acl.h"
#include "lq_check.h"

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static bool allows(const struct lq_acl *acl, enum lq_right right, enum lq_need_kind kind)
{
    return lq_acl_allow(acl, "web-1 worker",
                        &(struct lq_need){right, kind, (const uint8_t *)"jobs/a", 6});
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct lq_acl_fault fault = {0};
    struct lq_acl *acl = lq_acl_new(bytes, len, &fault);
    LQ_CHECK(acl != NULL || (fault.why != NULL && fault.line >= 1 && fault.line <= len));
    for (enum lq_right right = LQ_RIGHT_SEE; acl != NULL && right <= LQ_RIGHT_ADMIN; right++) {
        bool has_key = allows(acl, right, LQ_NEED_KEY);
        LQ_CHECK(has_key || !allows(acl, right, LQ_NEED_PREFIX));
        LQ_CHECK(!has_key || allows(acl, right, LQ_NEED_ANY_KEY));
        LQ_CHECK(!has_key || allows(acl, LQ_RIGHT_SEE, LQ_NEED_KEY));
    }
    lq_acl_free(acl);
    return 0;
}
