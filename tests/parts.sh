#!/bin/bash
# The commands that tests/run.sh runs, one function each: parts.sh COMMAND [ARGUMENT]...
# Iteration counts and durations are set here; `tests/run.sh --help` lists their variables.
set -euo pipefail

# shellcheck source=deploy/deps/environment.sh
. "$(dirname "$0")/../deploy/deps/environment.sh"
cd "$top"
[ -n "${LQ_TLS_SERVER:-}" ] || ignore_client_settings # otherwise a test has set its own (tests/support/lqtls.py)
# shellcheck source=tests/support/reports.sh
. tests/support/reports.sh
jobs=${LQ_JOBS:-2}
LQ_SEED=$(tests/support/seed.sh)
export LQ_SEED GOCACHE=${GOCACHE:-$builds/go-cache}
valgrind='valgrind --quiet --error-exitcode=99 --leak-check=full --errors-for-leak-kinds=definite --num-callers=25'

# default_to NAME VALUE: exports NAME unless it is already set.
default_to() {
    export "$1=${!1:-$2}"
}

need() {
    if [ ! -e "$1" ]; then
        echo "$1 does not exist"
        exit 1
    fi
}

# python MODULE [ARGUMENT]...: runs a program of the package `tests`.
python() {
    "${LQ_TEST_PYTHON:-/usr/bin/python3}" -B -m "tests.$1" "${@:2}"
}

# each COMMAND...: runs every command, each a string of words, and fails if any does.
each() {
    local command status=0
    for command; do
        # shellcheck disable=SC2086 # split into words
        "$top/tests/parts.sh" $command || status=1
    done
    return $status
}

# at_once COMMAND...: like `each`, but in parallel.
at_once() {
    local command pid pids=() status=0
    for command; do
        each "$command" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid" || status=1
    done
    return $status
}

# with_long COMMAND...: runs the exhaustive variants of the command's tests.
with_long() {
    LQ_LONG=1 "$@"
}

# past_seeds NUMBER COMMAND...: runs the command with a later seed, so that it does not repeat the seeds of another.
past_seeds() {
    LQ_SEED=$((LQ_SEED + $1)) "${@:2}"
}

# The unit tests that parse untrusted input or generate random histories.
random_units=(admin_hostile client_random config datadir entry frame_stream proposer_reconnect proposer_snapshots
    journal_damage journal_forged links_hostile members message message_hello replica_replace session_random
    session_unsent_grants snapfile table_model)

# packages GROUP...: installs these dependency groups with deploy/install-deps.sh.
packages() {
    deploy/install-deps.sh "$@"
}

# Installs tools ahead of the tests that use them. Without micromamba, the tests that need conda-forge report a skip.
tools() {
    LQ_BUILD=$builds tests/clients/apps/install_frameworks.sh schemathesis
    tests/support/conda_tool.sh actionlint jdk-21 containers traefik || [ $? -eq 77 ]
}

# with_tool NAME COMMAND...: runs the command with $tool set to that tool's directory, or skips the part.
with_tool() {
    tool=$(tests/support/conda_tool.sh "$1") || { [ $? -eq 77 ] || exit 1; skip_part "needs micromamba in PATH"; }
    "${@:2}"
}

# build PRESET [bench | mutants]: builds the targets that the preset's tests need. "bench" adds the load generator, and
# "mutants" the programs that search for mutants in one process.
build() {
    local options=(-DLOQUET_TESTS=ON) targets=() file
    case $* in
    release*)
        options+=(-DCMAKE_RULE_MESSAGES=OFF -DCMAKE_TARGET_MESSAGES=OFF)
        options+=("-DLOQUET_BENCH=$([ "${2:-}" = bench ] && echo ON || echo OFF)")
        options+=("-DLOQUET_TEST_LAUNCHER=$top/tests/support/launch.sh")
        ;;
    dev) options+=(-DLOQUET_BENCH=ON) ;;
    tsan)
        targets=(--target loquetd)
        for file in blocking elections fork dns threads uv; do
            targets+=(--target "test_client_$file")
        done
        ;;
    fuzz) targets=(--target lq_fuzz) ;;
    planted) targets=(--target loquetd loquet lq_users lqfaults) ;;
    *mutants) targets=(--target loquet_sim test_table_model test_engine_early_commit test_client_random) ;;
    esac
    # A new directory gets Ninja and lld, which are cheaper for hundreds of small programs. The release build stays as users make it.
    [ "$1" = release ] || export CMAKE_GENERATOR=Ninja LDFLAGS="${LDFLAGS:-} -fuse-ld=lld"
    cmake --log-level=WARNING --preset "$1" -S "$top" -B "$builds/$1" "${options[@]}"
    compiling cmake --build "$builds/$1" -j "$jobs" "${targets[@]}"
}

