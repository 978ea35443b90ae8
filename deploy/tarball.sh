#!/bin/bash
# Builds a tarball of loquetd, loquet, their shared libraries except glibc, the setup tools and the systemd units, and
# prints its path. Build on Debian 12: the binaries then run on any system of this architecture with glibc 2.34 or later.
#
# usage: deploy/tarball.sh [FOLDER]         (default: build/)
#
# Installs missing build dependencies, which requires root or sudo.
set -euo pipefail
export LC_ALL=C
umask 022

top=$(cd "$(dirname "$0")/.." && pwd)
build=${LQ_BUILD:-$top/build}
# shellcheck source=libraries.sh
. "$top/deploy/libraries.sh"

die() {
    echo "tarball: $*" >&2
    exit 1
}

usage() {
    sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0"
}

# systemd also reads units and users from /usr/local/lib, so copying bin and lib there installs everything.
add_tools() {
    cmake --install "$release" --prefix "$PWD" --component tools
    cmake --install "$release" --prefix "$PWD" --component systemd
} >/dev/null

write_readme() {
    local glibc
    glibc=$(objdump -p bin/loquet{,d} lib/loquet/* | sed -n 's/.* GLIBC_\([0-9.]*\)$/\1/p' | sort -V | tail -1)
    cat >README.txt <<EOF
Loquet $version, a distributed lock service, for Linux on $(uname -m) with glibc $glibc or later.

    bin/loquetd --in-memory &
    env -i bin/loquet run --config /dev/null --wait 10 inventory -- echo "one at a time"

The web UI is at http://127.0.0.1:7313/. Without --in-memory, the server keeps its locks on disk. All programs have --help.

The programs need the files in ../lib. To install or upgrade them, symlink the programs or copy both directories:

    cp -r --remove-destination bin lib /usr/local/

To run the server as a service, copy them, and run systemd-sysusers and systemctl daemon-reload. For a single server, then
create the file /etc/loquet/loquetd.conf, which may be empty, and run systemctl enable --now loquetd. For a secure cluster,
start with loquet-setup --help instead. The setup tools need bash, hostname, jq and openssl.

System updates do not update the bundled libraries. licenses/versions.tsv lists the Debian source package and version of each.
loquetd contains libraft, under the LGPL: see licenses/NOTICE.
EOF
}

case $#:${1:-} in
1:-h | 1:--help) usage && exit 0 ;;
0: | 1:[!-]*) out=$(realpath -m "${1:-$build}") ;;
*) usage >&2 && exit 64 ;;
esac
mkdir -p "$out"
"$top/deploy/install-deps.sh" build tarball
"$top/deploy/build.sh" release -DLOQUET_SYSTEMD=ON -DLOQUET_URING=ON -DLOQUET_SYSTEM_RAFT=ON -DLOQUET_TOOLS=ON
release=$(cd "$top" && realpath "$build/release")
programs=("$release/server/loquetd" "$release/client/cli/loquet")
read -r _ version _ < <("${programs[0]}" --version)
name=loquet-$version-linux-$(dpkg --print-architecture)
libraries=$(libraries_of "${programs[@]}")

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
mkdir "$work/$name"
cd "$work/$name"
install -D -s -t bin "${programs[@]}"
while read -r library; do
    # glibc has to match the host's dynamic loader.
    [[ $(package_of "$library") == libc6:* ]] || bundle "$library"
done <<<"$libraries"
add_license "$(libraft_archive)"
libraft_notice >licenses/NOTICE
llhttp=$(llhttp_license_of "${programs[0]}")
[ -z "$llhttp" ] || install -m 644 "$llhttp" licenses/llhttp
# shellcheck disable=SC2016 # the dynamic loader expands $ORIGIN
finish_bundle '$ORIGIN/..'
add_tools
write_readme
tar -C "$work" --sort=name --owner=0 --group=0 -czf "$work/archive" "$name"
mv "$work/archive" "$out/$name.tar.gz"
echo "$out/$name.tar.gz"
