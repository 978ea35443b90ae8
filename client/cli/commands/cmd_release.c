/* `loquet release` releases the lock with the given key and token. */
#include "lq_blocking_request.h"
#include "lq_output.h"
#include "lq_single_request.h"
#include "lq_time.h"

static enum lq_exit print(const struct lq_cli *cli, const struct lq_held_lock *held)
{
    if (cli->json) {
        json_t *object = lq_out_object(cli, "released");
        lq_json_set_text(object, "key", held->key);
        lq_out_set_token(object, held->token);
        return lq_out_end_json(object);
    }
    lq_out_line("released %s", held->key);
    return lq_out_end();
}

static enum lq_exit release(const struct lq_cli *cli, const struct lq_held_lock *held)
{
    static struct lq_driver driver;
    struct lq_single_request_response response;
    struct lq_request_params params;
    enum lq_exit code = lq_blocking_open(cli, &driver);
    bool is_sent;

    if (code != LQ_EXIT_OK) {
        return code;
    }
    params = lq_blocking_params(LQ_GOAL_RELEASE, held, lq_time_now_ms() + LQ_REQUEST_TIMEOUT_MS);
    params.awaits_attempts = true; /* the lease is unknown, and may have expired */
    is_sent = lq_single_request_send(&driver, &params, &response);
    if (is_sent && response.outcome.result == LOQUET_INDETERMINATE &&
        response.outcome.why == LQ_WHY_NOT_HELD) {
        lq_driver_done(&driver);
        return lq_out_fail(
            cli, "indeterminate", LQ_EXIT_UNKNOWN,
            "this token no longer holds '%s', but it is unknown whether this release "
            "ended the lock, because an attempt got no response. There is no need to retry",
            held->key);
    }
    return lq_single_request_end(cli, &driver, is_sent, &response);
}

enum lq_exit lq_cmd_release(const struct lq_cli *cli)
{
    struct lq_held_lock held;
    enum lq_exit code;

    if (!lq_single_request_parse_lock(cli, &held)) {
        return LQ_EXIT_USAGE;
    }
    code = release(cli, &held);
    return code == LQ_EXIT_OK ? print(cli, &held) : code;
}
