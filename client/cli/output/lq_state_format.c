#include "lq_state_format.h"

#include "lq_check.h"
#include "lq_holder_description.h"
#include "lq_holder_format.h"
#include "lq_key.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

/* ---- Text output. */

static void append(char text[LQ_STATE_FORMAT_MAX], const char *more)
{
    size_t len = strlen(text);
    (void)snprintf(text + len, LQ_STATE_FORMAT_MAX - len, "%s", more);
}

static void append_field(char text[LQ_STATE_FORMAT_MAX], const char *label, const char *bytes,
                         size_t len)
{
    char quoted[LQ_TEXT_QUOTED_MAX];

    if (len > 0) {
        lq_text_quote(quoted, bytes, len);
        append(text, label);
        append(text, quoted);
    }
}

void lq_state_format_line(char ret_text[LQ_STATE_FORMAT_MAX], const struct lq_key_state *state)
{
    const struct lq_holder *holder = &state->holder;
    char address[sizeof holder->name];
    const char *name;

    if (holder->holders == 0) {
        (void)snprintf(ret_text, LQ_STATE_FORMAT_MAX, "free");
    } else {
        lq_holder_split(holder, address, sizeof address, &name);
        (void)snprintf(ret_text, LQ_STATE_FORMAT_MAX, "held holders=%u", holder->holders);
        append_field(ret_text, " name=", name, strlen(name));
        append_field(ret_text, " address=", address, strlen(address));
        append_field(ret_text, " remote_address=", holder->remote_address,
                     strlen(holder->remote_address));
        append_field(ret_text, " value=", (const char *)state->value, state->value_len);
    }
    append(ret_text, state->is_reset ? " reset=true" : "");
}

void lq_state_format_value(char ret_text[LQ_STATE_FORMAT_MAX], const struct lq_key_state *state)
{
    char value[LOQUET_VALUE_MAX + 1] = "", shown[LQ_TEXT_QUOTED_MAX];

    memcpy(value, state->value, state->value_len);
    ret_text[0] = '\0';
    for (size_t at = 0; at <= state->value_len; at += strlen(value + at) + 1) {
        lq_text_escape(shown, sizeof shown, value + at);
        append(ret_text, at == 0 ? "" : "\\x00");
        append(ret_text, shown);
    }
}

/* ---- JSON output. */

void lq_state_format_set_value(json_t *object, const struct lq_key_state *state)
{
    unsigned char encoded[(LOQUET_VALUE_MAX + 2) / 3 * 4 + 1];

    if (state->value_len == 0) {
        return;
    }
    if (lq_key_is_utf8(state->value, state->value_len)) {
        lq_json_set(object, "value", json_stringn((const char *)state->value, state->value_len));
    } else {
        (void)EVP_EncodeBlock(encoded, state->value, state->value_len);
        lq_json_set(object, "value_base64", json_string((const char *)encoded));
    }
}

void lq_state_format_set(json_t *object, const struct lq_key_state *state)
{
    lq_json_set(object, "holders", json_integer(state->holder.holders));
    if (state->holder.holders > 0) {
        json_t *holder = lq_holder_format_object(&state->holder, NULL);
        (void)json_object_del(holder, "left_ms"); /* an event does not have it */
        lq_state_format_set_value(holder, state);
        lq_json_set(object, "holder", holder);
    }
    lq_json_set(object, "instance", json_sprintf("%016" PRIx64, state->instance));
    lq_json_set(object, "revision",
                state->revision <= INT64_MAX ? json_integer((json_int_t)state->revision)
                                             : json_sprintf("%" PRIu64, state->revision));
    lq_json_set_bool(object, "reset", state->is_reset);
}