# build_quick [tests]: builds what the quickstart does, or adds the quick run's tests to that.
build_quick() {
    deploy/build.sh quick ${1:+-DLOQUET_TESTS=ON "-DLOQUET_TEST_PYTHON=${LQ_TEST_PYTHON:-/usr/bin/python3}" --target quick-tests}
}

# ---- Tests in C, run by ctest.

# run_ctest PRESET SELECTION: ctest reports on the programs, and each program on its tests.
run_ctest() {
    ctest --test-dir "$builds/$1" "${@:2}" --output-on-failure --no-tests=error --parallel "$jobs" \
        --output-junit "$(new_report ctest)" --test-output-truncation head --timeout "$ctest_limit" || return 1
}

# unit PRESET [valgrind | emulated | engine | small | large]: runs the unit tests and checks the golden vectors. Valgrind and
# emulation are much slower, so the tests then use fewer iterations. The large tests are those that sanitizers slow down most.
unit() {
    local selection='^(unit|golden)' leave_out=() large='^unit\.(replica_(extremes|expiry_backlog|overload)|sim_world)$'
    ctest_limit=170
    [ "$1" != dev ] || export CK_TIMEOUT_MULTIPLIER=5
    case $* in
    *valgrind)
        ctest_limit=580
        # Skip client_package, which compiles programs, and client_tls, whose handshakes are too slow under valgrind.
        leave_out=(-E 'client_package|client_tls')
        export CK_TIMEOUT_MULTIPLIER=20
        default_to LQ_SEEDS 1
        default_to LQ_OPS 1500
        default_to LQ_THREADS 100
        export LQ_LAUNCHER="$valgrind --max-threads=$((LQ_THREADS + 500))" # the default limit is 500
        ;;
    *emulated)
        ctest_limit=580
        leave_out=(-E client_package) # this test compiles programs with the host's compiler
        export CK_TIMEOUT_MULTIPLIER=20
        default_to LQ_SEEDS 2
        default_to LQ_OPS 20000
        default_to LQ_THREADS 100
        ;;
    quick)
        leave_out=(-E client_package) # this test needs static libraries and a C++ compiler
        ;;
    *small) leave_out=(-E "$large") ;;
    *large) selection=$large ;;
    *engine) selection='^unit\.engine' ;; # the tests of the code that calls libraft
    esac
    run_ctest "$1" -R "$selection" "${leave_out[@]}"
}

# Runs the multithreaded client tests under ThreadSanitizer, against the release server.
client_tsan() {
    local name status=0
    default_to LQ_THREADS 200
    for name in blocking elections fork dns threads uv; do
        LOQUETD=$builds/release/server/loquetd CK_TIMEOUT_MULTIPLIER=5 "$builds/tsan/tests/clients/c/test_client_$name" || status=1
    done
    return $status
}

# Tests the server's disk, resolver, handshake and reload threads under ThreadSanitizer. Reports are written to files so
# that a report fails the part even if a test later kills the server on purpose.
server_tsan() {
    local reports=$builds/tsan/reports status=0
    environment
    rm -rf "$reports" && mkdir "$reports"
    export TSAN_OPTIONS=log_path=$reports/loquetd LOQUETD=$builds/tsan/server/loquetd
    security tsan test_tls_reconfiguration test_certificates test_unauthenticated_floods::Resources \
        test_option_reload::test_new_security_options_apply \
        test_automatic_reload::test_acl_changes_and_lifted_revocations_need_a_reload || status=1
    suite cluster/scenarios 3 test_life test_backup test_io_uring::test_batches test_btrfs || status=1
    ! grep -rh '' "$reports" && return $status
}

