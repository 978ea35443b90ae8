/* A scan holds no pointers into the table. Each step starts at the nearest bookmark
 * (lq_prefix_search.h) and skips ahead to the scan's cursor, which is normally the very next lock.
 */
#include "lq_grant_scan.h"

#include "lq_holder_name.h"
#include "lq_prefix_search.h"

#include <string.h>

struct step {
    struct lq_table *table;
    struct lq_grant_scan *scan;
    uint64_t budget;
};

static bool matches_lock(const struct lq_grant_filter *filter, const struct lq_lock *lock)
{
    return lock->key_len >= filter->prefix_len &&
           memcmp(lock->key, filter->prefix, filter->prefix_len) == 0 &&
           (!filter->needs_waiters || lock->queue != NULL);
}

static bool is_holder(const struct lq_grant_filter *filter, const uint8_t *text, size_t len)
{
    return len == filter->holder_len && memcmp(text, filter->holder, len) == 0;
}

/* The filter may give the identity, the whole name, or the address of a client with a certificate. */
static bool matches_name(const struct lq_grant_filter *filter, const struct lq_name *name)
{
    const uint8_t *address;
    size_t address_len;
    if (filter->holder_len == 0 || name == NULL) {
        return filter->holder_len == 0;
    }
    address = lq_name_address(name->text, name->len, &address_len);
    return is_holder(filter, name->text, lq_name_known_len(name->text, name->len)) ||
           is_holder(filter, name->text, lq_name_len_without_address(name->text, name->len)) ||
           (address != NULL && is_holder(filter, address, address_len));
}

/* Examines one grant, and visits it if it matches. Returns true if it does. */
static bool examine(struct step *step, const struct lq_lock *lock, const struct lq_grant *grant)
{
    const struct lq_grant_scan *scan = step->scan;
    struct lq_grant_match match;
    step->budget--;
    if (grant->token < scan->next.grant_token || lq_grant_has_ended(grant) ||
        !matches_name(&scan->filter, lq_name_of(step->table, lq_grant_name(grant)))) {
        return false;
    }
    match = (struct lq_grant_match){.key = lock->key,
                                    .key_len = lock->key_len,
                                    .lock_token = lq_lock_token(lock),
                                    .holder = lq_holder_of(step->table, grant)};
    if (!scan->visit(scan->context, &match)) {
        step->budget = 0;
    }
    return true;
}

/* Returns the shared holder at which the scan continues. If the holder at the cursor has left,
 * returns an earlier one. */
static const struct lq_list *resume_sharers(const struct step *step, const struct lq_lock *lock)
{
    const struct lq_grant_scan *scan = step->scan;
    const struct lq_sharer *sharer = lq_sharer_find(step->table, lock, scan->next.grant_token);
    if (sharer == NULL) {
        sharer = lq_sharer_find(step->table, lock, scan->skipped_to);
    }
    return sharer == NULL ? lock->shared->sharers.next : &sharer->in_shared;
}

/* Examines the holders of a shared lock. Returns false if the budget ends before the last one. */
static bool examine_sharers(struct step *step, const struct lq_lock *lock)
{
    struct lq_grant_scan *scan = step->scan;
    for (const struct lq_list *at = resume_sharers(step, lock); at != &lock->shared->sharers;
         at = at->next) {
        const struct lq_grant *grant = &LQ_CONTAINER(at, const struct lq_sharer, in_shared)->grant;
        if (grant->token > scan->filter.max_token) {
            break;
        }
        if (step->budget == 0) {
            scan->skipped_to = grant->token;
            if (grant->token > scan->next.grant_token) {
                scan->next.grant_token = grant->token;
            }
            return false;
        }
        if (examine(step, lock, grant) && scan->filter.is_one_per_key) {
            break;
        }
    }
    return true;
}

/* Examines a lock and advances the cursor. Returns false if the budget ends within the lock. */
static bool examine_lock(struct step *step, struct lq_lock *lock)
{
    struct lq_grant_scan *scan = step->scan;
    uint64_t token = lq_lock_token(lock);
    if (token < scan->next.lock_token) {
        step->budget--;
        return true;
    }
    if (token > scan->next.lock_token) {
        scan->next = (struct lq_grant_cursor){.lock_token = token};
    }
    if (!matches_lock(&scan->filter, lock) || lq_lock_is_vacant(lock) ||
        lq_grant_first(lock)->token > scan->filter.max_token) {
        step->budget--;
    } else if (!lock->is_shared) {
        (void)examine(step, lock, &lock->grant);
    } else if (!examine_sharers(step, lock)) {
        return false;
    }
    scan->next = (struct lq_grant_cursor){.lock_token = token + 1};
    return true;
}

bool lq_grant_scan_step(struct lq_table *table, struct lq_grant_scan *scan, uint64_t budget)
{
    struct step step = {.table = table, .scan = scan, .budget = budget};
    struct lq_list *at = lq_bookmark_before(table, scan->next.lock_token);
    bool is_done;
    if (scan->next.lock_token > scan->filter.max_token) {
        return true;
    }
    for (;; at = at->next) {
        is_done = at->next == &table->in_order ||
                  lq_lock_token(lq_lock_of_link(at->next)) > scan->filter.max_token;
        if (is_done || step.budget == 0 || !examine_lock(&step, lq_lock_of_link(at->next))) {
            break;
        }
    }
    lq_bookmark_set(table, scan->id, at);
    return is_done;
}
