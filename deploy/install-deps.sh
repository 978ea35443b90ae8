#!/bin/bash
# Installs the packages needed to build, test and benchmark Loquet on Debian 12 or 13. Safe to run again: if everything
# is already installed, it changes nothing and does not use the network.
#
# usage: deploy/install-deps.sh [GROUP]...
#   build test bench admin clients apps packages site roots tarball smoke past   default: all of these
#   arm64                                                                        for cross-compiling; adds the architecture to dpkg
#   api                                                                          for tests/cluster/upgrade/api/check.sh
#   zookeeper                                                                    for tests/bench/measure.sh, which compares with it
#
# Packages come from the system's configured apt sources. Debian 12 needs backports for libraft and Go; if backports are
# not configured, the script adds them using the system's Debian mirror. Requires root or sudo. On a system without apt,
# it only lists what is missing.
set -euo pipefail

build=(gcc libc6-dev make cmake pkg-config libuv1-dev libsodium-dev libxxhash-dev libconfig-dev libjansson-dev
    libunistring-dev liblz4-dev libcurl4-openssl-dev libssl-dev libgnutls28-dev openssl python3
    libsystemd-dev liburing-dev 'libraft-dev>=0.22.1')
# Debian 12 and Ubuntu 24.04 have no llhttp library; see unpack_llhttp.
has_llhttp_package=yes
! grep -qsxE 'VERSION_CODENAME=(bookworm|noble)' /etc/os-release || has_llhttp_package=no
[ "$has_llhttp_package" = no ] || build+=(libllhttp-dev)
pytest=(python3-pytest python3-pytest-timeout python3-pytest-xdist)
test=(check libsubunit-dev libsqlite3-dev g++ valgrind libc6-dbg clang clang-tidy clang-format libclang-rt-dev python3
    netcat-openbsd shellcheck git procps iproute2 nftables ethtool libfaketime zsh mandoc python3-cryptography
    strace socat curl xxd spin python3-yaml python3-jsonschema "${pytest[@]}")
bench=(libhiredis-dev redis-server libnghttp2-dev etcd-server python3)
# The library package contains the server too, and installs no service.
zookeeper=(libzookeeper-java)
command -v java >/dev/null || zookeeper+=(default-jre-headless)
# For testing the web UI, the metrics and TLS, and for linting JavaScript and Python.
admin=(chromium chromium-driver python3-selenium fonts-dejavu-core prometheus prometheus-alertmanager python3-yaml eslint
    node-typescript flake8 mypy nginx haproxy libnss3-tools golang-cfssl jq)
# For testing the Python, Node.js, Go and Java clients. Go's race detector needs gcc. golang-src is listed explicitly
# because apt does not take dependencies from backports by itself.
clients=(gcc libc6-dev python3 'golang-go>=2:1.21~' 'golang-src>=2:1.21~' flake8 mypy python3-build
    python3-setuptools python3-wheel python3-venv python3-pip postgresql sqlite3 default-jdk-headless maven gotestsum)
# A Node.js installed from another source includes npm and conflicts with Debian's packages.
command -v node >/dev/null || clients+=(nodejs)
command -v npm >/dev/null || clients+=(npm)
# For tests/clients/apps: uWSGI is compiled from PyPI, Redis is Celery's broker, and pip and npm verify their registries.
apps=("${clients[@]}" python3-dev redis-server ca-certificates git)
packages=(build-essential debhelper dh-python pybuild-plugin-pyproject python3-setuptools python3-wheel)
[ "$has_llhttp_package" = yes ] || packages+=(node-llhttp) # a build dependency of the Debian package
site=(mkdocs mkdocs-material python3-markdown-it python3-pygments python3-yaml python3-cryptography)
# For testing packages and container images in clean root file systems.
roots=(debootstrap systemd-container lintian e2fsprogs busybox bubblewrap btrfs-progs xfsprogs)
tarball=(patchelf)
# The subset of "test" that the black-box tests of the admin port and TLS need.
smoke=(python3-cryptography python3-jsonschema python3-yaml strace "${pytest[@]}")
# For building releases 0.1.0 to 0.3.0, which the upgrade tests, package tests and benchmarks run.
past=(libmicrohttpd-dev)
api=(abigail-tools)
arm64=(gcc-aarch64-linux-gnu qemu-user {pkgconf,check,libsubunit-dev,libsqlite3-dev}:arm64)
for package in "${build[@]}"; do
    [[ $package != lib* || $package == libllhttp-dev ]] || arm64+=("${package/-dev/-dev:arm64}")
