/* Replacements for what glibc 2.28 or musl lacks. The functions are used with every C library, so
 * that all builds run the same code. */
#ifndef LQ_LIBC_H
#define LQ_LIBC_H

#include <sys/syscall.h>

#ifndef SYS_pidfd_send_signal
#define SYS_pidfd_send_signal 424
#endif
#ifndef SYS_pidfd_open
#define SYS_pidfd_open 434
#endif
#ifndef SYS_close_range
#define SYS_close_range 436
#endif

/* Returns the description of an errno value, in English whatever the application's locale. It is
 * thread-safe. The text for an unknown value is valid until the thread's next call. */
const char *lq_libc_error_text(int error);

/* Returns the short name of a signal ("TERM"), or NULL if it has none. */
const char *lq_libc_signal_name(int number);

#endif
