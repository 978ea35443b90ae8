#!/bin/bash
# Boots one machine of machines.py, which calls this in a mount namespace and a network namespace of their own. The machine's
# file system is ROOT with the changes that FOLDER/disk holds. All mounts end with the machine.
#
# usage: boot.sh ROOT FOLDER CGROUP [OPTION OF SYSTEMD-NSPAWN]...
set -euo pipefail

if [ "$1" != --in-cgroup ]; then
    echo $$ >"$3/cgroup.procs"
    exec unshare --cgroup --pid --kill-child --mount-proc "$0" --in-cgroup "$@"
fi
root=$2
cd "$3"
mkdir -p changes root
mount -o loop,noinit_itable disk changes
mkdir -p changes/upper changes/work
mount -t overlay -o "lowerdir=$root,upperdir=changes/upper,workdir=changes/work" overlay root
# systemd-nspawn is to see its own cgroup alone, and no service manager of this host.
mount -t tmpfs tmpfs /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs tmpfs /run
systemd-nspawn --quiet --boot --directory=root --register=no --keep-unit --link-journal=no --resolv-conf=off --timezone=off \
    --console=read-only "${@:5}"
