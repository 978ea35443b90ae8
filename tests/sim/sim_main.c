/* loquet_sim simulates whole clusters in one process, one deterministic run per seed.
 * README.md explains its output. */
#include "sim_main.h"

#include "lq_test.h"
#include "sim_job_run.h"
#include "sim_progress_run.h"

#include <errno.h>
#include <getopt.h>
#include <inttypes.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define SECONDS_DEFAULT 60
#define SEEDS_DEFAULT   100
#define SECONDS_MAX     3600
#define SYNC_MS_MAX     10000
#define ALARM_S         10

/* Tuning for the C library's allocator, in bytes. */
#define MMAP_THRESHOLD (32 << 20) /* the largest value that mallopt accepts */
#define TRIM_THRESHOLD (1 << 30)
#define TOP_PAD        (16 << 20)

static const char *const usage =
    "usage: loquet_sim [options]\n"
    "  --seed N          run one seed in this process; print its timeline if it fails\n"
    "  --seeds N         run N seeds in worker processes (default 100)\n"
    "  --first N         start at seed N (default: LQ_SEED, or else 1)\n"
    "  --jobs N          use N worker processes (default 1)\n"
    "  --until-fail      stop at the first failure; without --seeds, run until then\n"
    "  --quick           do not print the timelines of failures\n"
    "  --nodes N         cluster size, 1 to 7 (default: random)\n"
    "  --seconds N       simulated seconds of fault injection (default 60)\n"
    "  --profile NAME    faults to inject (default: random): none, mix, init, or one of\n"
    "                   ";

static const char *const usage_scenario =
    "\n"
    "  --scenario NAME   run scheduled jobs, or check progress in one disk scenario:\n"
    "                    " SIM_JOB_SCENARIO;

static const char *const usage_end =
    "\n"
    "  --sync-ms N       duration of a slow sync in a scenario (default: random, up to 2000)\n"
    "  --verbose         print the whole timeline during the run\n"
    "  --repeat-check    run each seed twice and verify that the runs are identical\n"
    "  --plant N         enable mutant N of tests/mutants/sim (needs the preset planted)\n"
    "  --failover KIND   measure failover of three nodes; KIND is closed or silent\n";

static void print_usage(FILE *out)
{
    (void)fputs(usage, out);
    for (int fault = 0; fault < SIM_N_FAULTS; fault++) {
        (void)fprintf(out, " %s", sim_faults_name((enum sim_fault)fault));
    }
    (void)fputs(usage_scenario, out);
    for (unsigned i = 0; sim_progress_scenario_name(i) != NULL; i++) {
        (void)fprintf(out, " %s", sim_progress_scenario_name(i));
    }
    (void)fputs(usage_end, out);
}

/* ---- Running one seed. */

void sim_main_print_replay(const struct sim_arguments *arguments, uint64_t seed)
{
    const struct sim_options *options = &arguments->options;
    (void)printf("replay: %s --seed %" PRIu64, program_invocation_name, seed);
    if (options->n_nodes != 0) {
        (void)printf(" --nodes %u", options->n_nodes);
    }
    if (options->seconds != SECONDS_DEFAULT) {
        (void)printf(" --seconds %u", options->seconds);
    }
    if (options->profile != NULL) {
        (void)printf(" --profile %s", options->profile);
    }
    if (options->scenario != NULL) {
        (void)printf(" --scenario %s", options->scenario);
    }
    if (options->sync_ms != 0) {
        (void)printf(" --sync-ms %u", options->sync_ms);
    }
    if (arguments->plant != 0) {
        (void)printf(" --plant %d", arguments->plant);
    }
    (void)printf("\n");
}

/* Prints the trace when an assertion fails, the process crashes or a seed hangs. This handler makes
 * calls that are not async-signal-safe. That is harmless after an abort, which comes from our own
 * code. After SIGALRM, the handler could deadlock on a C library lock, but a second alarm then
 * kills the process. */
static void on_abort(int signal_number)
{
    (void)signal(signal_number, SIG_DFL);
    (void)signal(SIGALRM, SIG_DFL);
    (void)alarm(ALARM_S);
    if (sim_trace_running != NULL) {
        const char *what = signal_number == SIGALRM   ? "timed out"
                           : signal_number == SIGSEGV ? "bad memory access"
                                                      : "aborted";
        /* NOLINTBEGIN(bugprone-signal-handler,cert-sig30-c) */
        sim_trace_print(sim_trace_running);
        (void)printf("FAILED: %s\n", what);
        (void)fflush(stdout);
        /* NOLINTEND(bugprone-signal-handler,cert-sig30-c) */
    }
    (void)raise(signal_number);
}

