/* This is a separate object file so that a program that does not call loquet_uv_open_with can link
 * the static library without OpenSSL. */
#include "lq_uv_impl.h"

struct loquet_uv *loquet_uv_open_with(uv_loop_t *loop, const struct loquet_options *options,
                                      struct loquet_why *ret_why)
{
    struct loquet_options known;
    struct lq_client_tls *tls;

    if (!lq_client_tls_read_options(options, &known, &tls, ret_why)) {
        return NULL;
    }
    return lq_uv_open(loop, &known, tls, ret_why);
}
