#!/bin/bash
# Builds loquetd and loquet in build/PRESET, or in $LQ_BUILD/PRESET, and reports its progress on standard error.
#
# usage: deploy/build.sh [PRESET] [-DOPTION=VALUE]... [--target TARGET]
#   release   optimized and hardened, for production (default)
#   quick     compiles in less than half the time, for trying Loquet and for the quick tests
#
# LQ_JOBS limits the parallelism, which defaults to the number of cores.
set -euo pipefail
# shellcheck source=deps/environment.sh
. "$(dirname "$0")/deps/environment.sh"
# shellcheck source=deps/table.sh
. "$top/deploy/deps/table.sh"
# shellcheck source=deps/user-conda.sh
. "$top/deploy/deps/user-conda.sh"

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

# Fails if CMake has not completed, or has cached tools that are gone, or libraries from another conda environment.
is_configured() {
    local environment='rpath,[^ ]*/libs/lib'
    [[ -e $build/CMakeCache.txt && (-e $build/Makefile || -e $build/build.ninja) ]] &&
        command -v "$(cached MAKE_PROGRAM)" >/dev/null &&
        [ "$(cached EXE_LINKER_FLAGS | grep -o "$environment")" = "$(grep -o "$environment" <<<"${LDFLAGS:-}")" ]
}

# Succeeds if the cache has tools or libraries from a conda environment or a deleted directory, and was made in other environments.
has_foreign_cache() {
    local prefix
    [ "$(cat "$build/conda-environments" 2>/dev/null)" != "(${user_environments[*]})" ] || return 1
    while read -r prefix; do
        [[ -e $prefix && ! -e $prefix/conda-meta ]] || return 0
    done < <(grep -sE '^\w' "$build/CMakeCache.txt" | grep -v CMAKE_INSTALL_ |
        grep -oP '([= :;,]|-[IL])\K/[^ :;,=]+?(?=/(bin|lib|include)\b)')
    return 1
}

# start_anew OPTION...: discards the cache. The options on the command line override the given ones.
start_anew() {
    rm -f "$build"/{CMakeCache.txt,Makefile,build.ninja}
    echo "(${user_environments[*]})" >"$build/conda-environments"
    options=("$@" "${options[@]}")
    [ "$preset" = release ] || ! is_present ninja || options+=(-G Ninja)
    [ ${#unused_environments[@]} -eq 0 ] ||
        echo "build: not using the conda environment ${unused_environments[*]}, which lacks some of Loquet's libraries" >&2
}

# Leaves the reason for a failure in $errors.
configure_and_build() {
    if ! cmake --preset "$preset" -B "$build" "${options[@]}" 2>"$log" | sed -un 's/^-- Loquet:/build:/p' >&2; then
        errors=$(sed '/^Call Stack/,/^$/d; /^$/d' "$log")
        return 1
    fi
    if ! NINJA_STATUS='[%p] ' compiling cmake --build "$build" -j "${LQ_JOBS:-$(nproc)}" --target "$target" 2>&1 |
        tee "$log" | show_progress; then
        errors=$(grep -vE '^(\[ *[0-9]+%|Consolidate compiler)' "$log" | tail -30)$'\n'"build: the build failed, see above"
        return 1
    fi
    sed -n 's/^-- Loquet: the installed/build: the installed/p' "$log" >&2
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
choose_user_environments
command -v cmake >/dev/null || { echo "build: CMake is missing: run deploy/install-deps.sh build" >&2 && exit 1; }
rm -f "$build"/install_manifest*.txt # sudo cmake --install leaves them to root
is_configured || start_anew -DLOQUET_TESTS=OFF # The tests need more packages.
log=$(mktemp)
trap 'rm -f "$log"; return_build_to_user' EXIT
! configure_and_build || exit 0
# Such a cache is kept while it works, because the user may have chosen that environment.
if has_foreign_cache; then
    echo "build: $build was configured with a conda environment or other tools that no longer work, so configuring it again" >&2
    mapfile -t choices < <(sed -nE '/^[^=]*:INTERNAL=/d; s/^(LOQUET_|CMAKE_INSTALL_)/-D&/p' "$build/CMakeCache.txt")
    start_anew "${choices[@]}"
    ! configure_and_build || exit 0
fi
echo "$errors" >&2
exit 1
