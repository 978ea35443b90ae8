#!/bin/bash
# The commands that tests/run.sh runs, one function each: parts.sh COMMAND [ARGUMENT]...
# Iteration counts and durations are set here; docs/testing.md explains them.
set -euo pipefail

root=$(cd "$(dirname "$0")/../.." && pwd)
cd "$root"
# shellcheck source=tests/lib/reports.sh
. tests/lib/reports.sh
out=${LQ_BUILD:-$root/build}
jobs=${LQ_JOBS:-2}
long=${LQ_LONG:-}
export GOCACHE=${GOCACHE:-$out/go-cache}
valgrind='valgrind --quiet --error-exitcode=99 --leak-check=full --errors-for-leak-kinds=definite --num-callers=25'

# default_to NAME NORMAL LONG: exports NAME unless it is already set. The value is LONG under --long, otherwise NORMAL.
default_to() {
    local value=$2
    [ -z "$long" ] || value=$3
    if [ -z "${!1:-}" ]; then
        export "$1=$value"
    fi
}

need() {
    if [ ! -e "$1" ]; then
        echo "$1 does not exist"
        exit 1
    fi
}

# The unit tests that the quick run executes under sanitizers: those that parse untrusted input or generate random
# histories.
quick_units=(admin_hostile client_random config datadir entry frame_stream proposer_reconnect journal_damage journal_forged
    links_hostile members message message_hello replica_replace session_random session_unsent_grants snapfile table_model)

# packages GROUP...: installs these dependency groups with deploy/install-deps.sh.
packages() {
    deploy/install-deps.sh "$@"
}

# build PRESET [quick | bench]: builds the targets that the preset's tests need. "quick" builds only what the quick run
# needs, and "bench" adds the load generators.
build() {
    local options=(-DLOQUET_TESTS=ON -DCMAKE_RULE_MESSAGES=OFF) targets=() file
    case $* in
    *quick)
        options+=(-DLOQUET_BENCH=OFF)
        targets=(--target loquetd loquet_sim "${quick_units[@]/#/test_}")
        ;;
    release*)
        options+=("-DLOQUET_BENCH=$([ "${2:-}" = bench ] && echo ON || echo OFF)")
        options+=("-DLOQUET_TEST_LAUNCHER=$root/tests/lib/launch.sh")
        ;;
    dev) options+=(-DLOQUET_BENCH=ON) ;;
    tsan)
        targets=(--target loquetd)
        for file in blocking elections fork dns threads uv; do
            targets+=(--target "test_client_$file")
        done
        ;;
    fuzz) targets=(--target lq_fuzz) ;;
    planted)
        for file in loquet_sim test_client_random loquetd lq_users lqfaults; do
            targets+=(--target "$file")
        done
        ;;
    esac
    cmake --log-level=WARNING --preset "$1" -S "$root" -B "$out/$1" "${options[@]}"
    cmake --build "$out/$1" -j "$jobs" "${targets[@]}"
}

# ---- Tests in C, run by ctest.

# run_ctest PRESET SELECTION: runs ctest verbosely so that the runner can read the test counts and the failures.
run_ctest() {
    ctest --test-dir "$out/$1" "${@:2}" --verbose --no-tests=error --parallel "$jobs" \
        --timeout "$ctest_limit" || return 1
}

# unit PRESET [valgrind | emulated | engine]: runs the unit tests. Valgrind and emulation are much slower, so the tests then use
# fewer iterations.
unit() {
    local selection=^unit leave_out=()
    ctest_limit=170
    case $* in
    *valgrind)
        ctest_limit=580
        # Skip client_package, which compiles programs, and client_tls, whose handshakes are too slow under valgrind.
        leave_out=(-E 'client_package|client_tls')
        export CK_TIMEOUT_MULTIPLIER=20
        default_to LQ_SEEDS 1 20
        default_to LQ_OPS 1500 500000
        default_to LQ_THREADS 100 1000
        export LQ_LAUNCHER="$valgrind --max-threads=$((LQ_THREADS + 500))" # the default limit is 500
        ;;
    *emulated)
        ctest_limit=580
        leave_out=(-E client_package) # this test compiles programs with the host's compiler
        export CK_TIMEOUT_MULTIPLIER=20
        default_to LQ_SEEDS 2 20
        default_to LQ_OPS 20000 500000
        default_to LQ_THREADS 100 1000
        ;;
    dev)
        export CK_TIMEOUT_MULTIPLIER=5
        [ -z "$long" ] || ctest_limit=400 # with sanitizers, the 20 million batches of journal_crash take an hour
        ;;
    *engine) selection='^unit\.engine' ;; # the tests of the code that calls libraft
    esac
    if [ -n "$long" ]; then
        ctest_limit=$((ctest_limit * 20))
        export CK_TIMEOUT_MULTIPLIER=100
        default_to LQ_SEEDS 200 200
        default_to LQ_OPS 20000000 20000000
    fi
    run_ctest "$1" -R "$selection" "${leave_out[@]}"
}

