/* Describes the contents of a data directory as a JSON object. Private to server/disk. */
#ifndef LQ_INSPECT_H
#define LQ_INSPECT_H

#include <jansson.h>
#include <stdio.h>

/* Inspects the directory and builds an object of numbers, strings and arrays of flat objects.
 * Returns the same status as lq_offline_inspect. The caller always owns the object. If the
 * directory cannot be read, its only key is `error`. */
int lq_inspect(const char *path, json_t **ret_object);

/* Prints the object as text, with one `key: value` line for each key and each array element. */
void lq_inspect_print(json_t *object, FILE *out);

#endif
