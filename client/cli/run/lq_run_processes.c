/* Names the processes that `loquet run` waits for, ends, cannot end or leaves running, as text or JSON. */
#include "lq_duration.h"
#include "lq_output.h"
#include "lq_run.h"

void lq_run_describe_processes(const struct lq_descendants_list *list,
                               char ret_text[LQ_RUN_PROCESSES_MAX])
{
    size_t len = 0;

    ret_text[0] = '\0';
    for (size_t i = 0; i < list->n && i < LQ_DESCENDANTS_LISTED; i++) {
        len += (size_t)snprintf(ret_text + len, LQ_RUN_PROCESSES_MAX - len, "%s%s (PID %d)",
                                i > 0 ? ", " : "", list->items[i].name, list->items[i].pid);
    }
    if (list->n > LQ_DESCENDANTS_LISTED) {
        (void)snprintf(ret_text + len, LQ_RUN_PROCESSES_MAX - len, " and %zu more",
                       list->n - LQ_DESCENDANTS_LISTED);
    }
}

void lq_run_output_signaled(const struct lq_run *run, const struct lq_run_report *report,
                            enum lq_run_cause cause)
{
    const struct lq_run_signaled *signaled = &report->signaled[cause];
    const char *remedy = report->ends_after_success
                             ? ". In a unit of Type=forking, --leave-daemons keeps the daemon"
                             : "";
    char processes[LQ_RUN_PROCESSES_MAX], grace[LQ_DURATION_TEXT_MAX];

    if (signaled->processes.n == 0 || run->cli->json) {
        return;
    }
    lq_run_describe_processes(&signaled->processes, processes);
    lq_duration_text(grace, sizeof grace, run->cli->grace_ms);
    switch (cause) {
    case LQ_RUN_BYSTANDERS:
        lq_out_warn("signal %s went to the command's whole process group, and killed %s. To signal "
                    "only the command, use --forward-to command",
                    lq_signals_name(signaled->number), processes);
        break;
    case LQ_RUN_LEFTOVER_TERM:
        lq_out_warn("sent TERM to %s, which the command left running%s", processes,
                    run->cli->leaves_daemons ? " when it was stopped" : remedy);
        break;
    case LQ_RUN_LEFTOVER_KILL:
        lq_out_warn("killed %s, which outlived the command and the grace period of %s. To allow "
                    "more time, use --grace TIME",
                    processes, grace);
        break;
    case LQ_RUN_CAUSES:
        break;
    }
}

void lq_run_output_unstoppable(const struct lq_run *run, const struct lq_run_report *report)
{
    char processes[LQ_RUN_PROCESSES_MAX];

    if (!run->cli->json) {
        lq_run_describe_processes(&report->unstoppable, processes);
        lq_out_warn("no permission to stop %s, so loquet waits for the end. To avoid that, run "
                    "loquet as the job's user, as in: sudo loquet run",
                    processes);
    }
}

void lq_run_output_left(const struct lq_run *run, const struct lq_run_report *report)
{
    char processes[LQ_RUN_PROCESSES_MAX];

    if (report->left.n > 0 && !run->cli->json) {
        lq_run_describe_processes(&report->left, processes);
        lq_out_warn("the command left %s running, without the lock. Such a process can keep the "
                    "caller's pipe open, unless you redirect its output",
                    processes);
    }
}

void lq_run_note_awaited(const struct lq_run *run, const struct lq_run_report *report,
                         uint64_t wait_ms)
{
    char processes[LQ_RUN_PROCESSES_MAX], wait[LQ_DURATION_TEXT_MAX];

    lq_run_describe_processes(&report->awaited, processes);
    lq_duration_text(wait, sizeof wait, wait_ms);
    if (!run->cli->json && !run->cli->quiet) {
        lq_out_warn("the command has exited. Waiting up to %s for %s to end too. "
                    "--leave-daemons skips this wait",
                    wait, processes);
    }
}

static json_t *list_processes(const struct lq_descendants_list *processes)
{
    json_t *list = json_array();

    for (size_t i = 0; i < processes->n && i < LQ_DESCENDANTS_LISTED; i++) {
        json_t *process = json_object();
        lq_json_set_number(process, "pid", (uint64_t)processes->items[i].pid);
        lq_json_set_text(process, "name", processes->items[i].name);
        (void)json_array_append_new(list, process);
    }
    return list;
}

static json_t *describe_signaled(const struct lq_run_signaled *signaled)
{
    json_t *object = json_object();

    lq_json_set_text(object, "signal", lq_signals_name(signaled->number));
    lq_json_set_number(object, "count", signaled->processes.n);
    lq_json_set(object, "processes", list_processes(&signaled->processes));
    return object;
}

void lq_run_set_processes(json_t *object, const struct lq_run_report *report)
{
    json_t *list = json_array();

    for (size_t i = 0; i < LQ_RUN_CAUSES; i++) {
        if (report->signaled[i].processes.n > 0) {
            (void)json_array_append_new(list, describe_signaled(&report->signaled[i]));
        }
    }
    if (json_array_size(list) > 0) {
        (void)json_object_set(object, "signaled", list);
    }
    json_decref(list);
    if (report->unstoppable.n > 0) {
        lq_json_set(object, "unstoppable", list_processes(&report->unstoppable));
    }
    if (report->left.n > 0) {
        lq_json_set(object, "left", list_processes(&report->left));
    }
}