# Runs the multithreaded client tests under ThreadSanitizer, against the release server.
client_tsan() {
    local name status=0
    default_to LQ_THREADS 200 1000
    for name in blocking elections fork dns threads uv; do
        LOQUETD=$out/release/server/loquetd CK_TIMEOUT_MULTIPLIER=5 "$out/tsan/tests/client/test_client_$name" || status=1
    done
    return $status
}

# Tests the server's disk, resolver, handshake and reload threads under ThreadSanitizer. Reports are written to files so
# that a report fails the part even if a test later kills the server on purpose.
server_tsan() {
    local reports=$out/tsan/reports status=0
    environment
    rm -rf "$reports" && mkdir "$reports"
    export TSAN_OPTIONS=log_path=$reports/loquetd LOQUETD=$out/tsan/server/loquetd
    security tsan test_tls_reconfiguration test_certificates test_unauthenticated_floods::Resources \
        test_option_reload::test_new_security_options_apply \
        test_automatic_reload::test_acl_changes_and_lifted_revocations_need_a_reload || status=1
    suite cluster 3 test_life test_backup test_io_uring::test_batches test_btrfs || status=1
    ! grep -rh '' "$reports" && return $status
}

# Checks the spin model of leases, origins and claims.
model() {
    tests/model/check.sh "$out/model"
}

# ---- The simulator.

# Passes loquet_sim's output through, then repeats the failures and prints the final count in the runner's format.
count_seeds() {
    awk '
        { print }
        /^FAILED: / || /^replay: / { failures[n++] = $0 }
        /^[0-9]+ seeds passed, [0-9]+ failed$/ { count = $1 " passed, " $4 " failed" }
        END {
            if (n) { print "\nWhat failed:" }
            for (i = 0; i < n && i < 20; i++) { print failures[i] }
            print count
        }'
}

# simulate PRESET OPTION...: runs SIM_SEEDS seeds, starting at LQ_SEED if it is set and at a random seed otherwise.
simulate() {
    environment
    "$out/$1/tests/sim/loquet_sim" --seeds "$SIM_SEEDS" ${LQ_SEED:+--first "$LQ_SEED"} --jobs "$jobs" "${@:2}" 2>&1
}

# sim PRESET: runs the simulator from that build.
sim() {
    case $1 in
    release) default_to SIM_SEEDS 2000 100000 ;;
    dev) default_to SIM_SEEDS 100 5000 ;;
    esac
    simulate "$1" | count_seeds
}

build_assertions() {
    tests/sim/build_raft_with_assertions.sh "$out/raft"
}

# with_assertions COMMAND...: runs the release build's programs on the libraft that has assertions.
with_assertions() {
    local libraries
    export LD_LIBRARY_PATH=$out/raft
    libraries=$(ldd "$out/release/tests/sim/loquet_sim")
    if [[ $libraries != *"$out/raft/libraft.so.0"* ]]; then
        echo "loquet_sim does not load $out/raft/libraft.so.0"
        exit 1
    fi
    default_to SIM_SEEDS 150 10000
    "$@"
}

quick_sim() {
    local status=0
    SIM_SEEDS=${SIM_SEEDS:-500} simulate release | count_seeds || status=1
    SIM_SEEDS=${SIM_SEEDS:-50} simulate dev | count_seeds || status=1
    return $status
}

