/* `loquet release` releases the lock with the given key and token. */
#include "lq_output.h"
#include "lq_single_request.h"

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

enum lq_exit lq_cmd_release(const struct lq_cli *cli)
{
    struct lq_held_lock held;
    struct lq_single_request_response response;
    enum lq_exit code;

    if (!lq_single_request_parse_lock(cli, &held)) {
        return LQ_EXIT_USAGE;
    }
    code = lq_single_request(cli, LQ_GOAL_RELEASE, &held, &response);
    return code == LQ_EXIT_OK ? print(cli, &held) : code;
}
