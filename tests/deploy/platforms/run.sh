#!/bin/bash
# Builds and tests this working tree in minimal Debian root file systems (roots), stored in build/roots. Run as root.
#
# usage: tests/deploy/platforms/run.sh STEP RELEASE [OPTION]...        (RELEASE: bookworm, trixie or sid)
#   bootstrap   create the bare root
#   readme      run the quickstart, and tests/run.sh with the options, in a fresh copy of the bare root
#   build       install the dependencies and build the programs, with warnings as errors
# After "build":
#   smoke       run the quickstart, and the tests of the admin port and of TLS
#   build_packages, then packages   build the Debian packages, and test them on machines of that release
#   build_arm64, then arm64         cross-compile, and test under qemu-user
set -euo pipefail

[ $# -ge 2 ] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
cd "$(dirname "$0")/../../.."
# shellcheck source=tests/support/reports.sh
. tests/support/reports.sh
release=$2
bare=$(realpath -m "${LQ_BUILD:-build}/roots/$release")
root=$bare-work
settings=(LQ_WERROR=ON)

inside() {
    tests/deploy/platforms/run_in_rootfs.sh "$root" "${settings[@]}" "$@"
}

bootstrap() {
    tests/deploy/platforms/bootstrap.sh "$release" "$bare"
}

# Copies the working tree to /src in the Debian root file system. An existing build directory there is preserved.
copy_source() {
    bootstrap
    [ -e "$root/src" ] || { cp -aT "$bare" "$root" && mkdir "$root/src"; }
    find "$root/src" -mindepth 1 -maxdepth 1 ! -name build -exec rm -rf {} +
    git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$root/src"
}

readme() {
    root=$bare-readme settings=()
    rm -rf --one-file-system "$root"
    copy_source
    test_case quickstart inside ./deploy/quickstart.sh
    test_case tests/run.sh inside ./tests/run.sh "$@"
    rm -rf --one-file-system "$root"
}

build() {
    copy_source
    inside deploy/install-deps.sh build smoke
    inside deploy/build.sh
}

smoke() {
    inside tests/parts.sh quickstart
    inside tests/parts.sh integration release test_see test_resource_failures
    inside tests/parts.sh cli release test_tls
    inside tests/parts.sh security release test_certificates.py test_tls_reconfiguration.py
}

build_packages() {
    inside deploy/install-deps.sh packages
    inside deploy/packages.sh
    LQ_PACKAGES=$root/src/build/packages LQ_DEBIAN=$release tests/parts.sh debian_packages
}

packages() {
    LQ_PACKAGES=$root/src/build/packages LQ_DEBIAN=$release tests/parts.sh suite deploy/packages 0 test_single_machine test_cluster
}

build_arm64() {
    inside tests/deploy/platforms/arm64.sh --build
}

arm64() {
    inside tests/deploy/platforms/arm64.sh
}

case $1 in
bootstrap | readme | build | smoke | build_packages | packages | build_arm64 | arm64) ;;
*) echo "unknown step '$1'" >&2 && exit 2 ;;
esac
unshare --mount true 2>/dev/null || skip_part "needs root and mount namespaces"
"$1" "${@:3}"
