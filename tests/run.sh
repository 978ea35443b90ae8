#!/bin/bash
# Builds Loquet and runs those tests that find most faults in a few minutes, some of every kind. Quiet when all is well:
# one line for each part, then "N passed, N failed". docs/testing.md tells more.
#
# usage: tests/run.sh [--all] [--long] [--only NAME]... [--list]
#   --all         every test there is, in every build that they need: what CI runs
#   --only NAME   this part and what it needs; NAME may be a pattern such as 'static-*'
#   --long        all tests with bigger numbers, for a night
#   --list        the parts, in which run each is, their time limits in seconds and what each needs
# The environment variable LQ_BUILD names another folder than build/ for all that is made on the way.
set -u

root=$(cd "$(dirname "$0")/.." && pwd)
cd "$root" || exit 1
export LQ_BUILD=${LQ_BUILD:-$root/build}
export PYTHONDONTWRITEBYTECODE=1

# The table of all parts, run in this order. "run": the part belongs to the `quick` run, to `all` tests, or to `both`.
# "counts": `tests` when the part prints its own numbers (and must have run at least one test), `one` when it is a single
# check. The command is one of tests/lib/parts.sh.
#
#   name               run   limit  needs                      counts  command
parts='
    packages           both    900  -                          one     packages build test
    packages-bench     all     900  packages                   one     packages bench
    packages-admin     all     900  packages                   one     packages admin
    packages-clients   all     900  packages                   one     packages clients
    packages-deploy    all     900  packages-admin,packages-bench one     packages packages site roots
    build-release      both    600  packages                   one     build release
    quick-build        quick   600  packages                   one     build dev quick
    build-bench        all     600  build-release,packages-bench one     build release bench
    build-dev          all     600  packages-bench             one     build dev
    build-fuzz         all     600  packages                   one     build fuzz
    build-planted      all     600  packages                   one     build planted
    build-assertions   all     600  packages                   one     build assertions
    build-tsan         all     600  packages                   one     build tsan
    build-released     all     600  packages                   one     released
    static-format      both     60  packages                   tests   static check_format.py
    static-scripts     both     60  packages                   tests   static check_scripts.py
    static-docs        both     60  packages                   tests   static check_docs.py
    static-layers      both     60  build-release              tests   layers
    static-tidy        all     900  build-dev,build-fuzz,build-planted tests   tidy
    static-lint        all     300  packages-deploy            tests   lint
    golden             both     60  build-release              tests   golden
    unit-release       both    180  build-release              tests   unit release
    quick-unit         quick   180  quick-build                tests   quick_unit
    unit-dev           all     300  build-dev                  tests   unit dev
    unit-valgrind      all     900  build-release              tests   unit release valgrind
    unit-assertions    all     180  build-assertions           tests   unit assertions
    client-tsan        all     180  build-release,build-tsan   tests   client_tsan
    sim                all     600  build-release              tests   sim release
    sim-repeat         all     120  build-release              tests   sim_repeat
    sim-sanitize       all     600  build-dev                  tests   sim dev
    sim-assertions     all     300  build-assertions           tests   sim assertions
    sim-planted        all     900  build-planted              tests   sim_planted
    client-planted     all     120  build-planted              tests   client_planted
    sim-failover       all     240  build-release              tests   sim_failover
    fuzz               all     300  build-fuzz                 tests   fuzz
    cli                all     180  build-release              tests   cli release
    cli-dev            all     240  build-dev                  tests   cli dev
    integration        all     240  build-release              tests   integration release
    integration-dev    all     300  build-dev                  tests   integration dev
    faults             all     180  build-release              tests   faults
    judge              all     180  build-release              tests   judge
    cluster            all     400  build-release              tests   cluster
    cluster-matrix     all     180  build-release              tests   cluster_matrix
    security           all     400  build-release,build-dev,packages-admin tests   security
    tls-matrix         all     400  build-release              tests   with_tls tls_matrix
    tls-cluster        all     300  build-release              tests   with_tls cluster test_failover test_backup
    tls-library        all     400  build-release              tests   with_tls tls_library
    page               all     600  build-release,packages-admin tests   admin page
    monitoring         all     600  build-release,packages-admin tests   admin monitoring
    upgrade            all     400  build-release,build-released tests   upgrade
    library            all     180  build-release              tests   library
    embed              all     300  packages                   tests   embed
    client-python      all     300  build-release,packages-clients tests   client_check python
    client-node        all     300  build-release,packages-clients tests   client_check node
    client-go          all     300  build-release,packages-clients tests   client_check go
    conformance        all     500  build-release,packages-clients tests   conformance run.py
    clients-hurt       all     240  build-release,packages-clients tests   conformance hurt.py
    clients-speed      all     120  build-release,packages-clients tests   conformance speed.py --rounds 1 --seconds 0.2 --no-goals
    fencing            all     120  build-release,packages-clients tests   fencing
    site               all     600  build-release,packages-deploy tests   admin site
    containers         all     600  build-release,packages-deploy tests   containers
    debian             all     900  packages-deploy            tests   debian
    jepsen             all     300  build-release,build-dev,build-planted tests   jepsen
    bench              all     120  build-bench                tests   bench
    quick-sim          quick   180  build-release,quick-build  tests   quick_sim
    quick-integration  quick   180  quick-build                tests   integration dev test_acquire test_queue test_release test_renew test_errors
    quick-cli          quick   120  build-release              tests   cli release test_requests test_run. test_exits test_usage
    quick-cluster      quick   120  build-release              tests   cluster test_kill test_what_was_granted
    quickstart         both    120  build-release              one     quickstart
