#!/bin/bash
# Runs each fuzz target for a few seconds: first on the checked-in corpus and the seeds, then on generated inputs.
# A target checks the invariants in its opening comment, under ASan and UBSan. GnuTLS itself is not instrumented.
#
# usage: run.sh BUILD_FOLDER [NAME...]     (BUILD_FOLDER: a build of the fuzz preset)
#   FUZZ_SECONDS  fuzzing time per target (default: 5)
#   LQ_SEED       random seed of the fuzzer (default: see tests/support/seed.sh)
#   LQ_JOBS       number of targets to run in parallel (default: 2)
# A failing input is saved in BUILD_FOLDER/found/NAME/, and replayed by every later run. After fixing the bug, move it to corpus/NAME/.
# Inputs that increase coverage are saved in BUILD_FOLDER/corpus/NAME/ and reused by the next run.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
build=$(cd "$1" && pwd)
shift
# shellcheck source=../support/reports.sh
. "$here/../support/reports.sh"
seed=$("$here/../support/seed.sh")

run_one() {
    local name=$1
    local program=$build/tests/fuzz/fuzz_$name found=$build/found/$name grown=$build/corpus/$name
    local kept=$here/corpus/$name seeds=$build/seeds/$name log=$build/fuzz_$name.log options
    mkdir -p "$found" "$grown" "$seeds"
    if [ ! -d "$kept" ]; then
        echo "fuzz_$name: missing corpus directory: $kept"
        return 1
    fi
    if [ "$name" = frame ]; then
        "$here/make_seeds.py" "$seeds" "$here"/../unit/golden/{requests,answers}*.json || return
    elif [ "$name" = tls ]; then
        PYTHONPATH=$here/../.. /usr/bin/python3 -B -m tests.fuzz.make_tls_seeds "$seeds" "$build/tls-files" || return
    fi
    read -r -a options <"$program.options" || true
    options+=("-artifact_prefix=$found/" -timeout=20 -rss_limit_mb=2048 -print_final_stats=1 "-seed=$seed")
    if "$program" "${options[@]}" -runs=0 "$kept" "$seeds" "$found" >"$log" 2>&1 &&
        "$program" "${options[@]}" "-max_total_time=${FUZZ_SECONDS:-5}" "$grown" "$kept" "$seeds" >"$log" 2>&1; then
        echo "fuzz_$name: $(sed -n 's/^stat::number_of_executed_units: *//p' "$log") inputs, seed $seed"
    else
        tail -40 "$log"
        echo "fuzz_$name: failed with seed $seed; the input is in $found/ and the log is $log"
        return 1
    fi
}

names=("$@")
if [ ${#names[@]} -eq 0 ]; then
    for program in "$build"/tests/fuzz/fuzz_*.options; do
        name=${program##*/fuzz_}
        names+=("${name%.options}")
    done
fi

status=0
jobs=${LQ_JOBS:-2}
for ((i = 0; i < ${#names[@]}; i += jobs)); do
    pids=()
    for name in "${names[@]:i:jobs}"; do
        test_case "fuzz_$name" run_one "$name" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid" || status=1
    done
done
[ $status -eq 0 ]
