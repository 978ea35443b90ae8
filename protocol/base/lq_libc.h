/* Replacements for functions that glibc 2.28 or musl lacks. They are used with every C library, so
 * that all builds run the same code. */
#ifndef LQ_LIBC_H
#define LQ_LIBC_H

/* Returns the description of an errno value, in English whatever the application's locale. It is
 * thread-safe. The text for an unknown value is valid until the thread's next call. */
const char *lq_libc_error_text(int error);

/* Returns the short name of a signal ("TERM"), or NULL if it has none. */
const char *lq_libc_signal_name(int number);

#endif
