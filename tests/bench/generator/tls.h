/* TLS for benchmark connections, configured by the environment variables LOQUET_TLS_CERT,
 * LOQUET_TLS_KEY and LOQUET_TLS_CA. */
#ifndef LQ_BENCH_TLS_H
#define LQ_BENCH_TLS_H

#include "conn.h"

#include <sys/types.h>

/* Performs the handshake if TLS is configured. Returns 0, or -1 after calling lq_bench_conn_fail().
 */
int lq_bench_tls_start(struct lq_bench_conn *conn);
void lq_bench_tls_done(struct lq_bench_conn *conn);

/* Like recv() and send(), using the connection's buffers. Receiving drains all data that OpenSSL
 * has buffered, and grows the input buffer if necessary. */
ssize_t lq_bench_tls_receive(struct lq_bench_conn *conn);
ssize_t lq_bench_tls_send(struct lq_bench_conn *conn);

#endif
