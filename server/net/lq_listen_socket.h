/* Opens the listening sockets for clients, peers and the admin API. */
#ifndef LQ_LISTEN_SOCKET_H
#define LQ_LISTEN_SOCKET_H

#include "lq_address.h"

#include <stdbool.h>

/* Resolves `address`, which must be a valid HOST:PORT, and listens on the first result that is
 * local to this host. Returns a non-blocking descriptor that the caller owns. On failure, returns
 * -1 and logs an error that names `setting`, the option that the operator should change. */
int lq_listen_open(const char *address, const char *setting, int backlog);

/* Like lq_listen_open, for an optional default address: a failure is only a warning. */
int lq_listen_try(const char *address, const char *setting, int backlog);

/* Binds `address` before privileges are dropped. A later lq_listen_open with the same address
 * reuses the socket. Logs an error and returns false on failure. */
bool lq_listen_bind(const char *address, const char *setting);

/* Formats the address that `fd` is bound to. */
void lq_listen_address(int fd, char ret_text[LQ_ADDRESS_TEXT_SIZE]);

/* Logs `msg` with the address that `fd` is bound to. */
void lq_listen_log(int fd, const char *msg);

/* Returns whether `fd` is bound to an address other than loopback. Returns false if `fd` is -1. */
bool lq_listen_is_public(int fd);

/* Returns the number of connections in the listen backlog of `fd`, or 0 if it is unknown. */
unsigned lq_listen_waiting(int fd);

/* Returns true if accept failed with `error` because a resource is exhausted, so that an immediate
 * retry would fail too. Any other error concerns a single connection that died in the backlog. */
bool lq_listen_is_exhausted(int error);

#endif
