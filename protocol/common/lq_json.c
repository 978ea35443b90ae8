#include "lq_json.h"

#include "lq_check.h"

#include <string.h>

void lq_json_set(json_t *object, const char *name, json_t *value)
{
    LQ_CHECK(json_object_set_new_nocheck(object, name, value) == 0);
}

void lq_json_set_text(json_t *object, const char *name, const char *text)
{
    json_t *value = json_string(text);
    lq_json_set(object, name, value == NULL ? json_string("(not UTF-8)") : value);
}

void lq_json_set_number(json_t *object, const char *name, uint64_t number)
{
    lq_json_set(object, name, number <= INT64_MAX ? json_integer((json_int_t)number) : json_null());
}

void lq_json_set_bool(json_t *object, const char *name, bool value)
{
    lq_json_set(object, name, json_boolean(value));
}

char *lq_json_dump(json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT);
    LQ_CHECK(text != NULL);
    json_decref(json);
    return text;
}

const char *lq_json_text(const json_t *object, const char *name)
{
    return json_string_value(json_object_get(object, name));
}

uint64_t lq_json_number(const json_t *object, const char *name)
{
    json_int_t number = json_integer_value(json_object_get(object, name));
    return number < 0 ? 0 : (uint64_t)number;
}

bool lq_json_is_true(const json_t *object, const char *name)
{
    const json_t *value = json_object_get(object, name);
    return json_is_true(value);
}

bool lq_json_is_text(const json_t *object, const char *name, const char *text)
{
    const json_t *value = json_object_get(object, name);
    const char *actual = json_string_value(value);
    return actual != NULL && json_string_length(value) == strlen(text) && strcmp(actual, text) == 0;
}
