#include "lq_exit.h"

const struct lq_exit_row lq_exit_table[] = {
    {"0", "done; for run and fence: the command's own status, whatever it is"},
    {"64", "usage: an option, a key, a token or another argument is wrong"},
    {"65", "snapshot, fence: the file is damaged, or of another kind"},
    {"69", "unavailable: no server could decide, as none was reached or none has a leader, or none "
           "can do this yet; certainly nothing was done"},
    {"70", "unknown outcome: the request may or may not have taken effect; why: no node knows"},
    {"71", "the system refused something (processes, memory)"},
    {"73", "snapshot, fence: the file cannot be read or written"},
    {"74", "done, but the output could not be written; a lock just acquired was released again"},
    {"75",
     "not acquired, as a server decided: timeout (held by another) or busy (the server is at a "
     "limit); member: busy with another change; snapshot, fence: the wait is over"},
    {"76", "not held: the lock was lost while the command ran, or the token does not hold it; who, "
           "force-release: nobody does; fence: a greater token was seen"},
    {"77", "status: something is wrong with the cluster, and the output says what"},
    {"78",
     "member: the cluster refused the change, which cannot be made; force-release: declined or "
     "refused; commands about locks: the admin address is of another server than the endpoints; "
     "snapshot: these servers are not one cluster"},
    {"79", "denied: a right is lacking, one side does not accept the certificate of the other, or "
           "only one speaks TLS; certainly nothing was done"},
    {"126", "run, fence: the command cannot be executed"},
    {"127", "run, fence: the command was not found"},
    {"128+n", "ended by signal n: the command of run, or the waiting for the lock"},
    {NULL, NULL},
};

enum lq_exit lq_exit_of(enum loquet_result result)
{
    switch (result) {
    case LOQUET_ACQUIRED:
    case LOQUET_RELEASED:
    case LOQUET_RENEWED:
    case LOQUET_ALIVE:
        return LQ_EXIT_OK;
    case LOQUET_TIMEOUT:
    case LOQUET_BUSY:
        return LQ_EXIT_NOT_ACQUIRED;
    case LOQUET_NOT_HELD:
        return LQ_EXIT_NOT_HELD;
    case LOQUET_INDETERMINATE:
        return LQ_EXIT_UNKNOWN;
    case LOQUET_CLOSED:
        return LQ_EXIT_UNAVAILABLE;
    case LOQUET_DENIED:
        return LQ_EXIT_DENIED;
    case LOQUET_INVALID:
        return LQ_EXIT_USAGE;
    }
    return LQ_EXIT_UNKNOWN;
}
