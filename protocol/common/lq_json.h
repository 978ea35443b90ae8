/* Shorthands for Jansson. Like lq_mem.h, they abort when memory runs out. */
#ifndef LQ_JSON_H
#define LQ_JSON_H

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

/* These functions set a field, whose name must be UTF-8. Text that is not UTF-8 is replaced by a
 * placeholder. A number above 2^63-1, such as UINT64_MAX for "never", is written as null. */
void lq_json_set(json_t *object, const char *name, json_t *value); /* takes ownership of `value` */
void lq_json_set_text(json_t *object, const char *name, const char *text);
void lq_json_set_number(json_t *object, const char *name, uint64_t number);
void lq_json_set_bool(json_t *object, const char *name, bool value);

/* Frees `json` and returns its compact text. The caller frees that with free(3). */
char *lq_json_dump(json_t *json);

/* These functions read a field of untrusted input. If `object` is NULL, or the field is missing or
 * has another type, they return NULL, 0 or false. A negative number is 0 too. */
const char *lq_json_text(const json_t *object, const char *name);
uint64_t lq_json_number(const json_t *object, const char *name);
bool lq_json_is_true(const json_t *object, const char *name);

/* Returns true if the field is exactly the string `text`. */
bool lq_json_is_text(const json_t *object, const char *name, const char *text);

#endif
