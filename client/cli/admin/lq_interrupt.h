/* Lets a command handle key presses and signals while it waits for servers. */
#ifndef LQ_INTERRUPT_H
#define LQ_INTERRUPT_H

#include <stdbool.h>

#define LQ_INTERRUPT_FDS 2

struct lq_interrupt {
    /* descriptors that wake the waiting command when they become readable; unused slots are -1 */
    int fds[LQ_INTERRUPT_FDS];
    /* Called before each wait, and must not block. Returns false to abort the wait. */
    bool (*handle_events)(void *context);
    void *context;
};

#endif
