#!/bin/bash
# Builds loquetd and loquet in build/release, or in $LQ_BUILD/release. Prints nothing unless the build fails.
set -euo pipefail

cd "$(dirname "$0")/.."
build=${LQ_BUILD:-build}/release
options=()
[ -e "$build/CMakeCache.txt" ] || options=(-DLOQUET_TESTS=OFF) # Leave out the tests, which need more packages.
if ! log=$({ cmake --preset release -B "$build" "${options[@]}" &&
    cmake --build "$build" -j "$(nproc)" --target loquetd loquet; } 2>&1); then
    tail -30 <<<"$log" >&2
    echo "build: the build failed, see above" >&2
    exit 1
fi
