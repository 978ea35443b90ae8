/* Random numbers from the kernel. */
#ifndef LQ_RANDOM_H
#define LQ_RANDOM_H

#include <stddef.h>
#include <stdint.h>

/* Returns 0, or the errno with which the kernel or a sandbox refuses random numbers. */
int lq_random_check(void);

void lq_random_fill(uint8_t *ret_bytes, size_t len); /* `len` is at most 256 */

/* Returns a random nonzero number. */
uint64_t lq_random_id(void);

#endif
