/* A file of its own: a program that does not call this links the archive without OpenSSL. */
#include "lq_client.h"
#include "lq_orders.h"

struct loquet_client *loquet_open_with(const struct loquet_options *options,
                                       struct loquet_why *ret_why)
{
    struct loquet_options known;
    const char *fault = lq_orders_read_options(options, &known);
    struct lq_tls *tls;

    if (fault != NULL) {
        (void)lq_orders_refuse(fault, ret_why);
        return NULL;
    }
    return lq_tls_open(&known, &tls, ret_why) ? lq_client_open(&known, tls, ret_why) : NULL;
}
