#!/bin/bash
# Builds unoptimized Debian packages of release 0.1.0, which shipped without packages, by combining its code and systemd
# unit with the packaging of 0.2.0. Does nothing if FOLDER already contains them.
#
# usage: tests/deploy/packages/build_0_1_0_packages.sh FOLDER
set -euo pipefail

[ $# -eq 1 ] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
out=$(realpath -m "$1")
cd "$(dirname "$0")/../../.."
commit=$(sed -n 's/^ *0\.1\.0=//p' tests/cluster/upgrade/build_past_releases.sh)
packaged=$(sed -n 's/^ *0\.2\.0=//p' tests/cluster/upgrade/build_past_releases.sh)
packaging=(deploy/{debian,prometheus,packages.sh,restart.sh,certificates.sh,loquet-backup.{service,timer}})
made_of="$commit $packaged"
[ "$(cat "$out/made-of" 2>/dev/null)" != "$made_of" ] || exit 0

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
git archive "$commit" | tar -x -C "$work"
git archive "$packaged" "${packaging[@]}" | tar -x -C "$work"
DEB_BUILD_PROFILES=nopython DEB_CFLAGS_APPEND=-g0 DEB_BUILD_OPTIONS="noopt nostrip parallel=${LQ_JOBS:-2}" \
    "$work/deploy/packages.sh" "$out"
echo "$made_of" >"$out/made-of"
