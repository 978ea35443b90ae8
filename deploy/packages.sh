#!/bin/bash
# Builds the Debian packages from this source tree: loquetd, loquet, libloquet0, libloquet-dev, python3-loquet and their
# debug symbols. Run `deploy/install-deps.sh build packages` first. Does not need root.
#
# libraft (LGPL 3 with a linking exception) is linked statically. On Debian 12, only the build therefore needs backports,
# and a fix in libraft requires a rebuild.
#
# usage: deploy/packages.sh [FOLDER]         (default: build/packages; existing Loquet packages there are replaced)
#
# DEBFULLNAME and DEBEMAIL set the maintainer. DEB_BUILD_OPTIONS supports parallel=N, noopt, noautodbgsym and
# optimize=-lto. DEB_BUILD_PROFILES supports nopython.
set -euo pipefail
umask 022

die() {
    echo "packages: $*" >&2
    exit 1
}

usage() {
    sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0"
}

# Copies the source to $work and generates the changelog. Debian's tools need debian/ at the root of a writable tree.
stage() {
    local version maintainer seconds release
    mkdir "$work/loquet"
    tar -C "$top" -c --exclude=node_modules --exclude=__pycache__ \
        CMakeLists.txt README.md client consensus deploy docs protocol server tests/libraft |
        tar -C "$work/loquet" -x --no-same-owner
    cd "$work/loquet"
    mv deploy/debian debian
    "$top/deploy/debian/copy_manual.py" manual
    version=$(sed -n 's/^project(loquet VERSION \([0-9.]*\) .*/\1/p' CMakeLists.txt)
    release=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
    seconds=${SOURCE_DATE_EPOCH:-$(git -C "$top" log -1 --format=%ct 2>/dev/null || date +%s)}
    maintainer=$(sed -n 's/^Maintainer: //p' debian/control)
    [ -z "${DEBEMAIL:-}" ] || maintainer="${DEBFULLNAME:-${maintainer% <*}} <$DEBEMAIL>"
    [[ ${DEBEMAIL:-} != *'<'* ]] || maintainer=$DEBEMAIL
    MAINTAINER=$maintainer perl -pi -e 's/^Maintainer: \K.*/$ENV{MAINTAINER}/' debian/control
    printf 'loquet (%s) %s; urgency=medium\n\n  * Packages of Loquet %s.\n\n -- %s  %s\n' \
        "$version" "${release:-unstable}" "$version" "$maintainer" "$(date -uR -d "@$seconds")" >debian/changelog
}

# Reports the log's last line every 10 s, until the input ends.
show_progress() {
    while read -r -t 10 || [ $? -gt 128 ]; do
        echo "packages: still working after $SECONDS s: $(tail -1 "$out/build.log" | cut -c -100)" >&2
    done
}

case $#:${1:-} in
1:-h | 1:--help) usage && exit 0 ;;
0: | 1:[!-]*) ;;
*) usage >&2 && exit 64 ;;
esac
top=$(cd "$(dirname "$0")/.." && pwd)
out=$(realpath -m "${1:-$top/build/packages}")
if ! command -v dpkg-checkbuilddeps >/dev/null || ! dpkg-checkbuilddeps "$top/deploy/debian/control"; then
    die "tools or libraries are missing: on Debian 12 or 13, run deploy/install-deps.sh build packages." \
        "On another system, use the tarball (docs/install/packages.md#tarball)"
fi
mkdir -p "$out"
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
stage
# Reset PATH so that the build uses the system's Python and compiler. Only the subshell holds the pipe.
if ! { PATH=/usr/sbin:/usr/bin:/sbin:/bin CCACHE_BASEDIR=$work dpkg-buildpackage --build=binary --no-sign --no-pre-clean \
    >"$out/build.log" 2>&1 || exit; } | show_progress; then
    tail -30 "$out/build.log" >&2
    die "the build failed: see $out/build.log"
fi
rm -f "$out"/{loquetd,loquet,libloquet0,libloquet-dev,python3-loquet}{,-dbgsym}_*.deb "$out"/loquet_*.{changes,buildinfo}
cd "$work"
for file in *.deb *.changes *.buildinfo; do
    mv "$file" "$out/"
    [[ $file != *.deb ]] || echo "$out/$file"
done