done

log() {
    echo "install-deps: $*" >&2
}

die() {
    log "$*"
    exit 1
}

usage() {
    sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0"
}

# Succeeds if the dependencies of the requested groups are present, even if they were not installed with apt. Only
# "build" and "test" can be checked. Stores the dependency report in $needs.
is_satisfied() {
    local checked=(build)
    [[ " ${groups[*]} " != *" test "* ]] || checked+=(test)
    needs=$("$(dirname "$0")/check-deps.sh" "${checked[@]}" 2>&1) || return 1
    if printf '%s\n' "${groups[@]}" | grep -qvxE 'build|test'; then
        needs+=$'\n'"These groups are satisfied: ${checked[*]}. The other groups work only on Debian 12 and 13."
        return 1
    fi
}

# check_only REASON: exits without installing anything. Fails with REASON if dependencies are missing.
check_only() {
    is_satisfied || die "$*. Loquet needs:"$'\n'"$needs"
    exit 0
}

# new_enough VERSION WANTED: succeeds if VERSION satisfies WANTED, which is "package" or "package>=version".
new_enough() {
    case $2 in
    *'>='*) dpkg --compare-versions "$1" ge "${2#*>=}" ;;
    esac
}

# Prints the given packages that are not installed or are too old.
missing_of() {
    local there wanted version
    # Each package is listed as NAME:ARCHITECTURE, and a native one also as NAME.
    there=$(dpkg-query -W -f '${db:Status-Status} ${Package}:${Architecture} ${Version}\n' "${@%%>=*}" 2>/dev/null |
        sed -E "p; s/:(all|$(dpkg --print-architecture)) / /" || true)
    printf '%s\n' "$@" | sort -u | while read -r wanted; do
        version=$(sed -n "s/^installed ${wanted%%>=*} //p" <<<"$there" | head -1)
        if [ -z "$version" ] || ! new_enough "$version" "$wanted"; then
            echo "$wanted"
        fi
    done
}

update_lists() {
    if ! "${root[@]}" apt-get update -o APT::Update::Error-Mode=any >"$log" 2>&1; then
        grep -E '^(E|Err|W):' "$log" | head -5 >&2
        log "apt-get update failed (no network, or a broken package source); continuing with the existing package lists"
    fi
}

# Prints the apt-get argument for package>=version: the bare name if apt's candidate is new enough, otherwise
# name=version of the newest available version. Fails if no version is new enough.
choice_of() {
    local name=${1%%>=*} candidate version
    candidate=$(LC_ALL=C apt-cache policy "$name" | sed -n 's/^ *Candidate: //p')
    if [ -n "$candidate" ] && [ "$candidate" != '(none)' ] && new_enough "$candidate" "$1"; then
        echo "$name"
        return
    fi
    version=$(apt-cache madison "$name" | awk '$NF == "Packages" { print $3; exit }')
    [ -n "$version" ] && new_enough "$version" "$1" && echo "$name=$version"
}

# sources_of FILTER...: prints the location (file:number) of each matching apt source entry.
sources_of() {
    # shellcheck disable=SC2016 # apt expands this field name
    apt-get indextargets --format '$(SOURCESENTRY)' 'Created-By: Packages' "$@" | sort -u
}

# entry_for RELEASE FILE:NUMBER: prints that apt source entry without comments, rewritten for RELEASE. NUMBER is a line
# number, or a paragraph number in a .sources file.
entry_for() {
    case $2 in
    *.sources:*)
        grep -v '^#' "${2%:*}" | awk -v RS= -v number="${2##*:}" 'NR == number' | awk -v release="$1" '
            tolower($1) == "suites:" { print "Suites: " release; in_suites = 1; next }
            in_suites && /^[ \t]/ { next }
            { in_suites = 0; print }'
        ;;
    *) sed -n -E "${2##*:}{s/ *#.*//; s/^(deb\s+(\[[^]]*\]\s+)?\S+\s+)\S+/\1$1/p}" "${2%:*}" ;;
    esac
}

