/* The main() of every C test program. It turns the definitions of lq_test.h into a Check suite with
 * one test case per test and loop iteration, runs the suite, and reports the results. */
#include "lq_junit.h"
#include "lq_test.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DEFINITIONS_MAX 256 /* far more than a file of readable length holds */
#define NAME_BYTES      160

/* Check cuts a failure's message at BUFSIZ. By default, it shows none at all above 4 KiB. */
#define MESSAGE_BYTES ((size_t)2 * BUFSIZ)

static struct lq_definition definitions[DEFINITIONS_MAX];
static size_t n_definitions;

/* One run of a test. Check keeps a pointer to the name. */
struct run {
    char name[NAME_BYTES];
    const struct lq_definition *definition;
    struct lq_fixture fixture;
    int iteration;
    bool is_selected;
};

static _Noreturn void give_up(const char *problem, const char *subject)
{
    (void)fprintf(stderr, "%s: %s\n", problem, subject);
    exit(EXIT_FAILURE);
}

/* Constructors run in no defined order, so this function sorts the definitions by line. */
void lq_test_register(struct lq_definition definition)
{
    size_t at = n_definitions;

    if (n_definitions == DEFINITIONS_MAX) {
        give_up("too many tests in one program", "split the file");
    }
    if (definition.test != NULL && definition.first >= definition.end) {
        give_up("a loop test has no iterations", definition.test->name);
    }
    for (; at > 0 && definitions[at - 1].line > definition.line; at--) {
        definitions[at] = definitions[at - 1];
    }
    definitions[at] = definition;
    n_definitions++;
}

/* Returns all runs in the order of the file. The caller frees the array. */
static struct run *list_runs(size_t *ret_n)
{
    struct lq_fixture fixture = {0};
    struct run *runs;
    size_t n = 0;

    for (size_t i = 0; i < n_definitions; i++) {
        n += (size_t)(definitions[i].end - definitions[i].first);
    }
    runs = n == 0 ? NULL : calloc(n, sizeof *runs);
    if (runs == NULL) {
        give_up("cannot list the tests", n == 0 ? "none is defined" : "out of memory");
    }
    *ret_n = n;
    n = 0;
    for (const struct lq_definition *d = definitions; d < definitions + n_definitions; d++) {
        if (d->test == NULL) {
            fixture = d->fixture;
        }
        for (int i = d->first; i < d->end; i++, n++) {
            runs[n] = (struct run){.definition = d, .fixture = fixture, .iteration = i};
            (void)snprintf(runs[n].name, NAME_BYTES, d->is_loop ? "%s[%d]" : "%s", d->test->name,
                           i);
        }
    }
    return runs;
}

static void select_runs(struct run *runs, size_t n, const char *word)
{
    bool is_found = false;

    for (size_t i = 0; i < n; i++) {
        if (strstr(runs[i].name, word) != NULL) {
            runs[i].is_selected = is_found = true;
        }
    }
    if (!is_found) {
        give_up("no test has this word in its name", word);
    }
}

static TCase *new_case(const struct run *run)
{
    const struct lq_definition *definition = run->definition;
    int timeout_s = run->fixture.timeout_s;
    TCase *tcase = tcase_create(run->name);

    tcase_add_checked_fixture(tcase, run->fixture.setup, run->fixture.teardown);
    if (timeout_s != 0) {
        tcase_set_timeout(tcase, timeout_s == LQ_NO_TIMEOUT ? 0 : timeout_s);
    }
    _tcase_add_test(tcase, definition->test, definition->signal, definition->exit_status,
                    run->iteration, run->iteration + 1);
    return tcase;
}

static void report(SRunner *runner)
{
    TestResult **results = srunner_results(runner);
    char failure[MESSAGE_BYTES];

    for (int i = 0; i < srunner_ntests_run(runner); i++) {
        TestResult *result = results[i];
        (void)snprintf(failure, sizeof failure, "%s:%d: %s", tr_lfile(result), tr_lno(result),
                       tr_msg(result));
        lq_junit_add(tr_tcname(result), tr_rtype(result) == CK_PASS ? NULL : failure);
    }
    lq_junit_finish();
    free(results);
}

int main(int argc, char **argv)
{
    Suite *suite = suite_create(program_invocation_short_name);
    SRunner *runner = srunner_create(suite);
    size_t n;
    struct run *runs = list_runs(&n);
    bool has_passed;

    for (int i = 1; i < argc; i++) {
        select_runs(runs, n, argv[i]);
    }
    for (size_t i = 0; i < n; i++) {
        if (argc == 1 || runs[i].is_selected) {
            suite_add_tcase(suite, new_case(&runs[i]));
        }
    }
    (void)lq_test_seed(); /* before Check forks, so that all tests share the seed */
    check_set_max_msg_size(MESSAGE_BYTES);
    lq_junit_start();
    srunner_run_all(runner, CK_ENV);
    report(runner);
    has_passed = srunner_ntests_run(runner) > 0 && srunner_ntests_failed(runner) == 0;
    srunner_free(runner);
    free(runs);
    return has_passed ? EXIT_SUCCESS : EXIT_FAILURE;
}
