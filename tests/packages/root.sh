#!/bin/bash
# Makes a clean Debian 12 without backports: debootstrap's smallest, and what it takes to boot it and to look into it.
# It comes from where this system's apt has Debian. Does nothing when FOLDER holds it already. Needs root.
#
# usage: tests/packages/root.sh FOLDER         (change nothing in it: lay an overlay on it, or copy it)
set -euo pipefail

release=bookworm
more=(systemd systemd-sysv dbus strace)

give_up() {
    [ ! -s "${log:-}" ] || tail -20 "$log" >&2
    echo "root: $*" >&2
    exit 1
}

[ $# -eq 1 ] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
root=$(realpath -m "$1")
mkdir -p "${root%/*}"
exec 9>"$root.lock"
flock 9
[ ! -e "$root" ] || exit 0
[ "$(id -u)" -eq 0 ] || give_up "debootstrap needs root"

# shellcheck disable=SC2016 # the field's name is for apt
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
[ -n "$mirror" ] || give_up "apt knows no source of Debian: run apt-get update"

work=$(mktemp -d "$root.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
log=$work/log
# What debootstrap mounts ends with its namespace. Nothing here has to survive a power failure.
export DPKG_FORCE=security-mac,downgrade,unsafe-io
unshare --mount debootstrap --variant=minbase --include="$(IFS=, && echo "${more[*]}")" "$release" "$work/root" "$mirror" \
    >"$log" 2>&1 || give_up "debootstrap failed"
rm -f "$work"/root/var/cache/apt/archives/*.deb "$work/root/etc/hostname" "$work/root/var/lib/dbus/machine-id"
: >"$work/root/etc/machine-id"
mv "$work/root" "$root"
