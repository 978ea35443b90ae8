/* `loquetd --reload PID` signals a running server and waits for the result of its reload.
 *
 * A signal carries no reply. The requester therefore listens on an abstract Unix socket that is named
 * after the server's pid, and the server connects to it whenever a reload starts. The server has no
 * socket that accepts commands, and each side checks the other's credentials. */
#ifndef LQ_RELOAD_REQUEST_H
#define LQ_RELOAD_REQUEST_H

#include <sys/types.h>

/* Maximum length of a result, including the NUL. */
#define LQ_RELOAD_RESULT 4096

/* Runs the command, and returns its exit status: 0 if the server has applied every change. */
int lq_reload_request(pid_t server);

/* Connects to the waiting requester without blocking. Returns -1 if there is none. */
int lq_reload_request_accept(void);

/* Sends the result and closes `fd`, which may be -1. `problem` is empty after a complete success. */
void lq_reload_request_finish(int fd, const char *problem);

#endif
