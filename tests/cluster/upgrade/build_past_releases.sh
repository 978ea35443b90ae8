#!/bin/bash
# Builds each Loquet release into FOLDER/VERSION for the upgrade tests. The source comes from this repository's history,
# so nothing is downloaded. Releases that are already in FOLDER are not rebuilt. Each directory contains:
#
#   bin, include, lib    the server, the CLI and the C library; bin also has the release's test programs
#   source               the source tree, for the other client libraries and the sample configuration
#
# usage: tests/cluster/upgrade/build_past_releases.sh [--optimised] FOLDER
#   --optimised    build for benchmarks: only 0.3.0 and the last two releases, with their own compiler flags and no test programs
# Exits with 77 if the releases cannot run on this system.
set -euo pipefail
# shellcheck source=../../support/reports.sh
. "$(dirname "$0")/../../support/reports.sh"

releases=(
    0.1.0=ed3e6715a283d3447eb0d3a2815a5a5249e87a3c
    0.2.0=0b10d7c8379c969f53db53792d3e8db50bc4de4a
    0.3.0=1577ab268c530f1496feca9fb506003b11f3b5fa
    0.4.0=1d6a844a8c9fd3acdac1a00810add8643fc942f5
    0.5.0=4debf5b69be0d8f1d5c3dbac54d491b1b4109108
    0.6.0=a6ecb11cbb07bb67600a045c34a575b1dd97c1ae
    0.7.0=b2ffcee38b79c8d9e3ee17088dc86d9872321ddf
    0.8.0=9c3d1f7781746f94eba56f66406c64ff67c99da4
    0.9.0=5e55a5f0820303e68cc6cf5202b449f3afd92871
    0.10.0=2aa61197a4c996ee6d3fa0906ed002861d863550
    0.11.0=f2705e5c2d888674420162ea441d31b82aa9838d
    0.12.0=1b5b94d0463aaa2a639d706571f5efb2fc729b8b
)

die() {
    [ ! -s "${log:-}" ] || tail -20 "$log" >&2
    echo "released: $*" >&2
    exit 1
}

step() {
    "$@" >"$log" 2>&1 || die "$version does not build: $*"
}

# build_c_program NAME SOURCE...: links dynamically, so that LD_LIBRARY_PATH selects the library version.
build_c_program() {
    step cc -D_GNU_SOURCE -I "$prefix/include" "${@:2}" -o "$prefix/bin/$1" -L "$prefix/lib" -lloquet -pthread
}

build_test_programs() {
    local tests=$prefix/source/tests drivers
    drivers=$(find "$tests" -path '*/conformance/drivers') # the folder differs between releases
    if [ "$version" = 0.1.0 ]; then # 0.1.0 has no conformance drivers
        # Add a pause between lock operations. Without it, the threads use all available CPU.
        sed -i 's/acts\[user->kind\](user);/& lq_user_sleep_ms(20);/' "$tests/client/users_kinds.c"
        build_c_program lq_users "$tests"/client/users*.c
    else
        build_c_program lq_conformance "$drivers"/c/*.c
        step env -C "$drivers/go" go build -buildvcs=false -o "$prefix/bin/lq_conformance_go" .
    fi
    if [ -d "$drivers/java" ]; then # since 0.3.0
        step "$drivers/java/build.sh" "$prefix/bin"
    fi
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
    : >"$log"
}

mode=quick
if [ "${1:-}" = --optimised ]; then
    mode=optimised
    flags=(--preset release)
    releases=("${releases[2]}" "${releases[@]: -2}") # BASELINES in tests/bench/harness.py
    shift
fi
[[ $# -eq 1 && $1 != -* ]] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
if ! pkg-config --exists libmicrohttpd; then
    echo "released: earlier releases need libmicrohttpd: run deploy/install-deps.sh past" >&2
    exit 1
fi
if [ "$mode" = quick ] && pkg-config --atleast-version=1.0 libmicrohttpd; then
    skip_part "needs Debian 12: 0.1.0 and 0.2.0 abort on the first admin request with libmicrohttpd 1.0 or later"
fi

folder=$(realpath -m "$1")
script_hash=$(sed '/^releases=($/,/^)$/d' "$0" | sha256sum) # without the list, so that a new release rebuilds no other
cd "$(dirname "$0")/../../.."
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
log=$work/log
[ "$mode" = optimised ] || prepare_quick_flags
for release in "${releases[@]}"; do
    version=${release%=*}
    commit=${release#*=}
    prefix=$folder/$version
    stamp="$commit $mode $script_hash"
    if [ "$(cat "$prefix/stamp" 2>/dev/null)" != "$stamp" ]; then
        build_release
        echo "$stamp" >"$prefix/stamp"
    fi
done
