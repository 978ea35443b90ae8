#!/bin/bash
# Builds and tests this working tree in minimal Debian root file systems (roots), stored in build/roots. Run as root.
#
# usage: tests/deploy/platforms/run.sh STEP RELEASE [OPTION]...        (RELEASE: bullseye, bookworm, trixie or sid)
#   bootstrap   create the bare root
#   readme      run the quickstart, and tests/run.sh with the options, in a fresh copy of the bare root
#   rootless    the same as a user without sudo, with micromamba but no compiler; the tests get one core
#   mixed       run the quickstart as that user, with the system's compiler and conda-forge's libraries
#   floors      build and run the quick tests with the oldest supported versions; RELEASE must be bullseye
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
    tests/deploy/platforms/run_in_rootfs.sh "$root" "LQ_SEED=$(tests/support/seed.sh)" "${settings[@]}" "$@"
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

fresh_root() {
    root=$bare-$1
    rm -rf --one-file-system "$root"
    copy_source
}

readme() {
    settings=()
    fresh_root readme
    test_case quickstart inside ./deploy/quickstart.sh
    test_case tests/run.sh inside ./tests/run.sh "$@"
    rm -rf --one-file-system "$root"
}

# Serves archives of libraft and llhttp on loopback, made from Debian's sources, and points the build at them.
serve_archives() {
    local folder=$root/srv share=/usr/share name port
    [ -e $share/llhttp ] || share=/usr/local/share
    cp "$(dirname "$(tests/sim/build_raft_with_assertions.sh "${LQ_BUILD:-build}/raft")")/source.tar.gz" "$folder/raft.tar.gz"
    tar -C $share -czf "$folder/llhttp.tar.gz" --transform 's|^llhttp|llhttp/src|;s|^include/llhttp|llhttp/include|' llhttp include/llhttp
    coproc server { exec /usr/bin/python3 -u -m http.server --bind 127.0.0.1 --directory "$folder" 0; }
    # shellcheck disable=SC2064 # expand it now
    trap "kill $!" EXIT
    read -r _ _ _ _ _ port _ <&"${server[0]}"
    for name in raft llhttp; do
        settings+=("LOQUET_${name^^}_ARCHIVE=http://127.0.0.1:$port/$name.tar.gz"
            "LOQUET_${name^^}_SHA256=$(sha256sum <"$folder/$name.tar.gz" | cut -c -64)")
    done
}

# fresh_root_with_micromamba NAME
fresh_root_with_micromamba() {
    command -v micromamba >/dev/null || skip_part "needs micromamba in PATH"
    fresh_root "$1"
    install "$(command -v micromamba)" "$root/usr/local/bin"
    install -m 644 /etc/ssl/certs/ca-certificates.crt "$root/etc/host-ca.pem"
    settings+=(MAMBA_SSL_VERIFY=/etc/host-ca.pem)
    serve_archives
}

fresh_root_with_user() {
    settings=() as_user=(HOME=/home/user setpriv --reuid=user --regid=user --clear-groups)
    fresh_root_with_micromamba "$1"
    inside sh -c 'useradd --create-home user && chown -R user: /src'
}

# Unlike conda-forge's compiler, the system's sees only the headers of the libraries that a target links.
mixed() {
    fresh_root_with_user mixed
    inside sh -c 'apt-get update && apt-get install -y --no-install-recommends gcc libc6-dev make cmake pkg-config python3' >/dev/null
    test_case quickstart inside "${as_user[@]}" ./deploy/quickstart.sh
    rm -rf --one-file-system "$root"
}

rootless() {
    fresh_root_with_user rootless
    test_case quickstart inside "${as_user[@]}" ./deploy/quickstart.sh
    test_case tests/run.sh inside "${as_user[@]}" taskset --cpu-list 0 ./tests/run.sh "$@"
    test_case install inside "${as_user[@]}" sh -ec '(. build/deps/env && cmake --build build/quick --target client/all &&
        cmake --install build/quick --prefix ~/.local >/dev/null) && rm -r build &&
        ~/.local/bin/loquetd --version && ~/.local/bin/loquet --version'
    rm -rf --one-file-system "$root"
}

floors() {
    fresh_root_with_micromamba floors
    test_case floors inside tests/deploy/platforms/floors.sh
    rm -rf --one-file-system "$root"
}

build() {
    copy_source
    inside deploy/install-deps.sh build smoke
    inside deploy/build.sh
}

smoke() {
    inside LQ_PRESET=release tests/parts.sh quickstart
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
bootstrap | readme | rootless | mixed | floors | build | smoke | build_packages | packages | build_arm64 | arm64) ;;
*) echo "unknown step '$1'" >&2 && exit 2 ;;
esac
unshare --mount true 2>/dev/null || skip_part "needs root and mount namespaces"
"$1" "${@:3}"
