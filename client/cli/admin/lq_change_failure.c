#include "lq_change_failure.h"

#include "lq_cli_tls.h"
#include "lq_output.h"

enum lq_exit lq_change_failure_print(const struct lq_cli *cli,
                                     const struct lq_member_outcome *outcome, const char *not_done,
                                     const char *unconfirmed)
{
    switch (outcome->end) {
    case LQ_MEMBER_BUSY:
        return lq_out_fail(cli, "busy", LQ_EXIT_NOT_ACQUIRED, "%s: %s", not_done, outcome->message);
    case LQ_MEMBER_REFUSED:
        if (outcome->refusal == LQ_REFUSAL_UNSUPPORTED) {
            return lq_out_fail(cli, "unsupported", LQ_EXIT_UNAVAILABLE, "%s: " LQ_REPLY_UNSUPPORTED,
                               not_done);
        }
        return lq_out_fail(cli, "refused", LQ_EXIT_REFUSED, "%s: %s", not_done, outcome->message);
    case LQ_MEMBER_DENIED:
        return lq_cli_tls_deny(cli, not_done, outcome->message);
    case LQ_MEMBER_NO_LEADER:
        return lq_out_fail(cli, "no_leader", LQ_EXIT_UNAVAILABLE, "%s: %s", not_done,
                           outcome->message);
    case LQ_MEMBER_UNREACHABLE:
        return lq_out_fail(cli, "unreachable", LQ_EXIT_UNAVAILABLE,
                           "%s: no node responded. Check --admin or LOQUET_ADMIN. Last error: %s",
                           not_done, outcome->message);
    case LQ_MEMBER_IN_EFFECT:
    case LQ_MEMBER_BEGUN:
    case LQ_MEMBER_UNKNOWN:
        break;
    }
    return lq_out_fail(cli, "unknown", LQ_EXIT_UNKNOWN, "%s. It is safe to retry%s%s", unconfirmed,
                       outcome->message[0] == '\0' ? "" : ". Last error: ", outcome->message);
}
