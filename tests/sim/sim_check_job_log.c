/* Compares the RUN frames with the commands that were applied. A command does not name its request,
 * so the copies of a step that went to one node are interchangeable. */
#include "sim_check_jobs.h"

#include "lq_mem.h"

static bool is_command_of(const struct sim_job_command *command,
                          const struct sim_job_request *request)
{
    return command->step.launched_ms == request->step.launched_ms &&
           command->step.from_ms == request->step.from_ms &&
           sim_job_is_same_schedule(&command->step.schedule, &request->step.schedule) &&
           command->step.kind == request->step.kind && command->token == request->token &&
           command->key == request->key;
}

static bool is_same_answer(const struct lq_run_answer *a, const struct lq_run_answer *b)
{
    return a->verdict == b->verdict && a->wall_ms == b->wall_ms &&
           a->run.launched_ms == b->run.launched_ms && a->run.success_ms == b->run.success_ms &&
           a->run.duration_ms == b->run.duration_ms && a->run.attempts == b->run.attempts &&
           a->run.status == b->run.status;
}

/* Checks that each command like `like` has a request of its own that was not refused. */
static void check_copies(const struct sim_job_checks *checks, const struct sim_job_request *like)
{
    const struct sim_job_command wanted = {
        .key = like->key, .token = like->token, .step = like->step};
    size_t n_sent = 0, n_applied = 0;
    for (size_t i = 0; i < checks->n_requests; i++) {
        const struct sim_job_request *request = &checks->requests[i];
        n_sent += is_command_of(&wanted, request) && request->node == like->node &&
                  request->fate != SIM_JOB_REFUSED;
    }
    for (size_t i = 0; i < checks->n_commands; i++) {
        const struct sim_job_command *command = &checks->commands[i];
        n_applied += is_command_of(command, like) && command->node == like->node;
    }
    if (n_applied > n_sent) {
        sim_job_fail(checks, like, "steps: a step is applied that was refused, or never sent");
    }
}

void sim_job_checks_refused(struct sim_job_checks *checks, size_t index)
{
    checks->requests[index].fate = SIM_JOB_REFUSED;
    check_copies(checks, &checks->requests[index]);
}

void sim_job_checks_applied(struct sim_job_checks *checks, const struct sim_job_command *command)
{
    checks->commands = lq_realloc(checks->commands, checks->n_commands + 1, sizeof *command);
    checks->commands[checks->n_commands++] = *command;
    check_copies(checks, &(struct sim_job_request){.key = command->key,
                                                   .node = command->node,
                                                   .token = command->token,
                                                   .step = command->step});
}

void sim_job_check_command_of(struct sim_job_checks *checks, const struct sim_job_request *request)
{
    bool is_found = false, is_resent = false;
    for (size_t i = 0; i < checks->n_commands; i++) {
        const struct sim_job_command *command = &checks->commands[i];
        if (is_command_of(command, request)) {
            is_resent |= command->us < request->sent_us && request->token != 0;
            is_found |= command->us >= request->sent_us && command->node == request->node &&
                        is_same_answer(&command->answer, &request->answer);
        }
    }
    checks->counts.events[SIM_JOB_RESENT] += is_resent;
    if (!is_found) {
        sim_job_fail(checks, request, "steps: no command had this answer during the request");
    }
}
