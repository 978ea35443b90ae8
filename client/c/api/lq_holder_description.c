/* Converts information about a lock's holder to text and to the public struct loquet_holder. */
#include "lq_holder_description.h"

#include "lq_duration.h"
#include "lq_frame.h"
#include "lq_printable.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

void lq_holder_split(const struct lq_holder *holder, char *ret_address, size_t cap,
                     const char **ret_name)
{
    size_t len = strcspn(holder->name, " ");

    (void)snprintf(ret_address, cap, "%.*s", (int)len, holder->name);
    *ret_name = holder->name + len + (holder->name[len] == ' ');
}

/* ---- Describing a holder in text. */

/* Returns the words that follow the number of waiters in a message, as in "2 others wait". `others`
 * is the number of holders besides the one being described. */
static const char *waiters_text(uint32_t others, uint32_t waiters)
{
    if (others > 0) {
        return waiters == 1 ? "more waits" : "more wait";
    }
    return waiters == 1 ? "other waits" : "others wait";
}

/* The server's `name` is "reserved WHAT: REASON (BY)". It has the item and the operator's own name, but
 * may be cut before the end of the reason. */
static void describe_reservation(char *ret_text, size_t cap, const struct lq_holder *holder,
                                 const char *address, const char *name)
{
    const char *after_what = strstr(name, ": ");

    if (after_what != NULL && strstr(after_what, holder->reason) != NULL) {
        (void)snprintf(ret_text, cap, "%s, who %s", address, name);
    } else if (holder->count > 0) {
        (void)snprintf(ret_text, cap, "%s, who reserved slot %d: %s", address, holder->slots[0],
                       holder->reason);
    } else {
        (void)snprintf(ret_text, cap, "%s, who reserved the key: %s", address, holder->reason);
    }
}

void lq_holder_describe(char *ret_text, size_t cap, const struct lq_holder *holder)
{
    char address[sizeof holder->name], about[LQ_DURATION_TEXT_MAX];
    char held_for[LQ_DURATION_TEXT_MAX + 8] = "", beside[40] = "", waiting[40] = "";
    const char *name;
    uint32_t others = holder->holders > 1 ? holder->holders - 1U : 0;

    lq_holder_split(holder, address, sizeof address, &name);
    if (holder->reason[0] != '\0') {
        describe_reservation(ret_text, cap, holder, address, name);
        return;
    }
    if (name[0] == '\0') {
        name = address[0] != '\0' ? address : "another";
    }
    if (holder->held_ms != LQ_HELD_UNKNOWN) {
        lq_duration_approx(about, sizeof about, holder->held_ms);
        (void)snprintf(held_for, sizeof held_for, " for %s", about);
    }
    if (others > 0) {
        (void)snprintf(beside, sizeof beside, " and by %" PRIu32 " %s", others,
                       others == 1 ? "other" : "others");
    }
    if (holder->waiters > 0) {
        (void)snprintf(waiting, sizeof waiting, ", %" PRIu32 " %s", holder->waiters,
                       waiters_text(others, holder->waiters));
    }
    (void)snprintf(ret_text, cap, "%s%s%s%s", name, held_for, beside, waiting);
}

void lq_holder_explain(const struct lq_holder *holder, const void *key, size_t key_len,
                       char *ret_text, size_t cap)
{
    char shown[LQ_KEY_QUOTED_MAX], whom[400], all[sizeof shown + sizeof whom + 20];

    lq_printable_key(shown, key, key_len);
    lq_holder_describe(whom, sizeof whom, holder);
    (void)snprintf(all, sizeof all, "%s is held by %s", shown, whom);
    lq_printable_copy(ret_text, cap, all, strlen(all));
}

/* ---- Converting to the public structs. */

/* Copies this version's struct of `len` bytes to a caller's struct of `size` bytes. */
static void copy_out(void *ret_to, size_t size, const void *from, size_t len)
{
    if (size > len) { /* the program was built against a newer library */
        memset((char *)ret_to + len, 0, size - len);
    }
    memcpy(ret_to, from, size < len ? size : len);
}

void lq_holder_export(const struct lq_holder *holder, struct loquet_holder *ret_holder)
{
    struct loquet_holder all = {.size = ret_holder->size};
    const char *name;

    if (holder->is_known) {
        all.holders = holder->holders;
        all.limit = holder->limit;
        all.waiters = holder->waiters;
        all.left_ms = holder->left_ms;
        all.held_ms = holder->held_ms == LQ_HELD_UNKNOWN ? LOQUET_UNKNOWN_MS : holder->held_ms;
        lq_holder_split(holder, all.address, sizeof all.address, &name);
        (void)snprintf(all.name, sizeof all.name, "%s", name);
        memcpy(all.remote_address, holder->remote_address, sizeof all.remote_address);
        all.count = holder->count;
        memcpy(all.slots, holder->slots, sizeof all.slots);
        memcpy(all.reservation, holder->reason, sizeof all.reservation);
    }
    copy_out(ret_holder, all.size, &all, sizeof all);
}

void lq_holder_export_state(const struct lq_key_state *state, struct loquet_state *ret_state)
{
    struct loquet_state all = {.size = ret_state->size,
                               .instance = state->instance,
                               .revision = state->revision,
                               .holders = state->holder.holders,
                               .is_reset = state->is_reset,
                               .value_len = state->value_len};
    const char *name;

    lq_holder_split(&state->holder, all.address, sizeof all.address, &name);
    (void)snprintf(all.name, sizeof all.name, "%s", name);
    memcpy(all.remote_address, state->holder.remote_address, sizeof all.remote_address);
    memcpy(all.value, state->value, state->value_len);
    copy_out(ret_state, all.size, &all, sizeof all);
}

_Static_assert(LOQUET_NO_SLOT == LQ_NO_SLOT, "slots reach the application unconverted");

void lq_holder_export_check(const struct lq_operation_outcome *outcome, uint64_t now_ms,
                            struct loquet_token_info *ret_info)
{
    struct loquet_token_info all = {.size = ret_info->size, .slot = LOQUET_NO_SLOT};

    if (outcome->result == LOQUET_ALIVE) {
        all.left_ms = (uint32_t)(outcome->ends_ms > now_ms ? outcome->ends_ms - now_ms : 0);
        all.slot = outcome->slot;
    }
    copy_out(ret_info, all.size, &all, sizeof all);
}

void lq_holder_report(const struct lq_holder *holder, const struct lq_request_params *params,
                      struct loquet_holder *ret_holder, struct loquet_why *why)
{
    lq_holder_export(holder, ret_holder);
    if (holder->is_known && holder->holders > 0) {
        lq_holder_explain(holder, params->key, params->key_len, why->text, sizeof why->text);
    }
}
