#!/bin/bash
# Boots one test machine. machines.py calls this script in new mount and network namespaces. The machine's file system
# is an overlay of FOLDER/disk on ROOT. All mounts disappear when the machine stops.
#
# usage: boot.sh ROOT FOLDER CGROUP [SYSTEMD-NSPAWN OPTION]...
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
# Hide the host's cgroups and service manager from systemd-nspawn.
mount -t tmpfs tmpfs /sys/fs/cgroup
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs tmpfs /run
# It would otherwise choose by the systemd version in ROOT, whose /usr may be a bind mount.
export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1
systemd-nspawn --quiet --boot --directory=root --register=no --keep-unit --link-journal=no --resolv-conf=off --timezone=off \
    --console=read-only "${@:5}"
