#!/bin/bash
# Builds unoptimized Debian packages of the first release in FOLDER, and those of the last in FOLDER/last. Release 0.1.0
# shipped without packages, so its code and systemd unit get the packaging of 0.2.0. Does not rebuild existing packages.
#
# usage: tests/deploy/packages/build_released_packages.sh FOLDER
set -euo pipefail

commit_of() {
    sed -n "s/^ *$1=\([0-9a-f]\{40\}\)$/\1/p" tests/cluster/upgrade/build_past_releases.sh | tail -n 1
}

# build FOLDER COMMIT PACKAGING_COMMIT
build() (
    [ "$(cat "$1/made-of" 2>/dev/null)" != "$2 $3" ] || exit 0
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    git archive "$2" | tar -x -C "$work"
    git archive "$3" deploy/{debian,prometheus,packages.sh,restart.sh,certificates.sh,loquet-backup.{service,timer}} | tar -x -C "$work"
    DEB_BUILD_PROFILES=nopython DEB_CFLAGS_APPEND=-g0 DEB_BUILD_OPTIONS="noopt nostrip parallel=${LQ_JOBS:-2}" "$work/deploy/packages.sh" "$1"
    echo "$2 $3" >"$1/made-of"
)

[ $# -eq 1 ] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
out=$(realpath -m "$1")
cd "$(dirname "$0")/../../.."
build "$out" "$(commit_of 0.1.0)" "$(commit_of 0.2.0)"
build "$out/last" "$(commit_of '[0-9.]*')" "$(commit_of '[0-9.]*')"
