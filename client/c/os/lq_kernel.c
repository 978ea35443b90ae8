#include "lq_kernel.h"

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/random.h>
#include <sys/timerfd.h>
#include <unistd.h>

#define UNAVAILABLE(call)                                                                          \
    "the system call " call " is unavailable. Use Linux 3.17 or later, and allow it in any "       \
    "sandbox"

static bool lacks_descriptors(int error)
{
    return error == EMFILE || error == ENFILE;
}

const char *lq_kernel_explain(enum lq_kernel_call call, int error)
{
    static const char *const texts[] = {
        [LQ_KERNEL_CLONE] = UNAVAILABLE("clone3 or clone"),
        [LQ_KERNEL_EVENTFD] = UNAVAILABLE("eventfd2"),
        [LQ_KERNEL_GETRANDOM] = UNAVAILABLE("getrandom"),
        [LQ_KERNEL_SIGNALFD] = UNAVAILABLE("signalfd4"),
        [LQ_KERNEL_TIMERFD_CREATE] = UNAVAILABLE("timerfd_create"),
        [LQ_KERNEL_TIMERFD_SETTIME] = UNAVAILABLE("timerfd_settime"),
    };

    if (lacks_descriptors(error)) {
        return "out of file descriptors";
    }
    return error == ENOMEM ? "out of memory" : texts[call];
}

const char *lq_kernel_check(void)
{
    const char *problem = NULL;
    char byte;
    int fd;

    if (getrandom(&byte, sizeof byte, GRND_NONBLOCK) < 0 && errno != EAGAIN) {
        return lq_kernel_explain(LQ_KERNEL_GETRANDOM, errno);
    }
    fd = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC);
    if (fd < 0) {
        return lacks_descriptors(errno) ? NULL : lq_kernel_explain(LQ_KERNEL_TIMERFD_CREATE, errno);
    }
    if (timerfd_settime(fd, 0, &(struct itimerspec){0}, NULL) != 0) {
        problem = lq_kernel_explain(LQ_KERNEL_TIMERFD_SETTIME, errno);
    }
    (void)close(fd);
    return problem;
}
