/* Maps the key numbers that simulated clients use to names on the wire. A few keys are heavily
 * contended (hot), most are not, and some have long names. Also provides the values and
 * claims that clients attach to acquires. */
#ifndef SIM_CLIENT_KEY_NAMES_H
#define SIM_CLIENT_KEY_NAMES_H

#include "lq_claim.h"

#include <stddef.h>
#include <stdint.h>

#define SIM_KEYS        256
#define SIM_KEY_UNKNOWN UINT32_MAX
#define SIM_KEY_NAME    1024 /* buffer size that fits any key name */

/* Keys in this range have the longest names that the protocol allows. */
#define SIM_LONGEST_FIRST 208
#define SIM_LONGEST_KEYS  16

/* Writes the name of `key`, which must be less than SIM_KEYS, and returns its length. */
size_t sim_key_name(uint32_t key, uint8_t ret_name[SIM_KEY_NAME]);

/* Returns the key number for a name, or SIM_KEY_UNKNOWN. */
uint32_t sim_key_of(const uint8_t *name, size_t len);

/* Returns the value that the acquire `owner` has if it has one, and sets `ret_len`, which may be 0.
 * There are only a few values, so that clients also repeat them. The memory is static. */
const uint8_t *sim_value_of(uint64_t owner, uint16_t *ret_len);

/* Returns an attempt of the claim with this number, which must not be 0. */
struct lq_claim sim_claim_of(uint64_t number, uint32_t attempt);

#endif
