/* What a single server remembers of its tokens, so that a run after it gives none of them again. It
 * has no log to look them up in, and the wall clock, from which tokens start, can be set back.
 *
 * A bound is written ahead of the tokens, in steps: a token is given only when a bound that is not
 * below it is durable. No I/O in here: see lq_tokenfile.h.
 *
 *   loquet-tokens 1
 *   last 1766571513000000     no token above it was given
 *   clock 1766571512000000    the latest wall clock that was seen, in us
 *   check 0123456789abcdef    XXH3 of the lines above
 */
#ifndef LQ_TOKEN_STATE_H
#define LQ_TOKEN_STATE_H

#include <stdbool.h>
#include <stdint.h>

#define LQ_TOKENS_TEXT 160 /* above the longest text, with its NUL */

/* Above every token and every clock that is none by mistake. */
#define LQ_TOKENS_MAX (UINT64_MAX >> 1)

/* How far the bound is moved at a time, by a server. Half of it lasts for ten seconds of the most
 * that a server can grant, so a disk may be slow; and all of it is a second of the clock, by which
 * tokens run ahead after a server was killed. */
#define LQ_TOKENS_STEP (UINT64_C(1) << 20)

struct lq_tokens {
    uint64_t last;
    uint64_t clock_us;
};

void lq_tokens_format(const struct lq_tokens *tokens, char ret_text[LQ_TOKENS_TEXT]);

/* False: the text is not whole, or of a later version. */
bool lq_tokens_parse(const char *text, struct lq_tokens *ret_tokens);

/* Where a run begins that follows `before` (zeros: the first one), at a wall clock of `now_us`: its
 * first token, and what has to be durable before that is given. Returns by how much the clock is
 * behind what it showed before, if tokens would have been given again because of that; else 0. */
uint64_t lq_tokens_begin(const struct lq_tokens *before, uint64_t now_us, uint64_t step,
                         uint64_t *ret_first, struct lq_tokens *ret_tokens);

/* The bound to be made durable next, when tokens up to `promised` were given or will be; the present
 * one, `last`, while half a step is left. */
uint64_t lq_tokens_ahead(uint64_t last, uint64_t promised, uint64_t step);

#endif
