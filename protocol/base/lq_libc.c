#include "lq_libc.h"

#include "lq_check.h"

#include <locale.h>
#include <signal.h>
#include <string.h>

const char *lq_libc_error_text(int error)
{
    locale_t english = newlocale(LC_ALL_MASK, "C", (locale_t)0);
    const char *text;

    LQ_CHECK(english != (locale_t)0); /* this locale is built in, and needs no memory */
    text = strerror_l(error, english);
    freelocale(english);
    return text;
}

const char *lq_libc_signal_name(int number)
{
    static const char *const names[NSIG] = {
        [SIGHUP] = "HUP",       [SIGINT] = "INT",   [SIGQUIT] = "QUIT",   [SIGILL] = "ILL",
        [SIGTRAP] = "TRAP",     [SIGABRT] = "ABRT", [SIGBUS] = "BUS",     [SIGFPE] = "FPE",
        [SIGKILL] = "KILL",     [SIGUSR1] = "USR1", [SIGSEGV] = "SEGV",   [SIGUSR2] = "USR2",
        [SIGPIPE] = "PIPE",     [SIGALRM] = "ALRM", [SIGTERM] = "TERM",   [SIGCHLD] = "CHLD",
        [SIGCONT] = "CONT",     [SIGSTOP] = "STOP", [SIGTSTP] = "TSTP",   [SIGTTIN] = "TTIN",
        [SIGTTOU] = "TTOU",     [SIGURG] = "URG",   [SIGXCPU] = "XCPU",   [SIGXFSZ] = "XFSZ",
        [SIGVTALRM] = "VTALRM", [SIGPROF] = "PROF", [SIGWINCH] = "WINCH", [SIGPOLL] = "POLL",
        [SIGPWR] = "PWR",       [SIGSYS] = "SYS",
#ifdef SIGSTKFLT /* not on every architecture */
        [SIGSTKFLT] = "STKFLT",
#endif
    };

    return number > 0 && number < NSIG ? names[number] : NULL;
}
