#include "lq_quota.h"

#include "lq_check.h"
#include "lq_limits.h"

#include <string.h>

const uint8_t *lq_quota_find(const struct lq_quota *quota, const uint8_t *identity, size_t len)
{
    for (size_t at = 0; at < quota->overrides_len; at += LQ_OVERRIDE_BYTES(quota->overrides[at])) {
        const uint8_t *override = quota->overrides + at;
        if (override[0] == len && memcmp(override + 1, identity, len) == 0) {
            return override;
        }
    }
    return NULL;
}

uint32_t lq_quota_of(const struct lq_quota *quota, const uint8_t *identity, size_t len)
{
    const uint8_t *override = lq_quota_find(quota, identity, len);
    struct lq_reader reader;
    if (override == NULL) {
        return quota->limit;
    }
    reader = lq_reader_of(override + 1 + len, sizeof(uint32_t));
    return lq_read_u32(&reader);
}

bool lq_quota_is_reached(const struct lq_quota *quota, const uint8_t *identity, size_t len,
                         uint64_t used)
{
    uint32_t limit = lq_quota_of(quota, identity, len);
    return limit != LQ_QUOTA_UNLIMITED && used >= limit;
}

void lq_quota_write_override(struct lq_writer *writer, const uint8_t *identity, size_t len,
                             uint32_t limit)
{
    LQ_CHECK(len >= 1 && len <= LQ_NAME_MAX);
    lq_write_u8(writer, (uint8_t)len);
    lq_write_bytes(writer, identity, len);
    lq_write_u32(writer, limit);
}

bool lq_quota_is_valid(const struct lq_quota *quota)
{
    struct lq_reader reader = lq_reader_of(quota->overrides, quota->overrides_len);
    for (size_t n = 0; n < LQ_QUOTA_OVERRIDES_MAX && reader.left > 0 && !reader.failed; n++) {
        uint8_t len = lq_read_u8(&reader);
        (void)lq_read_bytes(&reader, len);
        (void)lq_read_u32(&reader);
        reader.failed = reader.failed || len == 0 || len > LQ_NAME_MAX;
    }
    return !reader.failed && reader.left == 0 && quota->overrides_len <= LQ_QUOTA_BYTES_MAX;
}
