#!/bin/bash
# Checks claims.pml exhaustively with spin, then checks that removing each rule yields a counterexample.
# Usage: check.sh [DIRECTORY]. The verifier and its counterexamples are kept in DIRECTORY.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
work=${1:-$here/../../build/model}
good=0 bad=0

# verify NUMBER: searches all states without that rule, or with every rule if NUMBER is 0.
verify() {
    WITHOUT=$1 ./pan -m100000 -w22 -n -t"trail$1" 2>&1 || true
}

# report NAME OUTPUT STATUS DETAIL
report() {
    if [ "$3" -eq 0 ]; then
        echo "$1: $4"
        good=$((good + 1))
    else
        printf 'FAILED %s: expected %s\n%s\n' "$1" "$4" "$2"
        bad=$((bad + 1))
    fi
}

mkdir -p "$work"
cp "$here/claims.pml" "$work"
cd "$work"
spin -a claims.pml
cc -O1 -w -DSAFETY -DNOREDUCE -DNOFAIR -o pan pan.c

output=$(verify 0) status=0
grep -q 'errors: 0$' <<<"$output" && ! grep -qE 'not completed|too small' <<<"$output" || status=1
report "all rules" "$output" $status "no violation in $(awk '/states, stored/ { print $1 }' <<<"$output") states"

while read -r rule number property; do
    output=$(verify "$number") status=0
    grep -q "assertion violated ($property" <<<"$output" || status=1
    report "without $rule ($number)" "$output" $status "a counterexample to $property"
done < <(sed -nE 's|^#define ([A-Z_]+) +([0-9]+) +/\* ([a-z_]+) \*/$|\1 \2 \3|p' claims.pml)

echo "$good passed, $bad failed"
[ $bad -eq 0 ]
