#!/bin/bash
# Checks claims.pml exhaustively with spin, then checks that removing each rule yields a counterexample.
# Usage: check.sh [DIRECTORY]. The verifier and its counterexamples are kept in DIRECTORY.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
work=${1:-$here/../../../build/model}
# shellcheck source=../../support/reports.sh
. "$here/../../support/reports.sh"

# verify NUMBER: searches all states without that rule, or with every rule if NUMBER is 0.
verify() {
    WITHOUT=$1 ./pan -m100000 -w22 -n -t"trail$1" 2>&1 || true
}

all_rules_hold() {
    local output
    output=$(verify 0)
    if ! grep -q 'errors: 0$' <<<"$output" || grep -qE 'not completed|too small' <<<"$output"; then
        printf '%s\nexpected a complete search without a violation\n' "$output"
        return 1
    fi
    echo "all rules: no violation in $(awk '/states, stored/ { print $1 }' <<<"$output") states"
}

# is_needed RULE NUMBER PROPERTY
is_needed() {
    local output
    output=$(verify "$2")
    if ! grep -q "assertion violated ($3" <<<"$output"; then
        printf '%s\nwithout %s (%s): expected a counterexample to %s\n' "$output" "$@"
        return 1
    fi
    echo "without $1 ($2): a counterexample to $3"
}

mkdir -p "$work"
cp "$here/claims.pml" "$work"
cd "$work"
spin -a claims.pml
cc -O1 -w -DSAFETY -DNOREDUCE -DNOFAIR -o pan pan.c

status=0
test_case "all rules" all_rules_hold || status=1
while read -r rule number property; do
    test_case "without $rule" is_needed "$rule" "$number" "$property" || status=1
done < <(sed -nE 's|^#define ([A-Z_]+) +([0-9]+) +/\* ([a-z_]+) \*/$|\1 \2 \3|p' claims.pml)
[ $status -eq 0 ]
