/* A single-threaded epoll echo server, used as the baseline for network cost. */
#ifndef LQ_BENCH_ECHO_SERVER_H
#define LQ_BENCH_ECHO_SERVER_H

/* Listens, logs the address to stderr (msg=listening address=...), and serves until killed by a
 * signal. Returns an exit status only if startup fails. */
int lq_bench_echo_server_run(const char *listen_address);

#endif
