#!/bin/bash
# Creates a bare Debian root (debootstrap's minbase) from the mirror that this system's apt uses. Does nothing if FOLDER
# exists. Needs root.
#
# usage: tests/deploy/platforms/bootstrap.sh RELEASE FOLDER [DEBOOTSTRAP OPTION]...
#
# Later runs reuse FOLDER, so callers must not modify it. Use a copy or an overlay instead.
set -euo pipefail

die() {
    [ ! -s "${log:-}" ] || tail -20 "$log" >&2
    echo "bootstrap: $*" >&2
    exit 1
}

[ $# -ge 2 ] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
root=$(realpath -m "$2")
mkdir -p "${root%/*}"
exec 9>"$root.lock"
flock 9
[ ! -e "$root" ] || exit 0
[ "$(id -u)" -eq 0 ] || die "debootstrap needs root"

# shellcheck disable=SC2016 # apt expands this field name
mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' 'Origin: Debian' 'Label: Debian' | sed -n 1p)
[ -n "$mirror" ] || die "apt has no Debian package source: run apt-get update"

work=$(mktemp -d "$root.XXXXXX")
trap 'rm -rf --one-file-system "$work"' EXIT
log=$work/log
# Make dpkg skip fsync, because the new root file system need not survive a power failure. debootstrap runs in its own
# mount namespace, so that it leaves no mounts behind.
export DPKG_FORCE=security-mac,downgrade,unsafe-io
unshare --mount debootstrap --variant=minbase "${@:3}" "$1" "$work/root" "$mirror" >"$log" 2>&1 || die "debootstrap failed"
rm -f "$work"/root/var/cache/apt/archives/*.deb "$work/root/etc/hostname" "$work/root/var/lib/dbus/machine-id"
: >"$work/root/etc/machine-id"
echo "127.0.0.1 localhost" >"$work/root/etc/hosts"
mv "$work/root" "$root"
