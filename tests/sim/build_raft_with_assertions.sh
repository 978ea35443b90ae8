#!/bin/bash
# Builds libraft with assertions enabled and prints the path of the static library. The distribution's build disables
# them, so API misuse would go unnoticed. apt downloads and verifies the source of the installed libraft-dev package.
# The build is skipped if FOLDER already contains that version. The source stays in FOLDER/source.tar.gz.
#
# usage: tests/sim/build_raft_with_assertions.sh FOLDER         (then: PKG_CONFIG_PATH=FOLDER cmake ...)
#
# Run deploy/install-deps.sh build first. The script does not need root or change the system, because apt uses private
# source entries, lists and cache in a temporary directory.
set -euo pipefail

die() {
    [ -z "${log:-}" ] || grep -E '^(E|W|Err):|error:' "$log" | head -20 >&2 || true
    echo "build_raft_with_assertions: $*" >&2
    exit 1
}

# Prints the apt source files that list the archive from which libraft-dev was installed.
entries() {
    local version suite
    version=$(dpkg-query -W -f '${Version}' libraft-dev)
    suite=$(apt-cache madison libraft-dev |
        awk -v version="$version" '$3 == version && $NF == "Packages" { sub("/.*", "", $6); print $6; exit }')
    [ -n "$suite" ] || return 0
    # shellcheck disable=SC2016 # apt expands this field name
    apt-get indextargets --format '$(SOURCESENTRY)' 'Created-By: Packages' "Release: $suite" |
        sed 's/:[0-9]*$//' | sort -u
}

# fetch SOURCE VERSION: downloads the upstream tarball to the current directory. Debian applies no patches to it.
fetch() {
    local file files apt
    mapfile -t files < <(entries)
    [ ${#files[@]} -gt 0 ] || die "no entry in apt's sources has the installed libraft-dev"
    mkdir -p apt/parts apt/lists/partial apt/cache/archives/partial
    for file in "${files[@]}"; do
        sed 's/^Types:.*/Types: deb-src/; s/^deb[[:space:]]/deb-src /' "$file" >"apt/parts/${file##*/}"
    done
    apt=(apt-get -qq -o Dir::Etc::SourceList=/dev/null -o "Dir::Etc::SourceParts=$PWD/apt/parts"
        -o "Dir::State::Lists=$PWD/apt/lists" -o "Dir::Cache=$PWD/apt/cache" -o "APT::Sandbox::User=$(id -un)")
    "${apt[@]}" update >"$log" 2>&1 || true # the next command reports any failure that matters
    "${apt[@]}" source --only-source --tar-only "$1=$2" >>"$log" 2>&1 ||
        die "apt-get could not fetch the source of $1 $2 (no network, or a mirror without sources)"
}

# Builds only libraft's core, without the libuv backend and the test fixture. Uses the installed header so that the
# struct layouts match.
compile() {
    local sources symbols top=$PWD
    tar -xf ./*.orig.tar.?z* --strip-components=1
    cp "$(pkg-config --variable=includedir raft)/raft.h" include/
    mapfile -t sources < <(find "$top/src" -name '*.c' ! -name 'uv*' ! -name 'fixture.c')
    cc -c -std=c11 -D_GNU_SOURCE -DV0_ENABLED -UNDEBUG -O1 -g -fPIC -fno-omit-frame-pointer -w "-ffile-prefix-map=$top=libraft" \
        "${sources[@]}" >"$log" 2>&1 || die "libraft does not compile"
    ar rcs libraft.a ./*.o
    symbols=$(nm libraft.a)
    grep -q 'U __assert_fail' <<<"$symbols" || die "the library has no assertions"
    grep -q 'T raft_step$' <<<"$symbols" || die "the library has no raft_step"
}

[ $# -eq 1 ] || { sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" && exit 2; }
mkdir -p "$1"
prefix=$(cd "$1" && pwd)
read -r source version < <(dpkg-query -W -f '${source:Package} ${source:Version}\n' libraft-dev 2>/dev/null) ||
    die "libraft-dev is not installed: run deploy/install-deps.sh build"

if [ "$(cat "$prefix/version" 2>/dev/null)" != "$version" ] || [ ! -e "$prefix/libraft.a" ] || [ ! -e "$prefix/source.tar.gz" ]; then
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    cd "$work"
    log=$work/log
    fetch "$source" "$version"
    compile
    rm -f "$prefix/version"
    cp libraft.a "$prefix/"
    cp ./*.orig.tar.gz "$prefix/source.tar.gz"
    echo "$version" >"$prefix/version"
fi
# shellcheck disable=SC2016 # pkg-config expands this variable
sed 's/^libdir=.*/libdir=${pcfiledir}/' "$(pkg-config --variable=pcfiledir raft)/raft.pc" >"$prefix/raft.pc"
echo "$prefix/libraft.a"
