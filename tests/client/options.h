/* How the tests here open clients: with TLS if the environment has certificates (with_tls.py). */
#ifndef OPTIONS_H
#define OPTIONS_H

#include "loquet.h"

#include <stdlib.h>

/* A pointer to options that last to the end of the block. */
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