static void watch_signals(void)
{
    struct sigaction action = {.sa_handler = on_abort, .sa_flags = SA_NODEFER};
    (void)sigaction(SIGABRT, &action, NULL);
    (void)sigaction(SIGALRM, &action, NULL);
/* Sanitizer builds define LOQUET_FREES_ALL. In those builds the sanitizer handles SIGSEGV: it
 * reports the crash and then aborts. */
#ifndef LOQUET_FREES_ALL
    (void)sigaction(SIGSEGV, &action, NULL);
#endif
}

static bool run_again(const struct sim_options *options)
{
    struct sim_options again = *options;
    struct sim_result first = sim_run(options), second;
    again.is_traced = true;
    second = sim_run(&again);
    if (first.hash != second.hash || first.has_failed != second.has_failed) {
        (void)printf("FAILED: two runs of a seed differ (%" PRIu64 " and %" PRIu64 " events)\n",
                     first.n_events, second.n_events);
        return false;
    }
    return !first.has_failed;
}

bool sim_main_run(const struct sim_arguments *arguments, uint64_t seed)
{
    struct sim_options options = arguments->options;
    struct sim_result result;
    options.seed = seed;
    if (arguments->is_repeat_check) {
        bool is_good = run_again(&options);
        if (!is_good) {
            sim_main_print_replay(arguments, seed);
        }
        return is_good;
    }
    options.is_silent = !options.is_traced && !options.is_verbose && !arguments->is_quick;
    result = sim_run(&options);
    if (!result.has_failed) {
        return true;
    }
    if (options.is_silent) {
        options.is_silent = false;
        options.is_traced = true; /* rerun with tracing */
        if (!sim_run(&options).has_failed) {
            (void)printf("FAILED: the failure did not recur when the seed was rerun\n");
        }
    }
    sim_main_print_replay(arguments, seed);
    return false;
}

int sim_main_run_one(struct sim_arguments *arguments)
{
    bool is_good;
    arguments->options.is_traced = !arguments->is_repeat_check;
    if (arguments->options.is_traced) {
        watch_signals();
    }
    /* The trace is printed only if the run fails. */
    is_good = sim_main_run(arguments, arguments->options.seed);
    (void)printf("%d seeds passed, %d failed\n", is_good, !is_good);
    return is_good ? SIM_EXIT_GOOD : SIM_EXIT_FAILED;
}

/* ---- Options. */

static bool read_number(const char *text, uint64_t max, uint64_t *ret_number)
{
    char *end = NULL;
    errno = 0;
    *ret_number = strtoull(text, &end, 10);
    return *text >= '0' && *text <= '9' && *end == '\0' && errno == 0 && *ret_number <= max;
}

static bool read_plant(const char *text, int *ret_plant)
{
    uint64_t number;
#ifdef LOQUET_PLANTED
    if (!read_number(text, LQ_PLANT_LAST, &number)) {
        return false;
    }
    lq_planted = *ret_plant = (int)number;
    return true;
#else
    (void)ret_plant;
    (void)fprintf(stderr, "loquet_sim: built without LOQUET_PLANTED\n");
    return read_number(text, 0, &number);
#endif
}

enum sim_option {
    OPTION_SEED = 1,
    OPTION_SEEDS,
    OPTION_FIRST,
    OPTION_JOBS,
    OPTION_UNTIL_FAIL,
    OPTION_QUICK,
    OPTION_NODES,
    OPTION_SECONDS,
    OPTION_PROFILE,
    OPTION_SCENARIO,
    OPTION_SYNC_MS,
    OPTION_VERBOSE,
    OPTION_REPEAT_CHECK,
    OPTION_PLANT,
    OPTION_FAILOVER,
    OPTION_HELP,
};

