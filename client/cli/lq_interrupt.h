/* What else a command has to attend to while it waits for servers: keys and signals. */
#ifndef LQ_INTERRUPT_H
#define LQ_INTERRUPT_H

#include <stdbool.h>

#define LQ_INTERRUPT_FDS 2

struct lq_interrupt {
    int fds[LQ_INTERRUPT_FDS]; /* a wait wakes up when one can be read; -1: unused */
    /* Called before each wait; must not block. False: the command ends, so wait no more. */
    bool (*handle_events)(void *context);
    void *context;
};

#endif
