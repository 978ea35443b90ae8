/* Reads the file of --pool-file. */
#ifndef LQ_POOL_FILE_H
#define LQ_POOL_FILE_H

#include "lq_pool_option.h"

/* Like lq_pool_option_parse_file for the contents of `path`, or of standard input if that is "-". */
const char *lq_pool_file_read(const char *path, struct lq_pool_option *ret_pool);

#endif