# Adds this Debian release's backports to apt, using the same mirror, unless they are already configured. Stores the
# path of the new file in $added.
add_backports() {
    local release backports at base=/etc/apt/sources.list.d/loquet-backports
    # shellcheck disable=SC1091
    release=$(. /etc/os-release && [ "$ID" = debian ] && echo "${VERSION_CODENAME:-}") || return 0
    backports=$release-backports
    if [ -z "$release" ] || [ -n "$(sources_of "Release: $backports")$(sources_of "Codename: $backports")" ]; then
        return
    fi
    at=$(sources_of "Codename: $release" 'Origin: Debian' 'Component: main' | head -1)
    case $at in
    '') return ;;
    *.sources:*) added=$base.sources ;;
    *) added=$base.list ;;
    esac
    log "adding $backports to the package sources, in $added"
    entry_for "$backports" "$at" | "${root[@]}" tee "$added" >/dev/null
    update_lists
}

# Replaces each package>=version in $missing with the argument to pass to apt-get.
choose_versions() {
    local added='' i package choice
    for i in "${!missing[@]}"; do
        package=${missing[i]}
        [[ $package == *'>='* ]] || continue
        choice_of "$package" >/dev/null || add_backports
        if ! choice=$(choice_of "$package"); then
            [ -z "$added" ] || "${root[@]}" rm -f "$added"
            check_only "no package source has ${package%%>=*} ${package#*>=} or later. Debian 12 has it in bookworm-backports," \
                "Debian 13 and Ubuntu 24.04 include it"
        fi
        missing[i]=$choice
    done
}

# Installs packages without starting their services, because only the binaries are needed. Services that were already
# installed are not affected.
install_without_services() {
    local policy=/usr/sbin/policy-rc.d ours=no status=0
    if [ ! -e "$policy" ]; then
        printf '#!/bin/sh\nexit 101\n' | "${root[@]}" tee "$policy" >/dev/null
        "${root[@]}" chmod 755 "$policy"
        ours=yes
    fi
    "${root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
        -o DPkg::Lock::Timeout=600 "$@" >"$log" 2>&1 || status=$?
    if [ "$ours" = yes ]; then
        "${root[@]}" rm -f "$policy"
    fi
    return "$status"
}

# Succeeds if a requested group needs files from unpack_llhttp, and they are not there.
lacks_llhttp() {
    if [ "$has_llhttp_package" = yes ]; then
        [[ " ${groups[*]} " == *" arm64 "* ]] && [ ! -e /usr/local/lib/aarch64-linux-gnu/libllhttp.a ]
    else
        [[ " ${groups[*]} " =~ \ (build|arm64)\  ]] && [ ! -e /usr/share/llhttp/llhttp.c ] && [ ! -e /usr/local/share/llhttp/llhttp.c ]
    fi
}

# Copies llhttp to /usr/local from a package that cannot be installed, using the current directory for the download.
# node-llhttp has the C sources but depends on Node.js, and libllhttp-dev:arm64 conflicts with the native package.
unpack_llhttp() {
    local copy=("${root[@]}" install -D -m 644 -t)
    if [ "$has_llhttp_package" = yes ]; then
        apt-get download libllhttp-dev:arm64 && dpkg-deb -x ./*.deb . &&
            "${copy[@]}" /usr/local/include/aarch64-linux-gnu usr/include/llhttp.h &&
            "${copy[@]}" /usr/local/lib/aarch64-linux-gnu usr/lib/aarch64-linux-gnu/libllhttp.a
    else
        apt-get download node-llhttp && dpkg-deb -x ./*.deb . &&
            "${copy[@]}" /usr/local/share/include/llhttp usr/share/include/llhttp/llhttp.h &&
            "${copy[@]}" /usr/local/share/doc/node-llhttp usr/share/doc/node-llhttp/copyright &&
            "${copy[@]}" /usr/local/share/llhttp usr/share/llhttp/{api,http,llhttp}.c
    fi
}

# disable_service NAME ALIAS...: disables a service and removes its aliases.
disable_service() {
    local name=$1.service alias
    "${root[@]}" deb-systemd-helper disable "$name" >/dev/null 2>&1 || true
    "${root[@]}" update-rc.d "$1" disable >/dev/null 2>&1 || true
    shift
    # deb-systemd-helper does not remove the service's aliases.
    for alias; do
        if [[ $(readlink "/etc/systemd/system/$alias.service") == */lib/systemd/system/"$name" ]]; then
            "${root[@]}" rm -f "/etc/systemd/system/$alias.service"
        fi
    done
}

