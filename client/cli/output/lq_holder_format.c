/* Formats a lock holder as text or JSON for the command-line client. */
#include "lq_holder_format.h"

#include "lq_check.h"
#include "lq_duration.h"
#include "lq_frame.h"
#include "lq_holder_description.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* ---- Text output. */

/* Appends formatted text, truncating it at `cap`. */
__attribute__((format(printf, 3, 4))) static void append(char *text, size_t cap, const char *format,
                                                         ...)
{
    size_t len = strlen(text);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text + len, cap - len, format, arguments);
    va_end(arguments);
}

void lq_holder_format_detail(char *ret_text, size_t cap, const struct lq_holder *holder)
{
    char address[sizeof holder->name], left[LQ_DURATION_TEXT_MAX];
    const char *name;

    lq_holder_split(holder, address, sizeof address, &name);
    lq_duration_approx(left, sizeof left, holder->left_ms);
    (void)snprintf(ret_text, cap, "holders: %u", holder->holders);
    if (holder->limit < UINT16_MAX) {
        append(ret_text, cap, " of at most %u", holder->limit);
    }
    if (address[0] != '\0') {
        append(ret_text, cap, "; address: %s", address);
    }
    if (holder->remote_address[0] != '\0') {
        append(ret_text, cap, " at %s", holder->remote_address);
    }
    if (name[0] != '\0') {
        append(ret_text, cap, "; name: %s", name);
    }
    append(ret_text, cap, "; lease expires in %s unless renewed", left);
}

/* ---- JSON output. */

/* Adds a string field unless `text` is empty. */
static void set_text(json_t *object, const char *name, const char *text)
{
    if (text[0] != '\0') {
        lq_json_set_text(object, name, text);
    }
}

void lq_holder_format_slots(json_t *object, const uint16_t *slots, const char *const *names,
                            size_t n)
{
    json_t *numbers = json_array(), *items = json_array();

    for (size_t i = 0; i < n; i++) {
        (void)json_array_append_new(numbers, json_integer(slots[i]));
        (void)json_array_append_new(items, names != NULL ? json_string(names[i]) : NULL);
    }
    if (n > 0) {
        lq_json_set(object, "slots", json_incref(numbers));
    }
    if (n > 0 && json_array_size(items) == n) {
        lq_json_set(object, "items", json_incref(items));
    }
    json_decref(numbers);
    json_decref(items);
}

json_t *lq_holder_format_reservation(const struct lq_holder *holder,
                                     const struct loquet_items *items)
{
    json_t *object = json_pack("{sn sn sn}", "item", "slot", "ago_ms");

    if (holder->count > 0) {
        lq_json_set_number(object, "slot", holder->slots[0]);
    }
    if (items->count > 0) {
        lq_json_set_text(object, "item", items->names[0]);
    }
    if (holder->held_ms <= INT64_MAX) {
        lq_json_set_number(object, "ago_ms", holder->held_ms);
    }
    lq_json_set_text(object, "by", holder->name);
    lq_json_set_text(object, "reason", holder->reason);
    return object;
}

json_t *lq_holder_format_object(const struct lq_holder *holder, const struct loquet_items *items)
{
    char address[sizeof holder->name], held_for[LQ_DURATION_TEXT_MAX];
    json_t *object = json_object();
    const char *name, *names[LOQUET_COUNT_MAX];
    size_t n_names = items != NULL ? items->count : 0;

    LQ_CHECK(object != NULL);
    lq_holder_split(holder, address, sizeof address, &name);
    set_text(object, "name", name);
    set_text(object, "address", address);
    set_text(object, "remote_address", holder->remote_address);
    if (holder->held_ms != LQ_HELD_UNKNOWN) {
        lq_duration_approx(held_for, sizeof held_for, holder->held_ms);
        lq_json_set(object, "held_ms", json_integer((json_int_t)holder->held_ms));
        set_text(object, "held_for", held_for);
    }
    lq_json_set(object, "left_ms", json_integer(holder->left_ms));
    for (size_t i = 0; i < n_names; i++) {
        names[i] = items->names[i];
    }
    lq_holder_format_slots(object, holder->slots, n_names == holder->count ? names : NULL,
                           holder->count);
    return object;
}

void lq_holder_format_count(json_t *object, const struct lq_holder *holder)
{
    lq_json_set(object, "holders", json_integer(lq_holder_format_holders(holder)));
    if (lq_holder_format_holders(holder) > 0) {
        lq_json_set(object, "limit", json_integer(holder->limit));
    }
    lq_json_set(object, "waiters", json_integer(holder->waiters));
}