sim_repeat() {
    default_to SIM_SEEDS 100 2000
    simulate release --repeat-check | count_seeds
}

# Checks that gcc's and clang's builds play a seed identically, so that any failure can be replayed under the sanitizers.
sim_compilers() {
    local first=${LQ_SEED:-$((RANDOM << 30 | RANDOM << 15 | RANDOM))} seed failed=0
    environment
    default_to SIM_SEEDS 10 300
    echo "first seed: $first"
    for ((seed = first; seed < first + SIM_SEEDS; seed++)); do
        if ! cmp <("$out/release/tests/sim/loquet_sim" --seed $seed --verbose) \
            <("$out/dev/tests/sim/loquet_sim" --seed $seed --verbose); then
            echo "FAILED: the release and dev builds print different timelines for seed $seed"
            echo "Diff their output for --seed $seed --verbose, and look for an expression that draws two random numbers."
            failed=$((failed + 1))
        fi
    done
    echo "$((SIM_SEEDS - failed)) passed, $failed failed"
    [ $failed -eq 0 ]
}

sim_failover() {
    local status=0
    default_to SIM_SEEDS 200 1000
    simulate release --failover closed | count_seeds || status=1
    simulate release --failover silent | count_seeds || status=1
    return $status
}

# find_planted NUMBER NAME: succeeds if the simulator detects that mutant (a deliberately injected bug) with some seed.
# A detection counts only if a simulator check or a product assertion fails, and the same seed passes without the
# mutant.
find_planted() {
    local found seed why
    if found=$(simulate planted --plant "$1" --until-fail --quick); then
        echo "FAILED $2 ($1): not detected within $SIM_SEEDS seeds, $(head -n 1 <<<"$found")"
        return 1
    fi
    seed=$(sed -n 's/^replay: .*--seed \([0-9]*\).*/\1/p' <<<"$found" | head -n 1)
    why=$(grep -m 1 -E '^FAILED: at |: check failed: ' <<<"$found") || why=
    if [ -z "$seed" ] || [ -z "$why" ]; then
        printf 'FAILED %s (%s): seed %s failed, but not in a check:\n%s\n' "$2" "$1" "$seed" "$(tail -n 20 <<<"$found")"
        return 1
    fi
    if ! "$out/planted/tests/sim/loquet_sim" --seed "$seed" >/dev/null; then
        echo "FAILED $2 ($1): seed $seed also fails without the mutant"
        return 1
    fi
    echo "$2 ($1): seed $seed: $why"
}

# Mutation testing with the simulator. Each mutant in protocol/base/lq_planted_faults.h counts as one test.
sim_planted() {
    local fault name good=0 bad=0
    default_to SIM_SEEDS 5000 5000
    while read -r fault name; do
        if find_planted "$fault" "$name"; then
            good=$((good + 1))
        else
            bad=$((bad + 1))
        fi
    done < <(sed -n 's/^ *LQ_PLANT_\([A-Z_]*\) = \([1-9][0-9]*\),.*/\2 \1/p' protocol/base/lq_planted_faults.h)
    echo "$good passed, $bad failed"
    [ $bad -eq 0 ]
}

# last_check_message OUTPUT: prints the last line of a unit test's output, in a form that the runner does not count as a
# failed test.
last_check_message() {
    sed -nE '$ { s/^.*\/([^/:]+:[0-9]+):[FE]:[^:]*:[^:]*:[0-9]+:/\1:/; p }' <<<"$1"
}

