#!/bin/bash
# Builds unoptimized Debian packages of the last release in FOLDER, unless they are already there.
#
# usage: tests/deploy/packages/build_released_packages.sh FOLDER
set -euo pipefail

[ $# -eq 1 ] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
out=$(realpath -m "$1")
cd "$(dirname "$0")/../../.."
commit=$(sed -n 's/^commit=//p' tests/cluster/upgrade/build_last_release.sh)
[ "$(cat "$out/made-of" 2>/dev/null)" != "$commit" ] || exit 0
rm -f "$out"/*.deb
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git archive "$commit" | tar -x -C "$work"
DEB_BUILD_PROFILES=nopython DEB_CFLAGS_APPEND=-g0 DEB_BUILD_OPTIONS="noopt nostrip parallel=${LQ_JOBS:-2}" "$work/deploy/packages.sh" "$out"
echo "$commit" >"$out/made-of"
