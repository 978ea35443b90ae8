/* Reports system calls that an old kernel lacks or a sandbox denies. */
#ifndef LQ_KERNEL_H
#define LQ_KERNEL_H

/* The calls that have no fallback. */
enum lq_kernel_call {
    LQ_KERNEL_CLONE,
    LQ_KERNEL_EVENTFD,
    LQ_KERNEL_GETRANDOM,
    LQ_KERNEL_SIGNALFD,
    LQ_KERNEL_TIMERFD_CREATE,
    LQ_KERNEL_TIMERFD_SETTIME,
};

/* Returns the message for a system call that failed with errno value `error`. */
const char *lq_kernel_explain(enum lq_kernel_call call, int error);

/* Tries the calls that every client later relies on. Returns a message as above if one is
 * unavailable, and otherwise NULL. A lack of descriptors does not count. */
const char *lq_kernel_check(void);

#endif