'

usage() {
    sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0"
}

# ---- Reading the table.

names=()
declare -A run=() limit=() needs=() counts=() command=() state=()
while read -r name the_run the_limit the_needs the_counts the_command; do
    [ -n "$name" ] || continue
    names+=("$name")
    run[$name]=$the_run
    limit[$name]=$the_limit
    [ "$the_needs" != - ] || the_needs=
    needs[$name]=${the_needs//,/ }
    counts[$name]=$the_counts
    command[$name]=$the_command
done <<<"$parts"

list() {
    local name
    for name in "${names[@]}"; do
        printf '%-18s %-6s %5s s   %s\n' "$name" "${run[$name]}" "${limit[$name]}" "${needs[$name]}"
    done
}

declare -A chosen=()
choose() {
    local name needed
    for name in "${names[@]}"; do
        # shellcheck disable=SC2053 # the right side is meant as a pattern
        if [[ $name == $1 ]]; then
            chosen[$name]=yes
            for needed in ${needs[$name]}; do
                choose "$needed"
            done
        fi
    done
}

# choose_run RUN: all parts of the quick run, or of that with everything.
choose_run() {
    local name
    for name in "${names[@]}"; do
        if [ "${run[$name]}" = "$1" ] || [ "${run[$name]}" = both ]; then
            choose "$name"
        fi
    done
}

# ---- Running one part.

# Processes that carry the mark of this run, whatever group or session they moved to.
marked_pids() {
    grep -lsz "^LQ_TEST_RUN=$mark\$" /proc/[0-9]*/environ | cut -d/ -f3
}

# Ends what is left of a part. Prints what it was.
end_marked() {
    local pids
    pids=$(marked_pids)
    for _ in 1 2 3 4 5 6 7 8 9 10; do
        [ -n "$pids" ] || return 0
        sleep 0.1
        pids=$(marked_pids)
    done
    # shellcheck disable=SC2086 # a list of numbers
    [ -z "$pids" ] || ps -o pid=,args= -p "${pids//$'\n'/,}"
    # shellcheck disable=SC2086
    kill -TERM $pids 2>/dev/null
    sleep 0.5
    # shellcheck disable=SC2046
    kill -KILL $(marked_pids) 2>/dev/null
}

# Adds up what a log says about passed and failed tests: the summaries of Check and of Python's unittest, and plain
# "N passed, N failed" lines, with or without the "3: " that ctest puts before them.
count_log() {
    awk '
        { sub(/^[0-9]+: /, "") }
        /^[0-9]+%: Checks: [0-9]+, Failures: [0-9]+, Errors: [0-9]+/ {
            gsub(/[^0-9 ]/, "")
            passed += $2 - $3 - $4; failed += $3 + $4
        }
        /^[0-9]+ passed, [0-9]+ failed/ { passed += $1; failed += $3 }
        /^Ran [0-9]+ tests? in / { passed += $2 }
        /^FAILED \((failures|errors)=/ {
            gsub(/[^0-9 ]/, "")
            passed -= $1 + $2 + $3; failed += $1 + $2 + $3
        }
        END { print passed + 0, failed + 0 }' "$1"
}

passed=0
failed=0
running=

fail() {
    local name=$1 log=$2 why=$3
    printf 'FAILED %-18s %s\n' "$name" "$why"
    if [ -s "$log" ]; then
        tail -n 60 "$log" | sed 's/^/    /'
        echo "    the whole log: $log"
    fi
}

run_part() {
    local name=$1 log=$logs/$1.log needed status leftover good bad why=
    local begin=$SECONDS
    [ ! -t 1 ] || printf '...    %s\r' "$name"
    for needed in ${needs[$name]}; do
        if [ "${state[$needed]:-}" != ok ]; then
            failed=$((failed + 1))
            fail "$name" /dev/null "not run: it needs $needed"
            return
        fi
    done
    mark=$$-$name
    # shellcheck disable=SC2086 # command words
    LQ_TEST_RUN=$mark timeout --kill-after=5 "$((limit[$name] * longer))" \
        tests/lib/parts.sh ${command[$name]} >"$log" 2>&1 </dev/null &
    running=$!
    wait "$running"
    status=$?
    running=
    leftover=$(end_marked)
    read -r good bad < <(count_log "$log")
    [ "${counts[$name]}" = tests ] || good=1 bad=0
    if [ "$status" -eq 124 ] || [ "$status" -eq 137 ]; then
        why="ran longer than $((limit[$name] * longer)) s"
    elif [ "$status" -ne 0 ]; then
        why="status $status"
    elif [ "$bad" -gt 0 ]; then
        why="$bad of its tests failed"
    elif [ "$good" -eq 0 ]; then
        why="ran no test"
    elif [ -n "$leftover" ]; then
        why="left processes behind: $leftover"
    fi
    if [ -z "$why" ]; then
        state[$name]=ok
        passed=$((passed + good))
        printf 'ok     %-18s %6d passed %5d s\n' "$name" "$good" $((SECONDS - begin))
    else
        [ "${counts[$name]}" = tests ] || good=0
        [ "$bad" -gt 0 ] || bad=1
        passed=$((passed + good))
        failed=$((failed + bad))
        fail "$name" "$log" "$why ($good passed, $bad failed)"
    fi
}

# shellcheck disable=SC2317 # run by trap
stop() {
    trap - INT TERM
    [ -z "$running" ] || kill -TERM "$running" 2>/dev/null
    end_marked
    echo "stopped"
    exit 130
}

# ---- What was asked for.

longer=1
which=quick
while [ $# -gt 0 ]; do
    case $1 in
    --all) which=all ;;
    --long)
        which=all
        longer=20
        export LQ_LONG=1
        ;;
    --only)
        before=${#chosen[@]}
        choose "${2:-}"
        if [ "${#chosen[@]}" -eq "$before" ] && [ -z "${chosen[${2:-none}]:-}" ]; then
            echo "no part is called '${2:-}': see --list" >&2
            exit 64
        fi
        shift
        ;;
    --list)
        list
        exit 0
        ;;
    -h | --help)
        usage
        exit 0
        ;;
    *)
        usage >&2
        exit 64
        ;;
    esac
    shift
done
is_quick=
if [ ${#chosen[@]} -eq 0 ]; then
    choose_run "$which"
    [ "$which" != quick ] || is_quick=yes
fi

logs=$LQ_BUILD/test-logs
mkdir -p "$logs"
mark=none
trap stop INT TERM
for name in "${names[@]}"; do
    if [ -n "${chosen[$name]:-}" ]; then
        run_part "$name"
    fi
done
[ -z "$is_quick" ] || echo "This was the quick run, $SECONDS s; tests/run.sh --all has everything."
echo "$passed passed, $failed failed"
[ "$passed" -gt 0 ] && [ "$failed" -eq 0 ]
