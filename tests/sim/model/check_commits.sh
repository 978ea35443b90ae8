#!/bin/bash
# Checks commits.pml exhaustively with spin, then checks that each wrong rule yields a counterexample.
# Usage: check_commits.sh [--large] [DIRECTORY]. The verifier and its counterexamples are kept in DIRECTORY.
# --large checks only the largest bounds instead, which need 2 GB of memory.
set -euo pipefail

# The bounds of a search: nodes, voters at first, terms, entries per log, changes of the voters, and power failures.
BOUNDS=(NODES VOTERS TERMS ENTRIES CHANGES FAILURES)
small=("3 3 4 3 2 0" "4 3 3 3 2 0" "4 4 3 3 2 0" "3 1 3 4 2 0" "3 3 3 2 1 1" "4 3 2 2 1 1" "3 2 2 3 1 1")
large=("3 3 4 2 0 2" "4 3 2 3 1 1" "5 3 2 4 2 0")

# Each wrong rule, the property that it breaks, and bounds that suffice.
wrong_rules=(
    "LEADER_UNSTORED      survival         3 3 2 1 0 1"
    "FOLLOWER_UNSTORED    survival         3 3 2 1 0 1"
    "FOUR_VOTERS          survival         4 4 3 3 1 0"
    "FIVE_VOTERS          survival         5 5 2 1 0 0"
    "STANDBY_FOLLOWER     survival         4 3 2 1 0 0"
    "STANDBY_LEADER       survival         4 4 2 3 1 0"
    "OLD_ENTRY            survival         3 3 4 1 0 0"
    "OLD_ACK              survival         3 3 4 1 0 0"
    "OLD_ACK_NEW_ENTRY    survival         3 3 3 2 0 1"
    "CHANGE_BEFORE_COMMIT survival         4 4 3 2 2 0"
    "HALF_ELECTS          one_leader       4 4 2 0 0 0"
    "ON_LATEST_QUORUM     on_latest_quorum 4 3 1 3 1 0"
)

sizes=("${small[@]}")
if [ "${1:-}" = --large ]; then
    sizes=("${large[@]}") wrong_rules=()
    shift
fi
here=$(cd "$(dirname "$0")" && pwd)
work=${1:-$here/../../../build/model/commits}
# shellcheck source=../../support/reports.sh
. "$here/../../support/reports.sh"

# settings BOUND...: prints the bounds as assignments to variables.
settings() {
    paste -d= <(printf '%s\n' "${BOUNDS[@]}") <(printf '%s\n' "$@") | xargs
}

# verify SETTINGS NAME: searches all states. A counterexample goes to commits.pml.NAME.
verify() {
    env -S "$1" ./pan -m10000 -w24 -n -E -t"$2" 2>&1 || true
}

# holds BOUND...
holds() {
    local output
    output=$(verify "WRONG=0 $(settings "$@")" trail)
    if ! grep -q 'errors: 0$' <<<"$output" || grep -qE 'not completed|too small' <<<"$output"; then
        printf '%s\nexpected a complete search without a violation, with %s\n' "$output" "$(settings "$@")"
        return 1
    fi
    echo "$(settings "$@"): no violation in $(awk '/states, stored/ { print $1 }' <<<"$output") states"
}

# is_refuted RULE PROPERTY BOUND...: the right rule must hold within the same bounds.
is_refuted() {
    local all output
    holds "${@:3}" || return 1
    all="WRONG=$(awk -v rule="$1" '$1 == "#define" && $2 == rule { print $3 }' commits.pml) $(settings "${@:3}")"
    output=$(verify "$all" "$1")
    if ! grep -q "assertion violated $2 " <<<"$output"; then
        printf '%s\nwith %s: expected a counterexample to %s\n' "$output" "$1" "$2"
        return 1
    fi
    echo "$1 breaks $2; to see how: $all ./pan -S -r commits.pml.$1"
}

mkdir -p "$work"
cp "$here/commits.pml" "$work"
cd "$work"
spin -a commits.pml
cc -O2 -w -DSAFETY -DNOREDUCE -DNOFAIR -o pan pan.c

status=0
for size in "${sizes[@]}"; do
    read -ra words <<<"$size"
    test_case "the right rule with $(settings "${words[@]}")" holds "${words[@]}" || status=1
done
for row in "${wrong_rules[@]}"; do
    read -ra words <<<"$row"
    test_case "${words[0]} is refuted" is_refuted "${words[@]}" || status=1
done
[ $status -eq 0 ]
