/* Helpers that build JSON responses and parse JSON request bodies for the admin API. */
#include "lq_admin_impl.h"
#include "lq_check.h"
#include "lq_holder_name.h"
#include "lq_key.h"
#include "lq_mem.h"
#include "lq_secret.h"

#include <inttypes.h>
#include <sodium/utils.h>
#include <stdarg.h>
#include <string.h>

void lq_admin_set_u64_string(json_t *object, const char *name, uint64_t number)
{
    lq_json_set(object, name, json_sprintf("%" PRIu64, number));
}

void lq_admin_set_id(json_t *object, const char *name, uint64_t id)
{
    lq_json_set(object, name, id == 0 ? json_null() : json_sprintf("%016" PRIx64, id));
}

void lq_admin_set_node(json_t *object, const char *name, uint32_t node)
{
    lq_json_set(object, name, node == 0 ? json_null() : json_integer(node));
}

void lq_admin_set_client_node(json_t *object, const struct lq_node_view *view, uint32_t node)
{
    lq_admin_set_node(object, "node", lq_admin_is_in_memory(view) ? 0 : node);
}

void lq_admin_set_bytes(json_t *object, const char *name, const uint8_t *bytes, size_t len)
{
    lq_json_set(object, name, len == 0 ? json_null() : json_stringn((const char *)bytes, len));
}

void lq_admin_set_client(json_t *object, const uint8_t *name, size_t len)
{
    size_t address_len;
    const uint8_t *address = lq_name_address(name, len, &address_len);
    lq_admin_set_bytes(object, "name", name, lq_name_len_without_address(name, len));
    if (address_len > 0) {
        lq_admin_set_bytes(object, "remote_address", address, address_len);
    }
}

void lq_admin_set_value(json_t *object, const uint8_t *value, size_t len)
{
    char text[sodium_base64_ENCODED_LEN(LQ_VALUE_MAX, sodium_base64_VARIANT_ORIGINAL)];
    if (len == 0) {
        return;
    }
    if (lq_key_is_utf8(value, len)) {
        lq_admin_set_bytes(object, "value", value, len);
    } else {
        lq_json_set_text(
            object, "value_base64",
            sodium_bin2base64(text, sizeof text, value, len, sodium_base64_VARIANT_ORIGINAL));
    }
}

void lq_admin_set_since(json_t *object, const char *name, uint64_t then_ms, uint64_t now_ms)
{
    lq_json_set_number(object, name,
                       then_ms == LQ_NEVER ? LQ_NEVER : now_ms - lq_earlier(then_ms, now_ms));
}

json_t *lq_admin_body(const struct lq_admin_request *request, struct lq_admin_response *ret_error)
{
    json_error_t error = {0};
    json_t *body = request->body_len == 0 ? json_object()
                                          : json_loadb(request->body, request->body_len,
                                                       JSON_REJECT_DUPLICATES, &error);
    if (json_is_object(body)) {
        return body;
    }
    *ret_error =
        body == NULL
            ? LQ_ADMIN_INVALID("the request body is not valid JSON: %s (line %d, column %d)",
                               error.text, error.line, error.column)
            : LQ_ADMIN_INVALID("the request body must be a JSON object");
    json_decref(body);
    return NULL;
}

struct lq_admin_response lq_admin_success(unsigned status, const char *word)
{
    struct lq_admin_response response = {.status = status, .json = json_object()};
    lq_json_set_text(response.json, "result", word);
    return response;
}

static void redact(json_t *string)
{
    size_t len = json_string_length(string);
    char *text = memcpy(lq_malloc(len + 1), json_string_value(string), len + 1);
    (void)json_string_setn(string, text, lq_secret_redact(text, len));
    lq_free(text);
}

struct lq_admin_response lq_admin_error(unsigned status, const char *error, const char *format, ...)
{
    struct lq_admin_response response = {.status = status, .json = json_object()};
    va_list arguments;
    json_t *message;
    va_start(arguments, format);
    message = json_vsprintf(format, arguments);
    va_end(arguments);
    message = message == NULL ? json_string("(not UTF-8)") : message;
    redact(message);
    lq_json_set_text(response.json, "error", error);
    lq_json_set(response.json, "message", message);
    return response;
}
