/* TLS for the connections of the load, where the variables LOQUET_TLS_CERT, LOQUET_TLS_KEY and
 * LOQUET_TLS_CA name its files. */
#ifndef LQ_BENCH_TLS_H
#define LQ_BENCH_TLS_H

#include "conn.h"

#include <sys/types.h>

/* The handshake, if one is asked for. Returns 0, or -1 after lq_bench_conn_fail(). */
int lq_bench_tls_start(struct lq_bench_conn *conn);
void lq_bench_tls_done(struct lq_bench_conn *conn);

/* As recv and send, on the connection's buffers. All that came is taken: the input grows for it. */
ssize_t lq_bench_tls_receive(struct lq_bench_conn *conn);
ssize_t lq_bench_tls_send(struct lq_bench_conn *conn);

#endif
