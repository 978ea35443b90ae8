#!/bin/bash
# Builds the last release into FOLDER/VERSION for the upgrade tests. The source comes from this repository's history,
# so nothing is downloaded. It is not rebuilt if it is already there. The directory contains:
#
#   bin, include, lib    the server, the CLI and the C library; bin also has the release's test programs
#   source               the source tree, for the other client libraries, the scripts and the sample configurations
#
# usage: tests/cluster/upgrade/build_last_release.sh [--optimised] FOLDER
#   --optimised    build for benchmarks: with its own compiler flags and no test programs
set -euo pipefail

version=0.14.0
commit=6fcdd7db4a46300c5882d8e5896ac4cf59bf0aba

die() {
    [ ! -s "${log:-}" ] || tail -20 "$log" >&2
    echo "released: $*" >&2
    exit 1
}

step() {
    "$@" >"$log" 2>&1 || die "$version does not build: $*"
}

# The C driver links dynamically, so that LD_LIBRARY_PATH selects the library version.
build_test_programs() {
    local drivers=$prefix/source/tests/clients/conformance/drivers
    step cc -D_GNU_SOURCE -I "$prefix/include" "$drivers"/c/*.c -o "$prefix/bin/lq_conformance" -L "$prefix/lib" -lloquet -pthread
    step env -C "$drivers/go" go build -buildvcs=false -o "$prefix/bin/lq_conformance_go" .
    step "$drivers/java/build.sh" "$prefix/bin"
}

# Sets $flags for the cheapest build. Without optimization, much of the time goes into warnings and system headers.
prepare_quick_flags() {
    local options=(-O0 -DNDEBUG -D_GNU_SOURCE -fPIC -fno-strict-overflow -ftrack-macro-expansion=0 -pipe -w)
    printf '#include <%s.h>\n' errno inttypes stdio stdlib string unistd uv >"$work/system.h"
    cc -std=gnu11 "${options[@]}" "$work/system.h"
    flags=(-GNinja -DCMAKE_BUILD_TYPE=Release "-DCMAKE_C_FLAGS_RELEASE=${options[*]} -include '$work/system.h'")
}

build_release() {
    git cat-file -e "$commit^{commit}" 2>/dev/null ||
        die "release commit $commit is not in this clone: fetch it (git fetch --unshallow)"
    rm -rf "$prefix"
    mkdir -p "$prefix/source"
    git archive "$commit" | tar -x -C "$prefix/source"
    step cmake -S "$prefix/source" -B "$work/$version" "${flags[@]}" -DLOQUET_TESTS=OFF -DLOQUET_WERROR=OFF \
        -DCMAKE_RULE_MESSAGES=OFF -DCMAKE_TARGET_MESSAGES=OFF \
        -DCMAKE_INSTALL_PREFIX="$prefix" -DCMAKE_INSTALL_LIBDIR=lib
    # gcc still computes the warnings that -w hides, and ignores the precompiled header under -fPIE.
    [ "$mode" = optimised ] || sed -Ei '/^  FLAGS = /s/ -(W[^ ]+|fPIE)//g' "$work/$version/build.ninja"
    step cmake --build "$work/$version" -j "${LQ_JOBS:-2}"
    step cmake --install "$work/$version"
    [ "$mode" = optimised ] || build_test_programs
}

mode=quick
if [ "${1:-}" = --optimised ]; then
    mode=optimised
    flags=(--preset release)
    shift
fi
[[ $# -eq 1 && $1 != -* ]] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }

prefix=$(realpath -m "$1")/$version
stamp="$mode $(sha256sum <"$0")"
[ "$(cat "$prefix/stamp" 2>/dev/null)" != "$stamp" ] || exit 0
cd "$(dirname "$0")/../../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
log=$work/log
[ "$mode" = optimised ] || prepare_quick_flags
build_release
echo "$stamp" >"$prefix/stamp"
