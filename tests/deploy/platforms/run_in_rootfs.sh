#!/bin/bash
# Runs a command as root inside another root file system, in /src, with a clean environment and the host's network. All
# mounts and processes are cleaned up when the command exits.
#
# usage: tests/deploy/platforms/run_in_rootfs.sh ROOT [NAME=VALUE]... COMMAND [ARGUMENT]...
set -euo pipefail

[ $# -ge 2 ] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
[ $$ -eq 1 ] || exec unshare --mount --pid --kill-child "$0" "$@"

root=$(realpath "$1")
mount --bind "$root" "$root"
cd "$root"
mkdir -p src
mount --bind -o ro /etc/hosts etc/hosts
mount --bind -o ro /etc/resolv.conf etc/resolv.conf
mount -t proc proc proc
mount --rbind /dev dev
mount --rbind /sys sys
if [ -n "${LQ_REPORTS:-}" ]; then
    mount --mkdir --bind "$LQ_REPORTS" reports
fi
# Use pivot_root, because the kernel refuses to create user namespaces inside a chroot.
pivot_root . mnt
hash -r
umount --lazy /mnt
cd /src
# Do not exec: this shell remains PID 1 and reaps orphans.
env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root DPKG_FORCE=security-mac,downgrade,unsafe-io \
    ${http_proxy:+"http_proxy=$http_proxy"} ${LQ_REPORTS:+LQ_REPORTS=/reports} "${@:2}"
