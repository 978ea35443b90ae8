#!/bin/bash
# Builds loquetd and loquet in build/PRESET, or in $LQ_BUILD/PRESET, and reports its progress on standard error.
#
# usage: deploy/build.sh [PRESET] [-DOPTION=VALUE]... [--target TARGET]
#   release   optimized and hardened, for production (default)
#   quick     compiles in less than half the time, for trying Loquet and for the quick tests
#
# LQ_JOBS limits the parallelism, which defaults to the number of cores. The build uses no conda environment but the one that
# deploy/install-deps.sh made, or that LQ_DEPS names.
set -euo pipefail
# shellcheck source=deps/environment.sh
. "$(dirname "$0")/deps/environment.sh"
# shellcheck source=deps/table.sh
. "$top/deploy/deps/table.sh"

# Turns the output of make or Ninja into a line for each tenth of the work. A build that takes only a moment prints nothing.
show_progress() {
    local line percent shown=0 begin=$SECONDS
    while IFS= read -r line; do
        [[ $line =~ ^\[\ *([0-9]+)%\]\ (Building|Linking) ]] || continue
        percent=$((BASH_REMATCH[1] / 10 * 10))
        if ((percent > shown && SECONDS - begin > 1)); then
            shown=$percent
            echo "build: $percent% after $SECONDS s" >&2
        fi
    done
}

cached() {
    sed -n "s/^CMAKE_$1:[A-Z]*=//p" "$build/CMakeCache.txt"
}

# Prints the folders of libraries that the linker options on its input name. A conda environment adds its own.
library_folders() {
    grep -o 'rpath,[^ ]*/lib\b' | sort -u
}

# Fails if CMake has not completed, or has cached tools that are gone, or libraries from another conda environment.
is_configured() {
    [[ -e $build/CMakeCache.txt && (-e $build/Makefile || -e $build/build.ninja) ]] &&
        command -v "$(cached MAKE_PROGRAM)" >/dev/null &&
        [ "$(cached EXE_LINKER_FLAGS | library_folders)" = "$(library_folders <<<"${LDFLAGS:-}")" ]
}

preset=release options=() target=programs
while [ $# -gt 0 ]; do
    case $1 in
    release | quick) preset=$1 ;;
    -D?*) options+=("$1") ;;
    --target) target=${2:?--target needs a value} && shift ;;
    -h | --help) exec sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" ;;
    *) echo "build: unknown argument '$1': see --help" >&2 && exit 64 ;;
    esac
    shift
done

cd "$top"
exec </dev/null
build=$builds/$preset
trap return_build_to_user EXIT
require_writable "$build"
leave_other_environments
command -v cmake >/dev/null || { echo "build: CMake is missing: run deploy/install-deps.sh build" >&2 && exit 1; }
rm -f "$build"/install_manifest*.txt # sudo cmake --install leaves them to root
if ! is_configured; then
    rm -f "$build"/{CMakeCache.txt,Makefile,build.ninja}
    options=(-DLOQUET_TESTS=OFF "${options[@]}") # The tests need more packages.
    [ "$preset" = release ] || ! is_present ninja || options+=(-G Ninja)
    [ ${#other_environments[@]} -eq 0 ] ||
        echo "build: not using the conda environment ${other_environments[*]}. To build with one, name it in LQ_DEPS" >&2
fi
log=$(mktemp)
trap 'rm -f "$log"; return_build_to_user' EXIT
if ! cmake --preset "$preset" -B "$build" "${options[@]}" 2>"$log" | sed -un 's/^-- Loquet:/build:/p' >&2; then
    sed '/^Call Stack/,/^$/d; /^$/d' "$log" >&2
    exit 1
fi
if ! NINJA_STATUS='[%p] ' compiling cmake --build "$build" -j "${LQ_JOBS:-$(nproc)}" --target "$target" 2>&1 |
    tee "$log" | show_progress; then
    sed -E '/^(\[ *[0-9]+%|Consolidate compiler)/d' "$log" | tail -30 >&2
    echo "build: the build failed, see above" >&2
    exit 1
fi
sed -n 's/^-- Loquet: the installed/build: the installed/p' "$log" >&2