# Mutation testing of the client core. Each mutant in client/c/core/lq_client_planted_faults.h counts as one test. With
# the mutant, the randomized test must fail a check or an assertion. Without it, the same seed must pass.
client_planted() {
    local fault name found plain seed good=0 bad=0 test=$out/planted/tests/unit/test_client_random
    default_to LQ_SEEDS 20 200
    while read -r fault name; do
        found=$(LQ_PLANT=$fault "$test" 2>&1) && found="passed: $found"
        seed=$(sed -n 's/^seed \([0-9]*\) .*/\1/p' <<<"$found")
        if ! grep -qE ':F:client random:|check failed: ' <<<"$found"; then
            printf 'FAILED %s (%s): not detected:\n%s\n' "$name" "$fault" "$found"
            bad=$((bad + 1))
        elif ! plain=$(LQ_SEED=$seed "$test" 2>&1); then
            echo "FAILED $name ($fault): seed $seed also fails without the mutant: $(last_check_message "$plain")"
            bad=$((bad + 1))
        else
            echo "$name ($fault): seed $seed: $(last_check_message "$found")"
            good=$((good + 1))
        fi
    done < <(sed -n 's/^ *LQ_PLANT_CLIENT_\([A-Z_]*\) = \([1-9][0-9]*\),.*/\2 \1/p' client/c/core/lq_client_planted_faults.h)
    echo "$good passed, $bad failed"
    [ $bad -eq 0 ]
}

quick_unit() {
    local IFS='|'
    ctest_limit=170
    export CK_TIMEOUT_MULTIPLIER=5
    run_ctest dev -R "^unit\.(${quick_units[*]})\$"
}

golden() {
    ctest_limit=50
    run_ctest release -R ^golden
}

fuzz() {
    default_to FUZZ_SECONDS 5 600
    tests/fuzz/run.sh "$out/fuzz"
}

# ---- Static checks.

static() {
    "tests/static/$1"
}

layers() {
    tests/static/check_layers.py "$out/release"
}

lint() {
    tests/static/check_lint.py "$out/mypy"
}

tidy() {
    tests/static/check_tidy.py "$out/tidy-stamps" "$out/dev" "$out/fuzz" "$out/planted"
}

# ---- End-to-end tests. PRESET selects the build, and NAME... selects tests.

# Exports the sanitizer options for the test programs.
environment() {
    export ASAN_OPTIONS=abort_on_error=1:detect_leaks=1:detect_stack_use_after_return=1
    export UBSAN_OPTIONS=print_stacktrace=1
}

# suite FOLDER PROCESSES [NAME | --OPTION]...: runs pytest on tests/FOLDER, against the release build unless LOQUETD is
# set. With names, it runs only the tests whose ID contains one of them. FILE::CLASS requires both words.
suite() {
    local word names='' options=(--quiet --numprocesses="${LOQUET_TEST_JOBS:-$2}")
    for word in "${@:3}"; do
        case $word in
        -*) options+=("$word") ;;
        *) names+="${names:+ or }(${word//::/ and })" ;;
        esac
    done
    [ -z "$long" ] || options+=(--timeout=0)
    environment
    LQ_BUILD=$out LOQUETD=${LOQUETD:-$out/release/server/loquetd} run_pytest "tests/$1" -k "$names" "${options[@]}"
}

cli() {
    LOQUETD=$out/$1/server/loquetd suite cli 4 "${@:2}"
}

integration() {
    LOQUETD=$out/$1/server/loquetd suite integration 6 "${@:2}"
}

# Self-tests of the fault injection library (faults) and the history checker (judge).
faults() {
    default_to LQ_FAULTS_ROUNDS 30 1000
    suite faults 0
}

judge() {
    default_to LQ_JUDGE_SEEDS 4 100
    suite judge 0
}

# porcupine build | test: the linearizability checker that the failover suite and the Jepsen-style runs use.
porcupine() {
    environment
    default_to LQ_JUDGE_SEEDS 2 100
    LQ_BUILD=$out tests/porcupine/check.sh "$@"
}

# without_porcupine COMMAND...: for the quick run, which does not install Go.
without_porcupine() {
    LQ_PORCUPINE=off "$@"
}

# Runs the tests that start real clusters and inject faults into their nodes.
cluster() {
    default_to LQ_POWER_ROUNDS 6 100
    suite cluster 4 "$@"
}

# Builds the previous releases for the upgrade tests.
released() {
    tests/upgrade/build_past_releases.sh "$out/released"
}

upgrade() {
    suite upgrade 3 "$@"
}

# jepsen_run NAME ARGUMENT...: runs tests/jepsen once, and prints the end of the log if the run fails.
jepsen_run() {
    local log=$out/jepsen-$1.log
    if tests/jepsen/jepsen.py --out "$out/jepsen" "${@:2}" >"$log" 2>&1; then
        sed -n "s/^skipped /&$1 build, /p" "$log"
        echo "1 passed, 0 failed"
        rm -rf "$(tail -1 "$log")"
    else
        head -1 "$log"
        tail -50 "$log"
        echo "0 passed, 1 failed"
    fi
}