groups=("$@")
[ ${#groups[@]} -gt 0 ] || groups=(build test bench admin clients apps packages site roots tarball smoke past)
wanted=()
for group in "${groups[@]}"; do
    case $group in
    build) wanted+=("${build[@]}") ;;
    test) wanted+=("${test[@]}") ;;
    bench) wanted+=("${bench[@]}") ;;
    zookeeper) wanted+=("${zookeeper[@]}") ;;
    admin) wanted+=("${admin[@]}") ;;
    clients) wanted+=("${clients[@]}") ;;
    apps) wanted+=("${apps[@]}") ;;
    packages) wanted+=("${packages[@]}") ;;
    past) wanted+=("${past[@]}") ;;
    api) wanted+=("${api[@]}") ;;
    site) wanted+=("${site[@]}") ;;
    roots) wanted+=("${roots[@]}") ;;
    tarball) wanted+=("${tarball[@]}") ;;
    smoke) wanted+=("${smoke[@]}") ;;
    arm64) wanted+=("${arm64[@]}") ;;
    -h | --help) usage && exit 0 ;;
    *) die "unknown group '$group': see --help" ;;
    esac
done

if ! command -v dpkg-query >/dev/null || ! command -v apt-get >/dev/null; then
    check_only "this system has no apt, so nothing can be installed automatically"
fi

mapfile -t missing < <(missing_of "${wanted[@]}")
[ ${#missing[@]} -gt 0 ] || lacks_llhttp || exit 0

root=()
if [ "$(id -u)" -ne 0 ]; then
    command -v sudo >/dev/null ||
        die "needs root or sudo to install ${missing[*]:-llhttp}"
    root=(sudo)
    [ -t 0 ] || root=(sudo -n) # no terminal for a password prompt
    "${root[@]}" true ||
        die "sudo failed. Run deploy/install-deps.sh by hand, or as root, to install ${missing[*]:-llhttp}"
fi

log=$(mktemp)
trap 'rm -f "$log"' EXIT
log "installing ${missing[*]:-llhttp}"
options=()
if [[ ${missing[*]} == *:arm64* ]]; then
    "${root[@]}" dpkg --add-architecture arm64
    # In Debian 13 this man page differs between architectures. Exclude it, or dpkg refuses to install its package for
    # both architectures.
    options=(-o DPkg::Options::=--path-exclude=/usr/share/man/man3/libpsl.3.gz)
fi
update_lists
choose_versions
if ! install_without_services "${options[@]}" "${missing[@]}"; then
    tail -20 "$log" >&2
    die "apt-get could not install ${missing[*]}: see above. To install them by other means, see deploy/check-deps.sh"
fi
if lacks_llhttp; then
    work=$(mktemp -d)
    trap 'rm -rf "$log" "$work"' EXIT
    if ! (cd "$work" && unpack_llhttp) >"$log" 2>&1; then
        tail -20 "$log" >&2
        die "could not unpack llhttp: see above"
    fi
fi
for package in "${missing[@]}"; do
    case $package in
    redis-server) disable_service redis-server redis ;;
    etcd-server) disable_service etcd etcd2 ;;
    prometheus | prometheus-alertmanager | nginx | haproxy | postgresql) disable_service "$package" ;;
    esac
done
mapfile -t missing < <(missing_of "${wanted[@]}")
[ ${#missing[@]} -eq 0 ] || die "apt-get succeeded, but these packages are still missing: ${missing[*]}"
