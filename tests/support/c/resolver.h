/* Lets a test replace getaddrinfo(). The file that includes this header must define look_up(). */
#ifndef LQ_TEST_RESOLVER_H
#define LQ_TEST_RESOLVER_H

#include <dlfcn.h>
#include <netdb.h>
#include <stdint.h>

int look_up(const char *host, const char *port, const struct addrinfo *hints,
            struct addrinfo **ret_found) __asm__("getaddrinfo");

/* Calls the system's real getaddrinfo(). */
static inline int look_up_really(const char *host, const char *port, const struct addrinfo *hints,
                                 struct addrinfo **ret_found)
{
    typedef int resolver(const char *, const char *, const struct addrinfo *, struct addrinfo **);
    resolver *system = (resolver *)(uintptr_t)dlsym(RTLD_NEXT, "getaddrinfo");
    return system(host, port, hints, ret_found);
}

#endif
