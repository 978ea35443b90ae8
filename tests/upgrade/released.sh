#!/bin/bash
# Builds Loquet as it was released, for the tests that let both versions meet: server, command line and library, and
# lq_users (tests/client), a program that is linked with that library. The source is taken from the history of this
# repository, so nothing is fetched. Builds only when FOLDER does not hold that release yet.
#
# usage: tests/upgrade/released.sh FOLDER         (leaves bin, include and lib in it)
set -euo pipefail

commit=ed3e6715a283d3447eb0d3a2815a5a5249e87a3c # 0.1.0
preset=release # as it ships, so that its speed can be compared, too

give_up() {
    [ ! -s "${log:-}" ] || tail -20 "$log" >&2
    echo "released: $*" >&2
    exit 1
}

[ $# -eq 1 ] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
mkdir -p "$1"
prefix=$(cd "$1" && pwd)
cd "$(dirname "$0")/../.."
[ "$(cat "$prefix/commit" 2>/dev/null)" != "$commit $preset" ] || exit 0

git cat-file -e "$commit^{commit}" 2>/dev/null ||
    give_up "the history here lacks commit $commit, which was released: fetch it (git fetch --unshallow)"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
log=$work/log
mkdir "$work/source"
git archive "$commit" | tar -x -C "$work/source"
{
    cmake -S "$work/source" -B "$work/build" -DLOQUET_TESTS=OFF --preset "$preset" -DLOQUET_WERROR=OFF \
        -DCMAKE_INSTALL_PREFIX="$prefix" -DCMAKE_INSTALL_LIBDIR=lib
    cmake --build "$work/build" -j "${LQ_JOBS:-2}"
    cmake --install "$work/build"
    cc -O2 -D_GNU_SOURCE -I "$prefix/include" "$work"/source/tests/client/users*.c -o "$prefix/bin/lq_users" \
        -L "$prefix/lib" -lloquet -pthread
} >"$log" 2>&1 || give_up "commit $commit does not build"
echo "$commit $preset" >"$prefix/commit"
