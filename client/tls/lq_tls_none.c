/* In place of the rest of this folder, where the library is built without OpenSSL. */
#include "lq_orders.h"
#include "lq_tls.h"

bool lq_tls_open(const struct loquet_options *options, struct lq_tls **ret_tls,
                 struct loquet_why *ret_why)
{
    if (lq_tls_is_wanted(options)) {
        (void)lq_orders_refuse("this libloquet was built without TLS: build it with OpenSSL 3 "
                               "(Debian package libssl-dev) and -DLOQUET_TLS=ON",
                               ret_why);
        return false;
    }
    *ret_tls = NULL;
    return true;
}
