#!/bin/bash
# Builds the image's root file system: loquetd, loquet, busybox for jobs, probes and hooks, and the shared libraries that
# they load on this Debian system. /opt/loquet has a second loquet, for copying into other images. Does not need root.
#
# usage: deploy/container/rootfs.sh FOLDER LOQUETD LOQUET        (FOLDER must not exist)
set -euo pipefail
export LC_ALL=C
umask 022
# shellcheck source=../libraries.sh
. "$(dirname "$0")/../libraries.sh"

die() {
    echo "rootfs: $*" >&2
    exit 1
}

usage() {
    sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0"
}

# Copies the licenses of the packages that own the given files, and records the package versions for image scanners.
copy_licenses() {
    local file package packages=()
    for file; do
        package=$(package_of "$file")
        packages+=("$package")
        install -D -m 644 {,"$work"}"/usr/share/doc/${package%%:*}/copyright"
    done
    dpkg-query -s "${packages[@]}" | (cd "$work/var/lib/dpkg/status.d" && awk -v RS= '{ print >$2; close($2) }')
}

# Turns the current directory into /opt/loquet: a bundle like the tarball's, but with glibc and its loader. The program
# itself names both, so it needs no wrapper, and no variable that the command of `loquet run` would inherit.
bundle_command_line() {
    local root=../.. list library libc loader
    install -D -t bin "$root/usr/bin/loquet"
    list=$(libraries_of bin/loquet)
    libc=$(grep '/libc\.so' <<<"$list")
    # glibc opens the modules that the other image's nsswitch.conf names. They must not load parts of that image's glibc.
    for library in $list "${libc%/*}"/lib{dl,m,nss_compat,pthread,resolv,rt,util}.so.?; do
        bundle "$library"
        # A hard link takes no space, and keeps the loader executable.
        [ ! -e "$root$library" ] || ln -f "$root$library" lib/loquet/
    done
    loader=$(patchelf --print-interpreter bin/loquet)
    patchelf --set-interpreter "/opt/loquet/lib/loquet/${loader##*/}" bin/loquet
    finish_bundle /opt/loquet # A relative path would need /proc.
    hardlink --quiet --ignore-time licenses "$root/usr/share"
}

case $#:${1:-} in
1:-h | 1:--help) usage && exit 0 ;;
3:*) folder=${1%/} ;;
*) usage >&2 && exit 64 ;;
esac
[ ! -e "$folder" ] || die "$folder already exists: remove it or choose another directory"
for program in "$2" "$3"; do
    [[ -f $program && -x $program ]] || die "$program is not an executable file: build it first"
done
busybox=$(command -v busybox) || die "needs busybox: apt-get install busybox"
list=$(libraries_of "$2" "$3" "$busybox")
mapfile -t libraries <<<"$list"

mkdir -p "$(dirname "$folder")"
work=$(mktemp -d "$folder.XXXXXX")
trap 'rm -rf "$work"' EXIT
chmod 755 "$work"
mkdir -p "$work/"{dev,proc,etc/loquet,usr/{bin,share},var/lib/dpkg/status.d}
mkdir -m 1777 "$work/tmp"
ln -s usr/bin "$work/bin"

install -s "$2" "$work/usr/bin/loquetd"
install -s "$3" "$work/usr/bin/loquet"
install "$busybox" "$work/usr/bin/busybox"
install "$(dirname "$0")/healthcheck.sh" "$work/usr/bin/loquet-healthcheck"
"$busybox" --list | while read -r tool; do
    [ "$tool" = busybox ] || ln -s busybox "$work/usr/bin/$tool"
done
for library in "${libraries[@]}"; do
    install -D "$library" "$work$library"
done
copy_licenses "$busybox" "${libraries[@]}" "$(libraft_archive)"
libraft_notice | install -D -m 644 /dev/stdin "$work/usr/share/doc/loquetd/NOTICE"
llhttp=$(llhttp_license_of "$2")
[ -z "$llhttp" ] || install -D -m 644 "$llhttp" "$work/usr/share/doc/llhttp/copyright"
cp -r /usr/share/common-licenses "$work/usr/share/"
cp -L /etc/os-release "$work/etc/"
if command -v patchelf >/dev/null; then
    mkdir -p "$work/opt/loquet"
    (cd "$work/opt/loquet" && bundle_command_line)
else
    echo "rootfs: warning: /opt/loquet is left out, because it needs patchelf: apt-get install patchelf" >&2
fi

echo 'loquet:x:65532:65532::/var/lib/loquet:/bin/sh' >"$work/etc/passwd"
echo 'loquet:x:65532:' >"$work/etc/group"
echo 'hosts: files dns' >"$work/etc/nsswitch.conf"
mv -T "$work" "$folder"
