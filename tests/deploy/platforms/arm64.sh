#!/bin/bash
# Cross-compiles for arm64 and runs under qemu-user: golden vectors, unit tests, a cluster with x86-64 nodes, the quickstart.
# Runs inside a Debian 13 root (run.sh arm64 trixie), because it installs arm64 libraries. With --build, it only compiles.
set -euo pipefail

# shellcheck source=tests/support/reports.sh
. tests/support/reports.sh
native=$PWD/build/release
export LQ_BUILD=$PWD/build/arm64

if [ "${1:-}" != --emulated ]; then
    [ "$(uname -m)" = x86_64 ] || skip_part "needs an x86-64 host"
    deploy/install-deps.sh arm64
    cmake --preset release -B "$LQ_BUILD/release" --toolchain "$PWD/deploy/arm64.cmake"
    cmake --build "$LQ_BUILD/release" -j "$(nproc)"
    [ "${1:-}" != --build ] || exit 0
    # The tests execute arm64 binaries directly. A private binfmt_misc mount allows that without changing the host's.
    emulate=(unshare --map-users=all --map-groups=all --fork --mount-binfmt=/proc/sys/fs/binfmt_misc
        "--load-interp=$(cat /usr/share/qemu/binfmt.d/qemu-aarch64.conf)")
    "${emulate[@]}" true || skip_part "needs Linux 6.7 or later, for binfmt_misc in a user namespace"
    exec "${emulate[@]}" "$0" --emulated
fi

status=0
tests/parts.sh unit release emulated || status=1
LOQUETD=$native/server/loquetd LOQUETD_ARM64=$LQ_BUILD/release/server/loquetd \
    tests/parts.sh suite deploy/platforms/test_architectures.py 0 || status=1
LQ_PRESET=release tests/parts.sh quickstart || status=1
exit $status
