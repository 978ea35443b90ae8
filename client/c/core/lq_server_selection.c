#include "lq_server_selection.h"

#include "lq_check.h"
#include "lq_client_limits.h"

#include <string.h>

void lq_server_selection_init(struct lq_server_selection *selection, size_t n_addresses,
                              uint64_t random)
{
    LQ_CHECK(n_addresses > 0 && n_addresses <= LQ_ADDRESSES_MAX);
    *selection = (struct lq_server_selection){
        .n = n_addresses,
        .at = (size_t)(random % n_addresses),
        .random = random | 1,
        .backoff_ms = LQ_BACKOFF_MIN_MS,
    };
}

/* Starts a new attempt to connect, to the address with index `at`. Connections that are dialed from
 * now on count as part of this attempt. */
static void begin_attempt(struct lq_server_selection *selection, size_t at)
{
    selection->at = at;
    selection->attempt++;
    selection->is_proven = false;
}

void lq_server_selection_set(struct lq_server_selection *selection, size_t n_addresses, size_t at)
{
    LQ_CHECK(n_addresses > 0 && n_addresses <= LQ_ADDRESSES_MAX);
    memset(selection->response_ms, 0, sizeof selection->response_ms);
    selection->n = n_addresses;
    selection->failed = 0;
    if (at == SIZE_MAX) {
        begin_attempt(selection, (size_t)(lq_server_selection_random(selection) % n_addresses));
    } else {
        selection->at = at;
    }
}

void lq_server_selection_choose_direction(struct lq_server_selection *selection)
{
    if (selection->direction == 0) {
        selection->direction = (lq_server_selection_random(selection) >> 32) % 2 == 0 ? 1 : -1;
    }
}

size_t lq_server_selection_next(const struct lq_server_selection *selection)
{
    return (selection->at + (selection->direction < 0 ? selection->n - 1 : 1)) % selection->n;
}

void lq_server_selection_restart(struct lq_server_selection *selection)
{
    selection->failed = 0;
    selection->not_before_ms = 0;
    selection->backoff_ms = LQ_BACKOFF_MIN_MS;
}

uint64_t lq_server_selection_random(struct lq_server_selection *selection)
{
    selection->random ^= selection->random << 13;
    selection->random ^= selection->random >> 7;
    selection->random ^= selection->random << 17;
    return selection->random;
}

void lq_server_selection_connected(struct lq_server_selection *selection)
{
    selection->is_proven = true;
    selection->ready_in = selection->failures;
    selection->failed_dials = 0;
}

void lq_server_selection_failed_at(struct lq_server_selection *selection, size_t address)
{
    LQ_CHECK(address < selection->n);
    selection->failed_in[address] = ++selection->failures;
}

uint64_t lq_server_selection_backoff(struct lq_server_selection *selection, uint64_t *backoff_ms)
{
    uint64_t full_ms = lq_later(*backoff_ms, LQ_BACKOFF_MIN_MS), half_ms = full_ms / 2;

    *backoff_ms = lq_earlier(2 * full_ms, LQ_BACKOFF_MAX_MS);
    return half_ms + lq_server_selection_random(selection) % (half_ms + 1);
}

bool lq_server_selection_failed(struct lq_server_selection *selection, uint64_t now_ms)
{
    selection->failed++;
    lq_server_selection_failed_at(selection, selection->at);
    begin_attempt(selection, lq_server_selection_next(selection));
    if (selection->failed < selection->n) {
        return false;
    }
    selection->failed = 0;
    selection->not_before_ms =
        now_ms + lq_server_selection_backoff(selection, &selection->backoff_ms);
    return true;
}

bool lq_server_selection_all_failed(const struct lq_server_selection *selection, uint64_t failures)
{
    for (size_t i = 0; i < selection->n; i++) {
        if (selection->failed_in[i] <= failures) {
            return false;
        }
    }
    return true;
}

bool lq_server_selection_extend_round(struct lq_server_selection *selection, uint64_t now_ms)
{
    if (!selection->is_dial_failure || selection->failed_dials > LQ_REDIALS_MAX) {
        return false;
    }
    selection->backoff_ms = LQ_BACKOFF_MIN_MS;
    selection->not_before_ms = lq_earlier(selection->not_before_ms, now_ms + LQ_BACKOFF_MIN_MS);
    return true;
}

bool lq_server_selection_leave(struct lq_server_selection *selection, size_t address)
{
    if (address != selection->at || selection->n == 1) {
        return false;
    }
    begin_attempt(selection, lq_server_selection_next(selection));
    return true;
}

void lq_server_selection_try(struct lq_server_selection *selection, size_t address)
{
    begin_attempt(selection, address);
}

void lq_server_selection_use(struct lq_server_selection *selection, size_t address)
{
    begin_attempt(selection, address);
    lq_server_selection_connected(selection);
    selection->not_before_ms = 0;
}

void lq_server_selection_succeeded(struct lq_server_selection *selection)
{
    lq_server_selection_restart(selection);
}
