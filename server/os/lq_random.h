/* Random numbers from the kernel. */
#ifndef LQ_RANDOM_H
#define LQ_RANDOM_H

#include <stddef.h>
#include <stdint.h>

void lq_random_fill(uint8_t *ret_bytes, size_t len); /* `len` is at most 256 */

/* Returns a random nonzero number. */
uint64_t lq_random_id(void);

#endif