# Tests the fault injection harness itself, then runs three mixed-fault tests: the release build, sanitizers with TLS,
# and clock drift. They run in parallel because each has its own namespaces.
jepsen() {
    local seconds=${LQ_JEPSEN_SECONDS:-60} runs=${LQ_JEPSEN_RUNS:-60} preset
    environment
    suite jepsen 0 --ignore=tests/jepsen/disks
    if [ -n "$long" ]; then
        tests/jepsen/run.sh --runs "$runs" --time 90
        with_tls tests/jepsen/run.sh --runs $(((runs + 5) / 6)) --time 90
        tests/jepsen/planted.py
        return
    fi
    for preset in release planted; do
        jepsen_run "$preset" --with "$preset" --time "$seconds" --rate 300 &
    done
    with_tls jepsen_run dev --with dev --time "$seconds" --rate 300 &
    wait
}

# Runs the scenarios with slow, hung, full and rolled-back disks. They mostly wait, so all run at once.
jepsen_disks() {
    suite jepsen/disks 10
}

# Tests the C library against a cluster during faults and planned restarts, and runs the examples.
library() {
    default_to LQ_LIBRARY_SECONDS 25 600
    suite client 6 test_examples test_faults test_planned "$@"
}

# Tests embedding the client library in other projects.
embed() {
    suite client/test_embed.py 0
}

cluster_matrix() {
    environment
    LOQUETD=$out/release/server/loquetd tests/cluster/matrix.py
}

# ---- TLS.

security() {
    LOQUET=$out/release/client/cli/loquet LOQUETD=$out/$1/server/loquetd suite security 3 "${@:2}"
}

http() {
    LOQUET=$out/release/client/cli/loquet LOQUETD=$out/$1/server/loquetd suite http 4 --ignore=tests/http/generated "${@:2}"
}

# Generates clients from the OpenAPI description, and runs them.
http_generated() {
    LQ_BUILD=$out tests/apps/install_frameworks.sh generator
    suite http/generated 2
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
    default_to LQ_LIBRARY_SECONDS 12 600
    run_ctest release -R '^unit\.client_(blocking|fork|shared_locks_api|dns|threads|uv|uv_fork|uv_holders)$'
    library test_reconnect_storm
}

# The handshakes of this many clients need both cores to finish within a lease, so this part must run alone.
tls_storm() {
    LQ_STORM_CLIENTS=${LQ_STORM_CLIENTS:-2000} suite client 6 test_reconnect_storm
}

# ---- Clients in other languages, and release artifacts.

client_check() {
    environment
    LQ_BUILD=$out LOQUETD=$out/release/server/loquetd "client/$1/check.sh" "${@:2}"
}

conformance() {
    environment
    LQ_BUILD=$out LOQUETD=$out/release/server/loquetd "tests/conformance/$1" "${@:2}"
}

app_frameworks() {
    LQ_BUILD=$out tests/apps/install_frameworks.sh python node schemathesis traefik
}

# apps [NAME]...: runs applications on real frameworks, with freshly built client packages. The tests mostly wait.
apps() {
    LQ_BUILD=$out tests/apps/install_clients.sh
    suite apps 4 "$@"
}

spring_applications() {
    LQ_BUILD=$out tests/spring/build.sh
}

debian_packages() {
    LQ_BUILD=$out tests/packages/prepare.py
}

# containers containers | helm [NAME]...
containers() {
    LQ_BUILD=$out tests/containers/prepare.sh
    suite "$1" 3 "${@:2}"
}

bench() {
    ctest_limit=150
    run_ctest release -R ^bench
    suite bench 2
}

quickstart() {
    deploy/quickstart.sh
    echo "1 passed, 0 failed"
}

runner() {
    /usr/bin/python3 -m unittest discover --start-directory tests/runner
}

# ---- Other distributions and architectures.

platform() {
    LQ_BUILD=$out tests/platforms/run.sh "$@"
}

"$@"
