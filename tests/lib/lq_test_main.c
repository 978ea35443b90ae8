/* The main() of every C test program. It turns the definitions of lq_test.h into a Check suite with
 * one test case per test and loop iteration, runs the suite, and reports the results. */
#include "lq_test.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define DEFINITIONS_MAX 256 /* far more than a file of readable length holds */
#define NAME_BYTES      160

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

/* A message may quote arbitrary bytes, which XML does not allow. */
static void write_escaped(FILE *file, const char *text)
{
    for (const char *c = text; c != NULL && *c != '\0'; c++) {
        if (strchr("<>&\"\n", *c) != NULL) {
            (void)fprintf(file, "&#%d;", *c);
        } else {
            (void)fputc(*c >= ' ' && *c <= '~' ? *c : '?', file);
        }
    }
}

static void write_result(FILE *file, const char *program, TestResult *result)
{
    (void)fprintf(file, "<testcase classname=\"%s\" name=\"%s\">", program, tr_tcname(result));
    if (tr_rtype(result) != CK_PASS) {
        (void)fprintf(file, "<%s message=\"", tr_rtype(result) == CK_FAILURE ? "failure" : "error");
        write_escaped(file, tr_lfile(result));
        (void)fprintf(file, ":%d: ", tr_lno(result));
        write_escaped(file, tr_msg(result));
        (void)fputs("\"/>", file);
    }
    (void)fputs("</testcase>\n", file);
}

/* The file name is unique, because one test run may start a program several times. */
static void write_junit(SRunner *runner, const char *program, const char *directory)
{
    TestResult **results = srunner_results(runner);
    char path[PATH_MAX];
    FILE *file;

    (void)snprintf(path, sizeof path, "%s/%s.XXXXXX.xml", directory, program);
    file = fdopen(mkstemps(path, sizeof ".xml" - 1), "w");
    if (file == NULL) {
        give_up("cannot create a file in LQ_REPORTS", directory);
    }
    (void)fprintf(file, "<testsuite name=\"%s\">\n", program);
    for (int i = 0; i < srunner_ntests_run(runner); i++) {
        write_result(file, program, results[i]);
    }
    (void)fputs("</testsuite>\n", file);
    free(results);
    if (fclose(file) != 0) {
        give_up("cannot write the results", path);
    }
}

int main(int argc, char **argv)
{
    const char *slash = strrchr(argv[0], '/'), *program = slash == NULL ? argv[0] : slash + 1;
    const char *reports = getenv("LQ_REPORTS");
    Suite *suite = suite_create(program);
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
    srunner_run_all(runner, CK_ENV);
    if (reports != NULL && *reports != '\0') {
        write_junit(runner, program, reports);
    }
    has_passed = srunner_ntests_run(runner) > 0 && srunner_ntests_failed(runner) == 0;
    srunner_free(runner);
    free(runs);
    return has_passed ? EXIT_SUCCESS : EXIT_FAILURE;
}
