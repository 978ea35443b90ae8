/* Fuzzes the decoders for revocations as stored in the log, in snapshots and by an in-memory server.
 * What they accept must encode to the same bytes, and every subject of a set must be found. */
#include "lq_check.h"
#include "lq_revocation.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len);

static void check_set(struct lq_revocations *set)
{
    while (set->n > 0) {
        struct lq_revocation_change lift = {LQ_REVOCATION_LIFT, set->items[set->n / 2]};
        const char *subject = lift.revocation.subject;
        LQ_CHECK(lq_revocations_find(set, subject, strlen(subject)) == &set->items[set->n / 2]);
        lq_revocations_apply(set, &lift);
        LQ_CHECK(lq_revocations_include(set, &lift));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t len)
{
    struct lq_reader reader = lq_reader_of(bytes, len);
    struct lq_revocations set = {0};
    struct lq_revocation_change change;
    struct lq_buffer out = {0};
    if (lq_revocation_change_decode(bytes, len, &change)) {
        lq_revocation_change_put(&out, &change);
        LQ_CHECK(out.len == len && memcmp(out.bytes, bytes, len) == 0);
    } else if (lq_revocations_read(&reader, &set)) {
        lq_revocations_put(&out, &set);
        LQ_CHECK(out.len == len - reader.left && memcmp(out.bytes, bytes, out.len) == 0);
        check_set(&set);
    }
    lq_revocations_done(&set);
    lq_buffer_done(&out);
    return 0;
}