# Checks the spin model of leases, origins and claims.
model() {
    tests/sim/model/check.sh "$builds/model"
}

# model_commits [--large]: checks the spin model of the commit rule.
model_commits() {
    tests/sim/model/check_commits.sh "$@" "$builds/model/commits${1:+-large}"
}

# ---- The simulator.

# simulate PRESET OPTION...: runs SIM_SEEDS seeds, starting at LQ_SEED.
simulate() {
    environment
    "$builds/$1/tests/sim/loquet_sim" --seeds "$SIM_SEEDS" --jobs "$jobs" "${@:2}" 2>&1
}

# Like `simulate`, but ends with the first failed check and the command that replays it, which the timelines would bury.
simulate_and_explain() {
    simulate "$@" | awk '{ print } /^FAILED: |^replay: / && n++ < 2 { first = first " " $0 } END { if (n) print substr(first, 2) }'
}

# sim PRESET SEEDS [OPTION]...: runs the simulator from that build. SIM_SEEDS overrides the number of seeds.
sim() {
    local SIM_SEEDS=${SIM_SEEDS:-$2}
    test_case --count "$SIM_SEEDS" "loquet_sim $1${3:+ ${*:3}}" simulate_and_explain "$1" "${@:3}"
}

# Builds the simulator and the engine's tests again, on a libraft that has assertions.
build_assertions() {
    local build=$builds/assertions/release tests=(tests/unit/replica/test_engine*.c)
    tests=("${tests[@]##*/}")
    tests/sim/build_raft_with_assertions.sh "$builds/raft"
    PKG_CONFIG_PATH=$builds/raft cmake --log-level=WARNING --preset release -B "$build" -DLOQUET_LTO=OFF -DLOQUET_TESTS=ON
    cmp "$builds/raft/libraft.a" "$build/libraft.a"
    compiling cmake --build "$build" -j "$jobs" --target check-libraft loquet_sim "${tests[@]%.c}"
}

# with_assertions COMMAND...: runs the command with those programs in place of the release build's.
with_assertions() {
    builds=$builds/assertions "$@"
}

same_timeline() {
    cmp <("$builds/release/tests/sim/loquet_sim" --seed "$1" --verbose) <("$builds/dev/tests/sim/loquet_sim" --seed "$1" --verbose) && return
    echo "diff the output of both builds for --seed $1 --verbose, and look for an expression that draws two random numbers"
    return 1
}

# Checks that gcc's and clang's builds play a seed identically, so that any failure can be replayed under the sanitizers.
sim_compilers() {
    local seed status=0
    environment
    default_to SIM_SEEDS 10
    for ((seed = LQ_SEED; seed < LQ_SEED + SIM_SEEDS; seed++)); do
        test_case "seed $seed" same_timeline $seed || status=1
    done
    return $status
}

sim_sample() {
    each "sim dev 40" "past_seeds 40 sim release 30 --repeat-check" "past_seeds 70 sim_compilers" "past_seeds 80 sim release 1420"
}

sim_job_coverage() {
    "$builds/release/tests/sim/test_sim_job_coverage"
}

sim_long() {
    each "past_seeds 1500 sim release 500" "past_seeds 2000 with_assertions sim release 150" \
        "sim release 200 --failover closed" "sim release 200 --failover silent" sim_job_coverage
}

# each_mutant GROUP CHECK: runs CHECK NUMBER as one test for each mutant in that folder of tests/mutants.
each_mutant() {
    local mutants number name status=0
    mutants=$(python mutants.mutants list "$1") || return
    while read -r number name; do
        echo -n "$name ($number): "
        test_case "$name ($number)" "$2" "$number" || status=1
    done <<<"$mutants"
    return $status
}

