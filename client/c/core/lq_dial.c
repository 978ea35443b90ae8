#include "lq_dial.h"

#include "lq_check.h"
#include "lq_client_limits.h"

void lq_dial_init(struct lq_dial *dial, size_t n_addresses, uint64_t random)
{
    LQ_CHECK(n_addresses > 0 && n_addresses <= LQ_ADDRESSES_MAX);
    *dial = (struct lq_dial){
        .n = n_addresses,
        .at = (size_t)(random % n_addresses),
        .random = random | 1,
        .backoff_ms = LQ_BACKOFF_MIN_MS,
    };
}

/* Starts a new attempt to connect, to the address with index `at`. Connections that are dialed from
 * now on count as part of this attempt. */
static void begin_attempt(struct lq_dial *dial, size_t at)
{
    dial->at = at;
    dial->attempt++;
    dial->is_proven = false;
}

void lq_dial_set(struct lq_dial *dial, size_t n_addresses, size_t at)
{
    LQ_CHECK(n_addresses > 0 && n_addresses <= LQ_ADDRESSES_MAX);
    dial->n = n_addresses;
    dial->failed = 0;
    if (at == SIZE_MAX) {
        begin_attempt(dial, (size_t)(lq_dial_random(dial) % n_addresses));
    } else {
        dial->at = at;
    }
}

void lq_dial_choose_direction(struct lq_dial *dial)
{
    if (dial->direction == 0) {
        dial->direction = (lq_dial_random(dial) >> 32) % 2 == 0 ? 1 : -1;
    }
}

size_t lq_dial_next(const struct lq_dial *dial)
{
    return (dial->at + (dial->direction < 0 ? dial->n - 1 : 1)) % dial->n;
}

void lq_dial_restart(struct lq_dial *dial)
{
    dial->failed = 0;
    dial->not_before_ms = 0;
    dial->backoff_ms = LQ_BACKOFF_MIN_MS;
}

uint64_t lq_dial_random(struct lq_dial *dial)
{
    dial->random ^= dial->random << 13;
    dial->random ^= dial->random >> 7;
    dial->random ^= dial->random << 17;
    return dial->random;
}

void lq_dial_connected(struct lq_dial *dial)
{
    dial->is_proven = true;
}

void lq_dial_failed_at(struct lq_dial *dial, size_t address)
{
    LQ_CHECK(address < dial->n);
    dial->failed_in[address] = ++dial->failures;
}

uint64_t lq_dial_backoff(struct lq_dial *dial, uint64_t *backoff_ms)
{
    uint64_t full_ms = lq_later(*backoff_ms, LQ_BACKOFF_MIN_MS), half_ms = full_ms / 2;

    *backoff_ms = lq_earlier(2 * full_ms, LQ_BACKOFF_MAX_MS);
    return half_ms + lq_dial_random(dial) % (half_ms + 1);
}

bool lq_dial_failed(struct lq_dial *dial, uint64_t now_ms)
{
    dial->failed++;
    lq_dial_failed_at(dial, dial->at);
    begin_attempt(dial, lq_dial_next(dial));
    if (dial->failed < dial->n) {
        return false;
    }
    dial->failed = 0;
    dial->not_before_ms = now_ms + lq_dial_backoff(dial, &dial->backoff_ms);
    return true;
}

bool lq_dial_all_failed(const struct lq_dial *dial, uint64_t failures)
{
    for (size_t i = 0; i < dial->n; i++) {
        if (dial->failed_in[i] <= failures) {
            return false;
        }
    }
    return true;
}

bool lq_dial_leave(struct lq_dial *dial, size_t address)
{
    if (address != dial->at || dial->n == 1) {
        return false;
    }
    begin_attempt(dial, lq_dial_next(dial));
    return true;
}

void lq_dial_try(struct lq_dial *dial, size_t address)
{
    begin_attempt(dial, address);
}

void lq_dial_use(struct lq_dial *dial, size_t address)
{
    begin_attempt(dial, address);
    dial->is_proven = true;
    dial->not_before_ms = 0;
}

void lq_dial_succeeded(struct lq_dial *dial)
{
    lq_dial_restart(dial);
}
