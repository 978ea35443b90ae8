/* Fuzzes the decoder for member lists as stored in the log and in snapshots. An accepted list must
 * encode to the same bytes, must be valid, and must stay valid after membership changes. */
#include "lq_check.h"
#include "lq_members.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void check_list(const struct lq_members *members)
{
    size_t n_voters = 0;
    LQ_CHECK(members->n > 0 && members->n <= LQ_MEMBERS_MAX);
    for (size_t i = 0; i < members->n; i++) {
        const struct lq_member *member = &members->items[i];
        LQ_CHECK(lq_members_find(members, member->node) == member); /* IDs are unique */
        LQ_CHECK(member->address[0] != '\0' &&
                 memchr(member->address, '\0', sizeof member->address) != NULL);
        LQ_CHECK(member->role <= LQ_ROLE_SPARE);
        n_voters += lq_members_is_voter(members, member->node) ? 1 : 0;
    }
    LQ_CHECK(n_voters == lq_members_n_voters(members));
}

static void change(struct lq_members *members)
{
    uint32_t first = members->items[0].node;
    size_t n = members->n;
    struct lq_member old = members->items[0];
    LQ_CHECK(!lq_members_add(members, first, "another:1", LQ_ROLE_VOTER));
    LQ_CHECK(lq_members_set_role(members, first, LQ_ROLE_STANDBY));
    LQ_CHECK(!lq_members_is_voter(members, first));
    LQ_CHECK(lq_members_remove(members, first) && members->n == n - 1);
    LQ_CHECK(lq_members_add(members, first, old.address, LQ_ROLE_VOTER));
    check_list(members);
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    static struct lq_members members;
    struct lq_buffer out;
    if (!lq_members_decode(&members, bytes, len)) {
        return 0;
    }
    check_list(&members);
    lq_buffer_init(&out);
    lq_members_encode(&members, &out);
    LQ_CHECK(out.len == len && memcmp(out.bytes, bytes, len) == 0);
    lq_buffer_done(&out);
    change(&members);
    return 0;
}
