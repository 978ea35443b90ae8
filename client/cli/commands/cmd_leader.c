/* `loquet leader` prints the value of the oldest holder of a lock. */
#include "lq_blocking_request.h"
#include "lq_output.h"
#include "lq_single_request.h"
#include "lq_state_format.h"

static enum lq_exit print(const struct lq_cli *cli, const struct lq_key_state *state)
{
    char value[LQ_STATE_FORMAT_MAX];

    if (cli->json) {
        json_t *object = lq_out_object(cli, "held");
        lq_json_set_text(object, "key", cli->arguments[0]);
        lq_state_format_set(object, state);
        return lq_out_end_json(object);
    }
    /* Standard output gets only the value, so that address=$(loquet leader KEY) works. */
    lq_state_format_value(value, state);
    (void)puts(value);
    if (state->value_len == 0) {
        lq_out_note(cli, "loquet: the leader of '%s' has no value; candidates set one with --value",
                    cli->arguments[0]);
    }
    return lq_out_end();
}

enum lq_exit lq_cmd_leader(const struct lq_cli *cli)
{
    static struct lq_driver driver;
    const char *key = cli->arguments[0];
    struct lq_single_request_response response;
    struct lq_key_state state = {0};
    enum lq_exit code = lq_blocking_open(cli, &driver);

    if (code != LQ_EXIT_OK) {
        return code;
    }
    code = lq_single_request_end(
        cli, &driver, lq_single_request_read_state(&driver, key, &state, &response), &response);
    if (code != LQ_EXIT_OK) {
        return code;
    }
    return state.holder.holders > 0 ? print(cli, &state)
                                    : lq_out_fail(cli, "free", LQ_EXIT_NOT_HELD,
                                                  "'%s' has no leader: it is not held", key);
}
