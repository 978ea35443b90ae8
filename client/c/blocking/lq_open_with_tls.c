/* Implements loquet_open_with, which needs OpenSSL. The function has its own object file, so that
 * programs that do not call it can link the static library without OpenSSL. */
#include "lq_blocking_client.h"

struct loquet_client *loquet_open_with(const struct loquet_options *options,
                                       struct loquet_why *ret_why)
{
    struct loquet_options known;
    struct lq_client_tls *tls;

    if (!lq_client_tls_read_options(options, &known, &tls, ret_why)) {
        return NULL;
    }
    return lq_client_open(&known, tls, ret_why);
}