# sim_detects NUMBER [OPTION]...: succeeds if the simulator detects that mutant (a deliberately injected bug) with some seed.
# A detection counts only if a simulator check or a product assertion fails, and the same seed passes without the
# mutant.
sim_detects() {
    local found seed why
    if found=$(simulate planted --plant "$1" --until-fail --quick "${@:2}"); then
        echo "not detected within $SIM_SEEDS seeds, $(head -n 1 <<<"$found")"
        return 1
    fi
    seed=$(sed -n 's/^replay: .*--seed \([0-9]*\).*/\1/p' <<<"$found" | head -n 1)
    why=$(grep -m 1 -E '^FAILED: at |: check failed: ' <<<"$found") || why=
    if [ -z "$seed" ] || [ -z "$why" ]; then
        printf '%s\nseed %s failed, but not in a check\n' "$(tail -n 20 <<<"$found")" "$seed"
        return 1
    fi
    if ! "$builds/planted/tests/sim/loquet_sim" --seed "$seed" "${@:2}" >/dev/null; then
        echo "seed $seed also fails without the mutant"
        return 1
    fi
    echo "seed $seed: $why"
}

# test_detects PROGRAM NUMBER: with that mutant, the test program must fail an assertion.
test_detects() {
    local found
    found=$(env -u LQ_REPORTS LQ_PLANT="$2" "$builds/planted/tests/$1" 2>&1) && return 1
    grep -m 1 -E 'assertion failed: |:[0-9]+:F:' <<<"$found"
}

# sim_or_unit_detects NUMBER: a unit test stands in for the simulator where a mutant needs a history that it rarely or never plays.
sim_or_unit_detects() {
    case $1 in
    71 | 73) test_detects unit/test_engine_early_commit "$1" ;;
    100 | 101) test_detects sim/test_table_model "$1" ;; # a link at a lease's very end; a rival just after a refused retry
    11[3-6]) test_detects sim/test_table_model "$1" ;; # names in rows, and the exact bounds of merging and of zones
    7[5-9] | 8[0-9] | 9[0-8] | 10[4-9] | 11[0-2]) sim_detects "$1" --scenario jobs ;; # no other run sends RUN
    *) sim_detects "$1" ;;
    esac
}

sim_planted() {
    local number status=0
    default_to SIM_SEEDS 5000
    each_mutant sim sim_or_unit_detects || status=1
    for number in 53 54 58 59 60 61 62 {75..94} 99 {105..112}; do # the mutants of pools, runs and links
        test_case "reference model ($number)" test_detects sim/test_table_model "$number" || status=1
    done
    return $status
}

# client_detects NUMBER: with that mutant of the client core, the randomized test must fail a check or an assertion.
# The run writes no report, since it is meant to fail.
client_detects() {
    local found
    found=$(env -u LQ_REPORTS LQ_PLANT="$1" "$builds/planted/tests/unit/test_client_random" 2>&1) && found="passed: $found"
    if ! grep -qE ':[0-9]+:F:|check failed: ' <<<"$found"; then
        printf '%s\nnot detected\n' "$found"
        return 1
    fi
    tail -n 1 <<<"$found"
}

client_planted() {
    default_to LQ_SEEDS 40 # One in three finds the rarest mutant.
    # A detection counts only if the same seed passes without a mutant.
    "$builds/planted/tests/unit/test_client_random" || return
    each_mutant client client_detects
}

random_unit_tests() {
    local IFS='|'
    ctest_limit=170
    export CK_TIMEOUT_MULTIPLIER=5
    run_ctest dev -R "^unit\.(${random_units[*]})\$"
}

fuzz() {
    default_to FUZZ_SECONDS 2
    tests/fuzz/run.sh "$builds/fuzz"
}

# ---- Static checks.

# static NAME...: runs tests/static/check_NAME.py for each name.
static() {
    each "${@/#/python static.check_}"
}

layers() {
    python static.check_layers "$builds/release"
}

lint() {
    python static.check_lint "$builds/mypy"
}

