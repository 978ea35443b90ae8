#!/bin/bash
# Injects random faults into a real cluster and checks the history that its clients observed. Builds the binaries first.
#
# usage: tests/cluster/jepsen/run.sh [--runs N] [--nemesis NAME[,NAME...]] [--time S] [--seed N] [--nodes N] [--with PRESET] [...]
#   --runs N    run up to N times, stopping at the first failure; the seed is incremented for each run
#   --list      list the nemeses, and any prerequisites that this machine lacks
#   --help      list all options
# Exit status: 0 success, 1 a guarantee was violated, 2 the run itself failed. jepsen.py has the details.
set -u

root=$(cd "$(dirname "$0")/../../.." && pwd)
jepsen=(env "PYTHONPATH=$root" /usr/bin/python3 -B -m tests.cluster.jepsen.jepsen)
export LQ_BUILD=${LQ_BUILD:-$root/build}
export PYTHONDONTWRITEBYTECODE=1

# number OPTION TEXT: exits with an error unless TEXT is a non-negative integer.
number() {
    [[ $2 =~ ^[0-9]{1,18}$ ]] && return
    echo "run.sh: $1: invalid number '$2'" >&2
    exit 2
}

runs=1 seed='' preset=release build='' help='' list=''
options=()
while [ $# -gt 0 ]; do
    case $1 in
    --runs | --seed | --with | --build)
        [ $# -gt 1 ] || { echo "run.sh: $1 needs a value: see --help" >&2 && exit 2; }
        ;;&
    --runs) runs=$2 && shift 2 ;;
    --seed) seed=$2 && shift 2 ;;
    --with) preset=$2 && shift 2 ;;
    --build) build=$2 && shift 2 ;;
    -h | --help) help=yes && shift ;;
    --list) list=yes && shift ;;
    *) options+=("$1") && shift ;;
    esac
done
if [ -n "$help" ]; then
    sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0"
    exec "${jepsen[@]}" --help
fi

number --runs "$runs"
[ "$runs" -gt 0 ] || { echo "run.sh: --runs must be at least 1" >&2 && exit 2; }
[ -z "$seed" ] || number --seed "$seed"

cd "$root" || exit 2
if [ -n "$build" ]; then
    options+=(--build "$build")
else
    options+=(--with "$preset")
fi
if [ -n "$list" ]; then
    exec "${jepsen[@]}" "${options[@]}" --list
fi
# Validate the options before a build that takes minutes. A fresh machine may not have Python yet.
[ ! -x /usr/bin/python3 ] || "${jepsen[@]}" "${options[@]}" --check || exit 2
if [ -z "$build" ]; then
    echo "building (the first build takes a few minutes)..." >&2
    log=$(mktemp)
    if ! { tests/parts.sh packages && tests/parts.sh build "$preset" && tests/parts.sh porcupine build; } >"$log" 2>&1; then
        tail -20 "$log"
        rm -f "$log"
        exit 2
    fi
    rm -f "$log"
fi

seed=${seed:-$(tests/support/seed.sh)}
for ((i = 0; i < runs; i++)); do
    # If this script dies, send SIGHUP to the run. The run is wrapped in unshare, which ignores SIGTERM.
    setpriv --pdeathsig HUP "${jepsen[@]}" "${options[@]}" --seed "$((seed + i))"
    status=$?
    [ "$status" -eq 0 ] || exit "$status"
done
