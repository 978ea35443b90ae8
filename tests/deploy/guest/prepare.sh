#!/bin/bash
# Builds the guest's kernel, initrd and root disk in LQ_BUILD/guest, unless they are up to date. They contain nothing of
# Loquet, so they serve every commit. Needs root. See README.md.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
out=$(realpath -m "${LQ_BUILD:-$here/../../../build}")/guest
root=$out/root
# The guest runs the programs that this system builds, so it needs the same release.
release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
stamp="$release $(cat "$here"/{prepare,agent}.sh | sha256sum)"
! grep -qsxF "$stamp" "$out/stamp" || exit 0
[ "$(uname -m)" = x86_64 ] || { echo "the guest is an x86-64 machine, and cannot run programs for $(uname -m)" >&2 && exit 1; }

rm -rf --one-file-system "$out"
"$here/../platforms/bootstrap.sh" "$release" "$root" \
    --include=linux-image-cloud-amd64,systemd-sysv,udev,dbus,docker.io,apparmor,python3,openssl,curl

install "$here/agent.sh" "$root/agent"
printf '%s\n' '[Unit]' After=multi-user.target '[Service]' Environment=HOME=/root ExecStart=/agent >"$root/etc/systemd/system/agent.service"
systemctl --quiet --root="$root" add-wants multi-user.target agent.service
# Emulation makes every service expensive. The test that needs Docker enables it.
systemctl --quiet --root="$root" disable docker.service docker.socket containerd.service
systemctl --quiet --root="$root" mask getty.target apt-daily{,-upgrade}.timer e2scrub_{all.timer,reap.service}
echo guest >"$root/etc/hostname"
echo "127.0.0.1 localhost guest" >"$root/etc/hosts"
: >"$root/etc/resolv.conf"
systemd-id128 new >"$root/etc/machine-id" # Otherwise the first boot would enable all services.

cp "$root"/boot/vmlinuz-* "$out/kernel"
cp "$root"/boot/initrd.img-* "$out/initrd"
mke2fs -q -t ext4 -d "$root" "$out/root.img" 4G
rm -rf --one-file-system "$root"
echo "$stamp" >"$out/stamp"