workflows() {
    test_case actionlint "$tool/bin/actionlint" .github/workflows/*.yml
}

# tidy [new]: runs clang-tidy on all C code, or without its static analyzer on what is new since the last release.
tidy() {
    local last_release
    last_release=$(sed -n 's/^commit=//p' tests/cluster/upgrade/build_last_release.sh)
    compiling python static.check_tidy ${1:+--since "$last_release" --no-analyzer} \
        "$builds/tidy-stamps" "$builds/dev" "$builds/fuzz" "$builds/planted"
}

# ---- End-to-end tests. PRESET selects the build, and NAME... selects tests.

# Exports the sanitizer options for the test programs.
environment() {
    export ASAN_OPTIONS=abort_on_error=1:detect_leaks=1:detect_stack_use_after_return=1
    export UBSAN_OPTIONS=print_stacktrace=1
}

# suite FOLDER PROCESSES [NAME | --OPTION]...: runs pytest on tests/FOLDER, against the release build unless LOQUETD is
# set. With names, it runs only the tests whose ID contains one of them. FILE::CLASS requires both words.
# A name that ends in .py keeps other files from being imported, which may need packages that are not installed.
suite() {
    local word names='' files=() options=(--quiet --numprocesses="${LOQUET_TEST_JOBS:-$2}")
    for word in "${@:3}"; do
        case $word in
        -*) options+=("$word") ;;
        *.py) files+=("tests/$1/$word") ;;
        *) names+="${names:+ or }(${word//::/ and })" ;;
        esac
    done
    [ -z "${LQ_LONG:-}" ] || options+=(--timeout=0)
    environment
    LQ_BUILD=$builds LOQUETD=${LOQUETD:-$builds/release/server/loquetd} run_pytest "${files[@]:-tests/$1}" -k "$names" "${options[@]}"
}

cli() {
    LOQUETD=$builds/$1/server/loquetd suite clients/cli 4 "${@:2}"
}

integration() {
    LOQUETD=$builds/$1/server/loquetd suite server/integration 6 "${@:2}"
}

# Self-tests of the fault injection library (faults) and the history checker (judge).
faults() {
    default_to LQ_FAULTS_ROUNDS 30
    suite support/faults 0
}

# judge [NAME | --OPTION]...
judge() {
    default_to LQ_JUDGE_SEEDS 4
    suite support/judge 0 "$@"
}

# The history checker's scripted histories. Its other tests take a minute, and are in slow_test_tools.
judge_rules() {
    judge --ignore=tests/support/judge/test_{driver,generated,search}.py --timeout=0
}

# porcupine build | test: the linearizability checker that the failover suite and the Jepsen-style runs use.
porcupine() {
    environment
    default_to LQ_JUDGE_SEEDS 2
    LQ_BUILD=$builds tests/support/porcupine/check.sh "$@"
}

# Runs the tests that start real clusters and inject faults into their nodes.
cluster() {
    default_to LQ_POWER_ROUNDS 6
    suite cluster/scenarios 4 "$@"
}

# Builds the previous releases for the upgrade tests.
released() {
    compiling tests/cluster/upgrade/build_last_release.sh "$builds/released"
}

# Builds the last release, and writes its stored data to tests/cluster/upgrade/fixtures.
fixture() {
    released
    python cluster.upgrade.write_fixture "$builds/released/$(sed -n 's/^version=//p' tests/cluster/upgrade/build_last_release.sh)"
}

# Compares the public API of each library with the last release.
api() {
    LQ_BUILD=$builds tests/cluster/upgrade/api/check.sh
}

# jepsen_run PRESET SECONDS [OPTION]...: runs tests/cluster/jepsen once, and prints the end of the log if the run fails.
jepsen_run() {
    local log=$builds/jepsen-$1.log kind why
    if ! python cluster.jepsen.jepsen --out "$builds/jepsen" --with "$1" --time "$2" --rate 300 "${@:3}" >"$log" 2>&1; then
        tail -50 "$log"
        head -1 "$log"
        return 1
    fi
    head -1 "$log"
    while IFS=: read -r kind why; do
        skip_case "$1 build, $kind" "${why# }"
    done < <(sed -n 's/^skipped //p' "$log")
    rm -rf "$(tail -1 "$log")"
}

# jepsen_runs SECONDS: runs the release build and the one with clock drift in parallel, each in its own namespaces.
jepsen_runs() {
    environment
    at_once "test_case release jepsen_run release $1" "past_seeds 1 test_case planted jepsen_run planted $1"
}

# Runs with sanitizers and TLS. Beside other runs, this one would starve its clients on two slow cores.
jepsen_dev() {
    environment
    past_seeds 2 with_tls test_case dev jepsen_run dev "${LQ_JEPSEN_SECONDS:-60}"
}

# Kills and freezes nodes under a light load. That needs neither root nor Go, and fits on one core.
jepsen_quick() {
    LQ_PORCUPINE=off test_case "three nodes under faults" jepsen_run quick "${LQ_JEPSEN_SECONDS:-15}" --loopback \
        --nemesis 'kill-*,freeze-leader' --rate 150 --threads 2 --mix hot=6,churn=4,cancel=2,dying=1,reader=4,worker=4,pooler=3
}

# Crashes a durable server while it is alone, and while it grows to three nodes.
jepsen_durable() {
    local status=0 options=(--durable --rate 150 --threads 2)
    options+=(--mix 'hot=6,churn=4,long=4,hoarder=1,cancel=2,dying=1,reader=4,worker=4,grower=3')
    test_case alone jepsen_run release "${LQ_JEPSEN_SECONDS:-15}" "${options[@]}" --nodes 1 --nemesis kill-all,power-all,term-all || status=1
    test_case growing jepsen_run release "${LQ_JEPSEN_SECONDS:-15}" "${options[@]}" --nemesis 'kill-*,power-*' && return $status
}

# Runs the mutants that real clusters can expose.
jepsen_planted() {
    python cluster.jepsen.planted --out "$builds/jepsen"
}

jepsen() {
    jepsen_runs "${LQ_JEPSEN_SECONDS:-60}"
}

# Runs the scenarios with slow, hung, full and rolled-back disks, and slow links. They mostly wait, so all run at once.
jepsen_disks() {
    suite cluster/jepsen/disks 11
}

# Tests the C library against a cluster during faults and planned restarts, and runs the examples.
library() {
    default_to LQ_LIBRARY_SECONDS 25
    suite clients/c 6 test_examples test_faults test_planned "$@"
}

# Tests embedding the client library in other projects.
embed() {
    suite clients/c/test_embed.py 0
}

cluster_matrix() {
    environment
    LOQUETD=$builds/release/server/loquetd python cluster.scenarios.matrix
}

# ---- TLS.

security() {
    LOQUET=$builds/release/client/cli/loquet LOQUETD=$builds/$1/server/loquetd suite server/security 3 "${@:2}"
}

http() {
    LOQUET=$builds/release/client/cli/loquet LOQUETD=$builds/$1/server/loquetd suite server/http 4 --ignore=tests/server/http/generated "${@:2}"
}

# Generates clients from the OpenAPI description, and runs them.
http_generated() {
    LQ_BUILD=$builds tests/clients/apps/install_frameworks.sh generator
    suite server/http/generated 2
}

# with_tls COMMAND...: runs the command with mTLS enabled for all servers and clients.
with_tls() {
    LQ_TLS=1 "$@"
}

tls_matrix() {
    cluster_matrix
    integration release test_undeliverable test_caps::MaxRequests test_hostile::NeverReads
}

tls_library() {
    ctest_limit=170
    default_to LQ_LIBRARY_SECONDS 12
    run_ctest release -R '^unit\.client_(blocking|fork|shared_locks_api|dns|threads|uv|uv_fork|uv_holders)$'
    library test_reconnect_storm
}

# The handshakes of this many clients need both cores to finish within a lease, so this part must run alone.
tls_storm() {
    LQ_STORM_CLIENTS=${LQ_STORM_CLIENTS:-2000} suite clients/c 6 test_reconnect_storm
}

# ---- Clients in other languages, and release artifacts.

client_check() {
    environment
    LQ_BUILD=$builds LOQUETD=$builds/release/server/loquetd "client/$1/check.sh" "${@:2}"
}

# These two run a client's suite on the version that with_tool has installed.
other_python() {
    LQ_PYTHON=$tool/bin/python client_check python test
}

other_node() {
    PATH=$tool/bin:$PATH client_check node
}

conformance() {
    environment
    LQ_BUILD=$builds LOQUETD=$builds/release/server/loquetd python "clients.conformance.$1" "${@:2}"
}

# Runs the cases on the drivers of the clients that --only names, or on all if it names anything else.
conformance_cases() {
    local -A drivers=([c]=c [go]=go-race [java]=java [node]=node [python]="python python-asyncio")
    local name names=''
    for name in ${LQ_ONLY:-all}; do
        names+=" ${drivers[$name]:-${drivers[*]}}"
    done
    # shellcheck disable=SC2046 # split into names
    conformance run $(xargs -n 1 <<<"$names" | sort -u)
}

clients_hurt() {
    each "conformance run_under_faults" "conformance speed --rounds 1 --seconds 0.2 --no-goals"
}

# Also runs the conformance cases without the race detector.
go_exhaustive() {
    each "with_long client_check go" "conformance run go"
}

app_frameworks() {
    LQ_BUILD=$builds tests/clients/apps/install_frameworks.sh python node go spring
}

# apps [NAME]...: runs applications on real frameworks, with freshly built client packages. The tests mostly wait.
apps() {
    LQ_BUILD=$builds tests/clients/apps/install_clients.sh
    suite clients/apps 4 "$@"
}

spring_applications() {
    LQ_BUILD=$builds tests/clients/spring/build.sh
}

debian_packages() {
    LQ_BUILD=$builds python deploy.packages.prepare
}

# containers containers | helm [NAME]...
containers() {
    LQ_BUILD=$builds tests/deploy/containers/prepare.sh
    suite "deploy/$1" 3 "${@:2}"
}

guest_image() {
    LQ_BUILD=$builds tests/deploy/guest/prepare.sh
}

bench() {
    ctest_limit=150
    run_ctest release -R ^bench
    suite bench 2
}

# setup_rounds NUMBER: runs that many rounds of random loquet-setup commands.
setup_rounds() {
    LQ_SETUP_ROUNDS=$1 suite deploy/site 0 test_setup_random.py
}

quickstart() {
    test_case quickstart deploy/quickstart.sh
}

# Tests the runner, tests/conftest.py, the support modules and the conformance suite's retries.
test_tools() {
    each "run_pytest tests/support/runner" "suite support 0 test_conftest.py test_lqmanual.py test_lqwait.py" \
        "suite mutants 0" "suite clients/conformance 0"
}

# Tests the fault injection, the history checkers and the Jepsen-style harness.
slow_test_tools() {
    each faults "judge test_driver.py test_generated.py test_search.py --timeout=0" "porcupine test" \
        "suite cluster/jepsen 0 --ignore=tests/cluster/jepsen/disks"
}

# ---- Other distributions and architectures.

reduced_builds() {
    compiling suite deploy/platforms 0 test_reduced_builds.py --timeout=0
}

platform() {
    LQ_BUILD=$builds tests/deploy/platforms/run.sh "$@"
}

# ---- Soak tests. The runner sets LQ_SOAK_SECONDS and LQ_SEED.

# soak COMMAND...: runs the commands in turn, each time with new seeds, until one fails or time is up. A round that is
# as long as the longest so far must still fit.
soak() {
    local commands=("$@") round began longest=0
    for ((round = 0; round == 0 || SECONDS + longest < LQ_SOAK_SECONDS; round++)); do
        began=$SECONDS
        echo "round $round: LQ_SEED=$LQ_SEED tests/parts.sh ${commands[round % $#]}"
        each "${commands[round % $#]}"
        longest=$((SECONDS - began > longest ? SECONDS - began : longest))
        LQ_SEED=$((LQ_SEED + ${SIM_SEEDS:-1000})) # past the seeds that a round of the simulator has played
    done
}

soak_sim() {
    soak "sim release 200" "sim dev 20" "with_assertions sim release 100" "sim release 50 --repeat-check"
}

soak_units() {
    soak random_unit_tests
}

# Each target needs about a second besides its fuzzing time. A time of 0 would mean no limit.
soak_fuzz() {
    local targets=("$builds"/fuzz/tests/fuzz/fuzz_*.options) seconds
    seconds=$((LQ_SOAK_SECONDS / ((${#targets[@]} + jobs - 1) / jobs) - 1))
    FUZZ_SECONDS=$((seconds > 1 ? seconds : 1)) fuzz
}

# The shortest round comes first, because the first always runs.
soak_failover() {
    soak library "jepsen_runs 60" "cluster test_failover test_power" jepsen_dev "jepsen_runs 90" "conformance run_under_faults"
}

"$@"
