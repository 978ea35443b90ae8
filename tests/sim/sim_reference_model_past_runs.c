/* The rows of a record in the reference model, by docs/internals/protocol.md, "Past runs". */
#include "sim_reference_model_impl.h"

#include "lq_mem.h"

#include <string.h>

#define MERGEABLE_ROWS 23
#define ROW_NAME_MAX   80

static size_t len_without_address(const struct sim_model_name *name)
{
    for (size_t i = 0; i + 1 < name->len; i++) {
        if (name->text[i] == ' ' && name->text[i + 1] == ' ') {
            return i;
        }
    }
    return name->len;
}

/* The mark is the last word of the name, after the identity and at least one other word. */
static bool is_from_shedlock(const struct sim_model_name *name)
{
    static const char mark[] = " (ShedLock)";
    size_t len = len_without_address(name), mark_len = strlen(mark);
    return len > mark_len && memcmp(name->text + len - mark_len, mark, mark_len) == 0 &&
           memchr(name->text, ' ', len - mark_len) != NULL;
}

static uint8_t cut_len(const struct sim_model_name *name)
{
    size_t len = len_without_address(name), cut = 0;
    for (size_t i = 1; i <= len && i <= ROW_NAME_MAX; i++) {
        bool ends_character = i == len || (name->text[i] & 0xC0) != 0x80;
        cut = ends_character ? i : cut;
    }
    return (uint8_t)cut;
}

static void remove_row(struct sim_model_run *run, size_t at)
{
    run->n_rows--;
    memmove(&run->rows[at], &run->rows[at + 1], (run->n_rows - at) * sizeof *run->rows);
}

static void make_room(struct sim_model *model, struct sim_model_run *run)
{
    for (size_t later = 1; later < MERGEABLE_ROWS; later++) {
        const struct sim_model_row *earlier = &run->rows[later - 1];
        if (earlier->status == run->rows[later].status) {
            run->rows[later].first_ms = earlier->first_ms;
            run->rows[later].count += earlier->count;
            remove_row(run, later - 1);
            model->run_cases[SIM_RUN_MERGED]++;
            model->run_cases[SIM_RUN_MERGED_LAST] += later == MERGEABLE_ROWS - 1;
            return;
        }
    }
    remove_row(run, 0);
    model->run_cases[SIM_RUN_DROPPED]++;
}

static void add_row(struct sim_model *model, struct sim_model_run *run, struct sim_model_row row)
{
    if (run->rows == NULL) {
        run->rows = lq_calloc(SIM_RUN_ROWS, sizeof *run->rows);
    }
    if (run->n_rows == SIM_RUN_ROWS) {
        make_room(model, run);
    }
    row.first_ms = row.launched_ms;
    row.count = 1;
    run->rows[run->n_rows++] = row;
}

static void add_attempt_row(struct sim_model *model, struct sim_model_run *run)
{
    static const struct sim_model_name anonymous;
    const struct sim_model_name *name = run->name == 0 ? &anonymous : &model->names[run->name];
    if (is_from_shedlock(name) && !run->has_status) { /* ShedLock itself never sends one */
        model->run_cases[SIM_RUN_SHEDLOCK]++;
        return;
    }
    add_row(model, run,
            (struct sim_model_row){.launched_ms = run->launched_ms,
                                   .started_ms = run->started_ms,
                                   .duration_ms = run->duration_ms,
                                   .status = run->has_status ? run->status : SIM_RUN_STATUS_LOST,
                                   .name = run->name,
                                   .name_len = cut_len(name)});
    model->run_cases[SIM_RUN_LOST] += !run->has_status;
    model->run_cases[SIM_RUN_BEFORE_RAISE] += run->started_ms == 0;
    model->run_cases[SIM_RUN_CUT_EARLY] +=
        len_without_address(name) > ROW_NAME_MAX && cut_len(name) < ROW_NAME_MAX;
}

void sim_model_keep_past(struct sim_model *model, struct sim_model_run *run,
                         const struct lq_run_step *step, uint64_t wall_ms)
{
    bool is_repeat = sim_model_is_this_run(run, step);
    uint64_t next_ms = run->schedule.next_ms;
    if (run->exists) {
        add_attempt_row(model, run);
    }
    if (!is_repeat && next_ms != 0 && next_ms < step->from_ms) {
        add_row(model, run,
                (struct sim_model_row){.launched_ms = next_ms, .status = SIM_RUN_STATUS_MISSED});
        model->run_cases[SIM_RUN_MISSED]++;
    }
    if (step->is_long) {
        run->schedule = step->schedule;
    } else if (!is_repeat) {
        run->schedule = (struct lq_run_schedule){0};
    }
    model->run_cases[SIM_RUN_SCHEDULE_KEPT] += !step->is_long && run->schedule.next_ms != 0;
    run->started_ms = wall_ms;
}
