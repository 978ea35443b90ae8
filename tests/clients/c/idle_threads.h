/* Lets a multithreaded test fork safely under AddressSanitizer.
 *
 * ASan's allocator, unlike the C library's, has no fork handlers. If another thread is allocating
 * during the fork, the allocator stays locked in the child, and the child hangs when it allocates.
 * Every thread allocates while it starts, and a client's background thread may still be starting
 * after the client has completed its first requests. */
#ifndef IDLE_THREADS_H
#define IDLE_THREADS_H

/* Waits until all other threads of this process are asleep. Aborts if they stay awake for too long.
 * Call this immediately before forking a child that allocates memory. */
void await_idle_threads(void);

#endif
