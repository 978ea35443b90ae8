/* Keeps fencing tokens from outrunning the wall clock. Tokens start at the wall clock in
 * microseconds, and a server that replaces a lost one relies on that being higher than any token
 * issued before (decision 0024). That holds only if fewer than one is issued per microsecond.
 *
 * This is a token bucket. It starts almost empty, and its owner admits no more work while it is in
 * debt. Work that is already admitted may overdraw it. */
#ifndef LQ_TOKEN_PACE_H
#define LQ_TOKEN_PACE_H

#include <stdint.h>

struct lq_token_pace {
    uint32_t per_ms; /* 0: unlimited */
    int64_t credit;  /* tokens that may be issued at `at_ms` */
    uint64_t at_ms;
    uint64_t last_token;
};

/* Starts pacing at `now_ms`, when the last token issued is `last_token`. */
void lq_token_pace_init(struct lq_token_pace *pace, uint32_t per_ms, uint64_t last_token,
                        uint64_t now_ms);

/* Charges the tokens up to `last_token`, and credits the time up to `now_ms`. Neither may
 * decrease. */
void lq_token_pace_update(struct lq_token_pace *pace, uint64_t last_token, uint64_t now_ms);

/* Returns how many more tokens may be issued as of the last update. A negative result is a debt. */
int64_t lq_token_pace_credit(const struct lq_token_pace *pace);

/* Returns the time at which the credit is positive again, or 0 if it is positive. */
uint64_t lq_token_pace_due_ms(const struct lq_token_pace *pace);

#endif
