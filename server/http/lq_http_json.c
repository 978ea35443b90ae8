#include "lq_http_json.h"

#include "lq_check.h"
#include "lq_key.h"
#include "lq_limits.h"

#include <inttypes.h>
#include <sodium/utils.h>

bool lq_http_json_integer(const json_t *json, uint32_t min, uint32_t max, uint32_t *ret_number)
{
    double number = json_number_value(json);
    if (!json_is_number(json) || number < min || number > max || number != (uint32_t)number) {
        return false;
    }
    *ret_number = (uint32_t)number;
    return true;
}

json_t *lq_http_json_text(const void *bytes, size_t len)
{
    return len > 0 && lq_key_is_utf8(bytes, len) ? json_stringn_nocheck(bytes, len)
                                                 : json_string_nocheck("");
}

void lq_http_json_append(json_t *array, json_t *value)
{
    LQ_CHECK(json_array_append_new(array, value) == 0);
}

json_t *lq_http_json_key(const struct lq_frame *frame)
{
    return lq_http_json_text(frame->key, frame->key_len);
}

static void set_value(json_t *holder, const struct lq_frame *event)
{
    char text[sodium_base64_ENCODED_LEN(LQ_VALUE_MAX, sodium_base64_VARIANT_ORIGINAL)];
    if (event->value_len == 0 || lq_key_is_utf8(event->value, event->value_len)) {
        lq_json_set(holder, "value", lq_http_json_text(event->value, event->value_len));
        return;
    }
    (void)sodium_bin2base64(text, sizeof text, event->value, event->value_len,
                            sodium_base64_VARIANT_ORIGINAL);
    lq_json_set(holder, "value_base64", json_string_nocheck(text));
}

void lq_http_json_set_holder(json_t *object, const struct lq_frame *frame)
{
    json_t *holder = json_null();
    if (frame->holders > 0) {
        holder = json_object();
        lq_json_set(holder, "name", lq_http_json_text(frame->name, frame->name_len));
        set_value(holder, frame);
    }
    lq_json_set(object, "holders", json_integer(frame->holders));
    lq_json_set(object, "holder", holder);
}

json_t *lq_http_json_state(const struct lq_frame *event)
{
    json_t *state = json_object();
    lq_json_set(state, "key", lq_http_json_key(event));
    lq_http_json_set_holder(state, event);
    lq_json_set(state, "instance", json_sprintf("%016" PRIx64, event->instance));
    lq_json_set(state, "revision", json_sprintf("%" PRIu64, event->revision));
    return state;
}

static int append(const char *bytes, size_t len, void *out)
{
    lq_buffer_add(out, bytes, len);
    return 0;
}

void lq_http_json_dump(json_t *json, struct lq_buffer *out)
{
    LQ_CHECK(json_dump_callback(json, append, out,
                                JSON_COMPACT | JSON_ENCODE_ANY | JSON_ENSURE_ASCII) == 0);
    json_decref(json);
}
