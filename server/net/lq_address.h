/* Parses and formats network addresses of the form HOST:PORT. An IPv6 host is in brackets. */
#ifndef LQ_ADDRESS_H
#define LQ_ADDRESS_H

#include <stdbool.h>
#include <sys/socket.h>

#define LQ_HOST_MAX 255

struct lq_address {
    char host[LQ_HOST_MAX + 1]; /* without brackets */
    char port[6];               /* 0 to 65535, decimal */
};

/* Buffer size for a formatted address, including brackets, colon and port. */
#define LQ_ADDRESS_TEXT_SIZE (LQ_HOST_MAX + 9)

/* Splits `text` into host and port. Returns false if it is not of the form HOST:PORT. */
bool lq_address_parse(const char *text, struct lq_address *ret_address);

/* Returns true if `text` is a HOST:PORT whose host is "localhost" or a loopback IP address. Other
 * names are not resolved, so the answer is the same at every start. */
bool lq_address_is_loopback(const char *text);

/* Formats a socket address as a numeric HOST:PORT. */
void lq_address_format(const struct sockaddr *address, socklen_t len,
                       char ret_text[LQ_ADDRESS_TEXT_SIZE]);

#endif
