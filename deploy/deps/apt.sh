# shellcheck shell=bash disable=SC2154 # install-deps.sh sets the variables
# Installs dependencies with apt, from the system's own sources. Part of install-deps.sh.

# Debian 12 and Ubuntu 24.04 have no llhttp library; see unpack_llhttp.
has_llhttp_package=yes
! grep -qsxE 'VERSION_CODENAME=(bookworm|noble)' /etc/os-release || has_llhttp_package=no

# Prints the packages for the given dependencies of the table.
apt_packages() {
    local package
    for package in $(packages_for apt "$@"); do
        case $package in
        libraft-dev) echo "$package>=${minimum[raft]}" ;;
        libllhttp-dev) [ "$has_llhttp_package" = no ] || echo "$package" ;;
        *) echo "$package" ;;
        esac
    done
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
    [ $# -gt 0 ] || return 0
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
    if ! with_progress "${root[@]}" apt-get update -o APT::Update::Error-Mode=any; then
        grep -E '^(E|Err|W):' "$scratch/log" | head -5 >&2 || true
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

# Replaces each package>=version in $missing with the argument to pass to apt-get, and drops those that no source has.
choose_versions() {
    local added i package
    for i in "${!missing[@]}"; do
        package=${missing[i]}
        [[ $package == *'>='* || $package == libllhttp-dev ]] || continue
        added=''
        choice_of "$package" >/dev/null || add_backports
        if ! missing[i]=$(choice_of "$package"); then
            [ -z "$added" ] || "${root[@]}" rm -f "$added"
            log "no package source has $package"
            unset 'missing[i]'
        fi
    done
}

# Installs packages without starting their services, because only the binaries are needed. Services that were already
# installed are not affected.
install_without_services() (
    policy=/usr/sbin/policy-rc.d
    if [ ! -e "$policy" ]; then
        trap '"${root[@]}" rm -f "$policy"' EXIT
        printf '#!/bin/sh\nexit 101\n' | "${root[@]}" tee "$policy" >/dev/null
        "${root[@]}" chmod 755 "$policy"
    fi
    logged "${root[@]}" env DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends -o DPkg::Lock::Timeout=600 "$@"
)

# Succeeds if a requested group needs files from unpack_llhttp, and they are not there.
lacks_llhttp() {
    if [ "$has_llhttp_package" = yes ]; then
        [[ " ${groups[*]} " == *" arm64 "* ]] && [ ! -e /usr/local/lib/aarch64-linux-gnu/libllhttp.a ]
    else
        [[ "$dependencies ${groups[*]} " =~ \ (llhttp|arm64)\  ]] &&
            [ ! -e /usr/share/llhttp/llhttp.c ] && [ ! -e /usr/local/share/llhttp/llhttp.c ]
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

# apt_install NAME...: installs the packages of these dependencies, and those in $debian_packages, as far as it can.
apt_install() {
    local dependencies=" $* " missing options=() package
    # shellcheck disable=SC2046 # a list of packages
    mapfile -t missing < <(missing_of $(apt_packages "$@") "${debian_packages[@]}")
    [ ${#missing[@]} -gt 0 ] || lacks_llhttp || return 0
    become_root "${missing[@]:-llhttp}" || return 0
    log "installing ${missing[*]:-llhttp}"
    if [[ ${missing[*]} == *:arm64* ]]; then
        "${root[@]}" dpkg --add-architecture arm64
        # In Debian 13 this man page differs between architectures. Exclude it, or dpkg refuses to install its package for
        # both architectures.
        options=(-o DPkg::Options::=--path-exclude=/usr/share/man/man3/libpsl.3.gz)
    fi
    update_lists
    choose_versions
    if ! install_without_services "${options[@]}" "${missing[@]}"; then
        log "apt-get could not install ${missing[*]}: see above"
        return 0
    fi
    if lacks_llhttp; then
        (cd "$scratch" && logged unpack_llhttp) || log "could not unpack llhttp: see above"
    fi
    for package in "${missing[@]}"; do
        case $package in
        redis-server) disable_service redis-server redis ;;
        etcd-server) disable_service etcd etcd2 ;;
        prometheus | prometheus-alertmanager | nginx | haproxy | postgresql) disable_service "$package" ;;
        esac
    done
}
