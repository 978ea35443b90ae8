#include "lq_caller_name.h"

#include "lq_holder_name.h"
#include "lq_mem.h"

#include <string.h>

struct lq_caller *lq_caller_new(const uint8_t *known, size_t known_len, const uint8_t *claim,
                                size_t claim_len)
{
    uint8_t name[LQ_NAME_MAX];
    size_t len = lq_name_make(known, known_len, claim, claim_len, name);
    struct lq_caller *caller;
    if (len == 0) {
        return NULL;
    }
    caller = lq_malloc(sizeof *caller + len);
    *caller = (struct lq_caller){.n_users = 1, .len = (uint8_t)len};
    memcpy(caller->name, name, len);
    return caller;
}

void lq_caller_free(struct lq_caller *caller)
{
    lq_free(caller);
}
