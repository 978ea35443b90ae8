/* Socket helpers shared by the load generator and the two baseline servers. */
#ifndef LQ_BENCH_NET_H
#define LQ_BENCH_NET_H

#include <stddef.h>
#include <stdint.h>

enum {
    LQ_BENCH_ADDRESS_SIZE = 264, /* buffer size for HOST:PORT, including the NUL */
};

/* Returns the monotonic clock in nanoseconds. */
uint64_t lq_bench_net_now_ns(void);

/* Splits HOST:PORT or [IPV6]:PORT into `host` and `port`. Returns 0, or -1 if invalid. */
int lq_bench_net_split(const char *address, char host[256], char port[6]);

/* Copies address number `i` of a comma-separated list, wrapping around at the end of the list.
 * Returns 0, or -1 if the buffer is too small. */
int lq_bench_net_nth(const char *list, uint32_t i, char *ret_address, size_t size);

/* Returns a connected, non-blocking socket with TCP_NODELAY, or -1 with the reason in `error`.
 * `source` is the local IPv4 address to connect from, or NULL for any. */
int lq_bench_net_connect(const char *address, const char *source, char *error, size_t size);

/* Returns a non-blocking listening socket, or -1 with the reason in `error`. */
int lq_bench_net_listen(const char *address, char *error, size_t size);

/* Formats a socket's local address as numeric HOST:PORT. Returns 0 or -1. */
int lq_bench_net_name(int fd, char *ret_address, size_t size);

/* Sets O_NONBLOCK and TCP_NODELAY on a socket. Returns 0, or -1 with errno set. */
int lq_bench_net_tune(int fd);

/* Raises the soft file descriptor limit to the hard limit, to allow many connections. */
void lq_bench_net_raise_limit(void);

#endif
