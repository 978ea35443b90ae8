/* Converts between the simulator's key numbers and the key names that clients send. */
#include "sim_client_key_names.h"

#include "lq_limits.h"

#include <stdio.h>
#include <string.h>

/* One key in LONG_EVERY has a long name. */
#define LONG_EVERY 8
#define LONG_TAIL  ", a lock with a name as long as people give them"

size_t sim_key_name(uint32_t key, uint8_t ret_name[SIM_KEY_NAME])
{
    char text[SIM_KEY_NAME];
    int len = snprintf(text, sizeof text, "k%u%s", (unsigned)key,
                       key % LONG_EVERY == LONG_EVERY - 1 ? LONG_TAIL : "");
    memcpy(ret_name, text, (size_t)len);
    if (key >= SIM_LONGEST_FIRST && key < SIM_LONGEST_FIRST + SIM_LONGEST_KEYS) {
        memset(ret_name + len, '.', SIM_KEY_NAME - (size_t)len);
        return SIM_KEY_NAME;
    }
    return (size_t)len;
}

const uint8_t *sim_value_of(uint64_t owner, uint16_t *ret_len)
{
    static const uint16_t lens[] = {0, 1, 1, 14, 14, 255, LQ_VALUE_MAX};
    static const uint8_t bytes[LQ_VALUE_MAX + 8] = "\xff\n\0a value that is not text";
    size_t which = owner % (sizeof lens / sizeof *lens);
    *ret_len = lens[which];
    return bytes + which;
}

struct lq_claim sim_claim_of(uint64_t number, uint32_t attempt)
{
    struct lq_claim claim = {.attempt = attempt};
    /* Neighboring claims differ in only one half, so that a comparison of the other is not enough. */
    size_t half = number % 2 * LQ_CLAIM_ID_LEN / 2;
    for (size_t i = 0; i < sizeof number; i++) {
        claim.id[half + i] = (uint8_t)(number >> 8 * i);
    }
    return claim;
}

uint32_t sim_key_of(const uint8_t *name, size_t len)
{
    uint8_t expected[SIM_KEY_NAME];
    uint32_t key = 0;
    size_t at = 1;
    while (at < len && at < 5 && name[at] >= '0' && name[at] <= '9') {
        key = 10 * key + (uint32_t)(name[at++] - '0');
    }
    if (key >= SIM_KEYS || len > SIM_KEY_NAME || sim_key_name(key, expected) != len ||
        memcmp(name, expected, len) != 0) {
        return SIM_KEY_UNKNOWN;
    }
    return key;
}