static const struct option names[] = {
    {"seed", required_argument, NULL, OPTION_SEED},
    {"seeds", required_argument, NULL, OPTION_SEEDS},
    {"first", required_argument, NULL, OPTION_FIRST},
    {"jobs", required_argument, NULL, OPTION_JOBS},
    {"until-fail", no_argument, NULL, OPTION_UNTIL_FAIL},
    {"quick", no_argument, NULL, OPTION_QUICK},
    {"nodes", required_argument, NULL, OPTION_NODES},
    {"seconds", required_argument, NULL, OPTION_SECONDS},
    {"profile", required_argument, NULL, OPTION_PROFILE},
    {"scenario", required_argument, NULL, OPTION_SCENARIO},
    {"sync-ms", required_argument, NULL, OPTION_SYNC_MS},
    {"verbose", no_argument, NULL, OPTION_VERBOSE},
    {"repeat-check", no_argument, NULL, OPTION_REPEAT_CHECK},
    {"plant", required_argument, NULL, OPTION_PLANT},
    {"failover", required_argument, NULL, OPTION_FAILOVER},
    {"help", no_argument, NULL, OPTION_HELP},
    {NULL, 0, NULL, 0},
};

static bool parse_number_option(struct sim_arguments *arguments, int option, const char *text)
{
    uint64_t number = 0;
    uint64_t max = option == OPTION_NODES     ? 7
                   : option == OPTION_SECONDS ? SECONDS_MAX
                   : option == OPTION_SYNC_MS ? SYNC_MS_MAX
                   : option == OPTION_JOBS    ? 64
                                              : UINT64_MAX;
    if (!read_number(text, max, &number)) {
        return false;
    }
    if (option == OPTION_SEED) {
        arguments->options.seed = number;
        arguments->has_seed = true;
    } else if (option == OPTION_SEEDS) {
        arguments->n_seeds = number;
    } else if (option == OPTION_FIRST) {
        arguments->first = number;
    } else if (option == OPTION_JOBS) {
        arguments->jobs = number == 0 ? 1 : (unsigned)number;
    } else if (option == OPTION_NODES) {
        arguments->options.n_nodes = (unsigned)number;
    } else if (option == OPTION_SYNC_MS) {
        arguments->options.sync_ms = (unsigned)number;
    } else {
        arguments->options.seconds = (unsigned)number;
    }
    return true;
}

static bool parse_option(struct sim_arguments *arguments, int option, const char *text)
{
    if (option == OPTION_UNTIL_FAIL) {
        arguments->until_fail = true;
    } else if (option == OPTION_QUICK) {
        arguments->is_quick = true;
    } else if (option == OPTION_VERBOSE) {
        arguments->options.is_verbose = true;
    } else if (option == OPTION_REPEAT_CHECK) {
        arguments->is_repeat_check = true;
    } else if (option == OPTION_PROFILE) {
        arguments->options.profile = text;
    } else if (option == OPTION_SCENARIO) {
        arguments->options.scenario = text;
    } else if (option == OPTION_PLANT) {
        return read_plant(text, &arguments->plant);
    } else if (option == OPTION_FAILOVER) {
        arguments->failover = text;
        return strcmp(text, "closed") == 0 || strcmp(text, "silent") == 0;
    } else {
        return option != '?' && parse_number_option(arguments, option, text);
    }
    return true;
}

/* Stops malloc from returning freed memory to the kernel. The run of one seed frees all its memory,
 * and the next run needs about as much. Without this setting, the kernel would zero the same pages
 * for every run. */
static void keep_freed_memory(void)
{
    (void)mallopt(M_MMAP_THRESHOLD, MMAP_THRESHOLD);
    (void)mallopt(M_TRIM_THRESHOLD, TRIM_THRESHOLD);
    (void)mallopt(M_TOP_PAD, TOP_PAD);
}

int main(int argc, char **argv)
{
    struct sim_arguments arguments = {.options = {.seconds = SECONDS_DEFAULT}, .jobs = 1};
    int option;
    keep_freed_memory();
    arguments.first = lq_test_number("LQ_SEED", 1);
    while ((option = getopt_long(argc, argv, "", names, NULL)) != -1) {
        if (option == OPTION_HELP) {
            print_usage(stdout);
            return 0;
        }
        if (!parse_option(&arguments, option, optarg)) {
            print_usage(stderr);
            return SIM_EXIT_USAGE;
        }
    }
    if (optind < argc) {
        print_usage(stderr);
        return SIM_EXIT_USAGE;
    }
    if (arguments.n_seeds == 0) {
        arguments.n_seeds = arguments.until_fail ? UINT64_MAX : SEEDS_DEFAULT;
    }
    if (arguments.failover != NULL) {
        return sim_failover_run(&arguments);
    }
    return arguments.has_seed ? sim_main_run_one(&arguments) : sim_workers_run(&arguments);
}
