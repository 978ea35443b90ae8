/* The persistent token state of a standalone server. It prevents a later run from issuing the same
 * fencing token again. A standalone server has no log, so it derives its first token from the wall
 * clock. That alone is not enough, because the clock can be set back.
 *
 * The server therefore reserves tokens in blocks, by writing an upper bound ahead of time. It
 * issues a token only after a bound at or above that token is durable. This module does no I/O; see
 * lq_standalone_datadir.h.
 *
 *   loquet-tokens 1
 *   last 1766571513000000     the bound: no higher token has been issued
 *   clock 1766571512000000    the latest wall clock time seen, in microseconds
 *   check 0123456789abcdef    XXH3 of the lines above */
#ifndef LQ_TOKEN_RESERVATION_H
#define LQ_TOKEN_RESERVATION_H

#include <stdbool.h>
#include <stdint.h>

#define LQ_TOKENS_TEXT_SIZE 160 /* buffer size for the file's text, including the NUL */

/* Upper limit for plausible token and clock values. */
#define LQ_TOKENS_MAX (UINT64_MAX >> 1)

/* Number of fencing tokens that a server reserves at a time. The next reservation is written when
 * half of them are used. Even at the highest grant rate, the other half lasts ten seconds, which is
 * enough for a slow disk.
 *
 * A server's first token is the wall clock time in microseconds, so this many tokens correspond to
 * about one second. After a crash, tokens can be about one second ahead of the clock. */
#define LQ_TOKENS_STEP (UINT64_C(1) << 20)

struct lq_tokens {
    uint64_t last;
    uint64_t clock_us;
};

void lq_tokens_format(const struct lq_tokens *tokens, char ret_text[LQ_TOKENS_TEXT_SIZE]);

/* Parses the text of the token file. Returns false if the text is damaged or from a later version.
 */
bool lq_tokens_parse(const char *text, struct lq_tokens *ret_tokens);

/* Computes the token state at server startup. `before` is the previous run's state (zeros for the
 * first run), and `now_us` is the wall clock. `ret_first` receives the first token. `ret_tokens`
 * receives the state that must be durable before that token is issued.
 *
 * Normally `now_us` is higher than all earlier tokens, and the function returns 0. Otherwise the
 * tokens continue from `before->last`, and the function returns how many microseconds the clock has
 * gone back. */
uint64_t lq_tokens_begin(const struct lq_tokens *before, uint64_t now_us, uint64_t step,
                         uint64_t *ret_first, struct lq_tokens *ret_tokens);

/* Returns the upper bound on tokens that should be stored on disk. `last` is the current bound, and
 * `promised` is the highest token that has been or will be issued. Returns `last` if more than
 * `step` / 2 tokens remain below that bound, and `promised` + `step` otherwise. */
uint64_t lq_tokens_next_bound(uint64_t last, uint64_t promised, uint64_t step);

#endif
