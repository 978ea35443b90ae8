/* The stub that replaces the rest of this directory in builds without OpenSSL. */
#include "lq_api_args.h"
#include "lq_client_tls.h"

bool lq_client_tls_open(const struct loquet_options *options, struct lq_client_tls **ret_tls,
                        struct loquet_why *ret_why)
{
    if (lq_client_tls_is_wanted(options)) {
        (void)lq_api_args_refuse("this libloquet was built without TLS: build it with OpenSSL 3 "
                                 "(Debian package libssl-dev) and -DLOQUET_TLS=ON",
                                 ret_why);
        return false;
    }
    *ret_tls = NULL;
    return true;
}
