/* Opens clients for these tests, with TLS if the environment names certificates (with_tls.py). */
#ifndef OPEN_CLIENT_H
#define OPEN_CLIENT_H

#include "loquet.h"

#include <stdlib.h>

/* Expands to a pointer to options that are valid until the end of the enclosing block. */
#define OPTIONS(where)                                                                             \
    (&(struct loquet_options){.size = sizeof(struct loquet_options),                               \
                              .endpoints = (where),                                                \
                              .cert = getenv("LOQUET_TLS_CERT"),                                   \
                              .key = getenv("LOQUET_TLS_KEY"),                                     \
                              .ca = getenv("LOQUET_TLS_CA")})

static inline bool is_tls(void)
{
    return getenv("LOQUET_TLS_CA") != NULL;
}

static inline struct loquet_client *open_client(const char *endpoints, struct loquet_why *ret_why)
{
    return is_tls() ? loquet_open_with(OPTIONS(endpoints), ret_why)
                    : loquet_open(endpoints, ret_why);
}

#endif
