/* `loquet check` asks the cluster whether a token holds a key. */
#include "lq_duration.h"
#include "lq_output.h"
#include "lq_single_request.h"
#include "lq_time.h"

static enum lq_exit print(const struct lq_cli *cli, const struct lq_held_lock *held,
                          const struct lq_operation_outcome *outcome)
{
    uint64_t now_ms = lq_time_now_ms();
    char slot[24] = "", left[LQ_DURATION_TEXT_MAX];

    if (cli->json) {
        json_t *object = lq_out_object(cli, "held");
        lq_json_set_text(object, "key", held->key);
        lq_out_set_token(object, held->token);
        if (outcome->slot != LQ_NO_SLOT) {
            lq_json_set_number(object, "slot", outcome->slot);
        }
        lq_out_set_end(object, outcome->ends_ms);
        return lq_out_end_json(object);
    }
    if (outcome->slot != LQ_NO_SLOT) {
        (void)snprintf(slot, sizeof slot, "slot %d of ", outcome->slot);
    }
    lq_duration_approx(left, sizeof left, lq_later(outcome->ends_ms, now_ms) - now_ms);
    lq_out_line("this token holds %s'%s', lease left %s", slot, held->key, left);
    return lq_out_end();
}

enum lq_exit lq_cmd_check(const struct lq_cli *cli)
{
    struct lq_held_lock held;
    struct lq_single_request_response response;
    enum lq_exit code;

    if (!lq_single_request_parse_token(cli, &held.token) ||
        !lq_single_request_parse_lock(cli, &held)) {
        return LQ_EXIT_USAGE;
    }
    code = lq_single_request(cli, LQ_GOAL_CHECK, &held, &response);
    return code == LQ_EXIT_OK ? print(cli, &held, &response.outcome) : code;
}
