/* Runs a loquetd on loopback for one test. The server dies with the thread that started
 * it. */
#ifndef SERVER_PROCESS_H
#define SERVER_PROCESS_H

#include <stdbool.h>
#include <sys/types.h>

struct server {
    pid_t pid; /* 0 if the server is not running */
    int log_fd;
    bool is_bare;      /* start with an empty environment, and thus without TLS (with_tls.py) */
    char data_dir[32]; /* "" for a server in memory */
    char endpoint[64];
};

/* Starts the program named by the environment variable LOQUETD, and waits until it is listening.
 * The first start picks a free port, and a restart reuses that port. */
void server_start(struct server *server);

/* Starts a cluster of one instead, which accepts a client with several endpoints. Its data is removed
 * when it is killed. */
void server_start_node(struct server *server);

/* Pause and resume the server process. */
void server_freeze(struct server *server);
void server_thaw(struct server *server);

/* Kills the server and waits for it to exit. */
void server_kill(struct server *server);

#endif
