/* Lets a command handle key presses and signals while it waits for servers. */
#ifndef LQ_INTERRUPT_H
#define LQ_INTERRUPT_H

#include <stdbool.h>

#define LQ_INTERRUPT_FDS 2

struct lq_interrupt {
    int fds[LQ_INTERRUPT_FDS]; /* wake up when one is readable; -1 if unused */
    /* Called before each wait, and must not block. Returns false to abort the wait. */
    bool (*handle_events)(void *context);
    void *context;
};

#endif
