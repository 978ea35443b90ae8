/* `loquet forget` deletes the record of a key's runs. It holds the key meanwhile, so that it cannot
 * delete the record of a job that is running. */
#include "lq_acquisition.h"
#include "lq_blocking_request.h"
#include "lq_once.h"
#include "lq_output.h"
#include "lq_single_request.h"

static enum lq_exit report(const struct lq_cli *cli, const struct lq_once_response *response)
{
    const char *key = cli->arguments[0];
    /* After a resend, the first copy may have deleted the record. */
    bool had_none =
        lq_once_has_verdict(response, LQ_VERDICT_NO_RECORD) && !response->outcome.repeated;

    if (lq_once_has_verdict(response, LQ_VERDICT_NOT_HOLDER)) {
        return lq_out_fail(cli, "lost", LQ_EXIT_NOT_HELD,
                           "the lock '%s' was lost, so its record may remain. It is safe to retry",
                           key);
    }
    if (cli->json) {
        json_t *object = lq_out_object(cli, had_none ? "no_record" : "deleted");
        lq_json_set_text(object, "key", key);
        return lq_out_end_json(object);
    }
    if (had_none) {
        lq_out_warn("'%s' has no record of a run. To list the records, run: loquet runs", key);
    } else {
        lq_out_note(cli, "deleted the record of '%s'", key);
    }
    return LQ_EXIT_OK;
}

enum lq_exit lq_cmd_forget(const struct lq_cli *cli)
{
    static struct lq_driver driver;
    static struct lq_held_locks locks;
    struct lq_once_response response;
    struct lq_signals signals;
    enum lq_exit code = lq_acquisition_open(cli, &driver, &signals);

    if (code != LQ_EXIT_OK || !lq_acquisition_run(cli, &driver, &signals, &locks, &code)) {
        return code;
    }
    response = lq_once_ask(&driver, &locks.items[0], &(struct lq_run_step){.kind = LQ_STEP_FORGET},
                           LQ_REQUEST_TIMEOUT_MS, &signals);
    lq_blocking_release_all(&driver, &locks);
    if (response.is_answered) {
        return report(cli, &response);
    }
    return lq_single_request_end(
        cli, &driver, true,
        &(struct lq_single_request_response){.outcome = response.outcome, .why = response.why});
}
