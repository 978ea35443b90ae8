#include "lq_caller_name.h"

#include "lq_holder_name.h"
#include "lq_mem.h"

#include <string.h>

static struct lq_caller *copy_of(const uint8_t *name, size_t len)
{
    struct lq_caller *caller;
    if (len == 0) {
        return NULL;
    }
    caller = lq_malloc(sizeof *caller + len);
    *caller = (struct lq_caller){.n_users = 1, .len = (uint8_t)len};
    memcpy(caller->name, name, len);
    return caller;
}

struct lq_caller *lq_caller_new(const uint8_t *known, size_t known_len, const uint8_t *claim,
                                size_t claim_len)
{
    uint8_t name[LQ_NAME_MAX];
    return copy_of(name, lq_name_make(known, known_len, claim, claim_len, name));
}

struct lq_caller *lq_caller_new_at(const char *identity, size_t identity_len, const char *address)
{
    uint8_t name[LQ_NAME_MAX];
    size_t len = lq_name_make((const uint8_t *)identity, identity_len, NULL, 0, name);
    return copy_of(name, lq_name_add_address(name, len, (const uint8_t *)address, strlen(address)));
}

struct lq_caller *lq_caller_renamed(const struct lq_caller *before, const uint8_t *claim,
                                    size_t claim_len)
{
    uint8_t name[LQ_NAME_MAX];
    const uint8_t *address;
    size_t len, address_len;
    if (before == NULL) {
        return lq_caller_new(NULL, 0, claim, claim_len);
    }
    address = lq_name_address(before->name, before->len, &address_len);
    len = lq_name_make(before->name, lq_name_known_len(before->name, before->len), claim, claim_len,
                       name);
    return copy_of(name, lq_name_add_address(name, len, address, address_len));
}

void lq_caller_free(struct lq_caller *caller)
{
    lq_free(caller);
}
