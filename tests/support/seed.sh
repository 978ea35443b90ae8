#!/bin/sh
# Prints the seed of randomized tests, or runs a command with it in LQ_SEED. Unless LQ_SEED is set already, the seed is
# derived from the commit, or from the version without Git. Each commit thus gets new seeds, and a rerun gets the same ones.
#
# usage: seed.sh [COMMAND...]
set -eu

if [ -z "${LQ_SEED:-}" ]; then
    top=$(dirname "$0")/../..
    origin=$(git --git-dir "$top/.git" rev-parse --verify HEAD 2>/dev/null) ||
        origin=$(grep -o '^project(loquet VERSION [0-9.]*' "$top/CMakeLists.txt")
    # libFuzzer takes 32 bits, and replaces 0 with a random seed.
    export LQ_SEED=$((0x$(echo "$origin" | sha256sum | cut -c -8) % (1 << 30) + 1))
fi
[ $# -eq 0 ] || exec "$@"
echo "$LQ_SEED"
