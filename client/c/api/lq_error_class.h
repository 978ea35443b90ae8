/* Classifies errors (enum loquet_error). */
#ifndef LQ_ERROR_CLASS_H
#define LQ_ERROR_CLASS_H

#include "lq_core.h"

enum loquet_error lq_error_class_of(const struct lq_operation_outcome *outcome);

/* Returns LOQUET_ERROR_NONE if the text is empty, whatever the field `error` has. */
enum loquet_error lq_error_class_get(const struct loquet_why *why);

/* Fills in `ret_why` for an error that involves no server. */
void lq_error_class_report(struct loquet_why *ret_why, enum loquet_error error, const char *text);

#endif
