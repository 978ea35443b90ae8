#include "lq_exit.h"

const struct lq_exit_row lq_exit_table[] = {
    {"0", "success; run, fence: the command's own exit status"},
    {"64", "usage error: invalid option, key, token or other argument"},
    {"65", "snapshot, fence: the file is corrupt or has the wrong format"},
    {"69", "unavailable: no server was reached, there is no leader, or the servers do not support "
           "the request yet; the request had no effect"},
    {"70", "unknown outcome: the request may or may not have taken effect; run --once-per: this "
           "run is not known to have succeeded"},
    {"71", "system error, such as running out of processes or memory"},
    {"73", "snapshot, fence: cannot read or write the file"},
    {"74", "the request succeeded but its output could not be written; a newly acquired lock was "
           "released again"},
    {"75", "not acquired: the lock is held or reserved, or the server is at a limit or quota"},
    {"76", "not held: the command's lock was lost, or the token does not hold it"},
    {"77", "status: the cluster has problems, which the output lists"},
    {"78", "refused: other clients use a different --pool, a change is impossible, or the "
           "addresses belong to different servers; run --once-per: a clock or the time zone is "
           "wrong, or there is no room for a record; run --redo: there is no run to repeat"},
    {"79", "denied: a permission is missing from the ACL, a certificate was rejected, or only one "
           "side uses TLS; the request had no effect"},
    {"126", "run, fence: the command cannot be executed"},
    {"127", "run, fence: the command was not found"},
    {"128+n", "signal n terminated the command of run, or interrupted the wait for the lock or a "
              "bulk release"},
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
