#!/bin/bash
# Runs one step of a release. The workflow runs all of them for a tag, and collects their files in one FOLDER.
#
# usage: deploy/release.sh STEP ARGUMENT...
#   check TAG           fail unless the tag and the changelog agree with this tree's version
#   tarball FOLDER      build the tarball
#   debian FOLDER       build the Debian packages, with this system's release in their file names
#   clients FOLDER      build the Python, Node.js and Java packages
#   draft TAG FOLDER    write SHA256SUMS, and attach all files to the tag's draft release, using gh
#
# The builds install missing dependencies, which requires root or sudo. Every step can be repeated, and none changes a
# published release.
set -euo pipefail
export LC_ALL=C

top=$(cd "$(dirname "$0")/.." && pwd)
version=$(sed -n 's/^project(loquet VERSION \([0-9.]*\) .*/\1/p' "$top/CMakeLists.txt")

die() {
    echo "release: $*" >&2
    exit 1
}

usage() {
    sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0"
}

check() {
    local newest
    [ "$1" = "v$version" ] || die "the tag is $1, but CMakeLists.txt has version $version: tag v$version, or change the version"
    newest=$(sed -n '/^## /{s///p;q}' "$top/docs/CHANGELOG.md")
    [ "$newest" = "$version" ] || die "the first section of docs/CHANGELOG.md is '$newest': it must be '$version'"
}

tarball() {
    "$top/deploy/tarball.sh" "$1"
}

# The suffix avoids Debian's usual "~", which GitHub replaces in file names, so that SHA256SUMS would not match.
debian() {
    local system packages package
    # shellcheck disable=SC1091
    system=$(. /etc/os-release && echo "$ID$VERSION_ID")
    "$top/deploy/install-deps.sh" build packages
    packages=$("$top/deploy/packages.sh")
    while read -r package; do
        cp "$package" "$1/$(basename "$package" .deb)_$system.deb"
    done <<<"$packages"
}

clients() {
    local file
    "$top/deploy/install-deps.sh" clients
    "$top/client/python/package.sh" "$1"
    rm "$1/loquet-$version.tar.gz" # GitHub gives its archive of the whole source the same name.
    env -C "$1" npm pack --loglevel=error --offline "$top/client/node"
    "$top/client/java/check.sh" build
    for file in "${LQ_BUILD:-$top/build}"/maven/loquet/*/"$version"/*.{jar,pom}; do
        [[ $file == *-tests.jar ]] || cp "$file" "$1"
    done
}

write_checksums() (
    cd "$1"
    rm -f SHA256SUMS
    files=(*)
    [ -e "${files[0]}" ] || die "$1 has no files: run the build steps first"
    sha256sum -- "${files[@]}" >SHA256SUMS
)

draft() {
    local tag=$1 folder=$2 is_draft
    check "$tag"
    write_checksums "$folder"
    # `gh release view` has the same exit status for a missing release as for a failed request.
    is_draft=$(gh api --paginate 'repos/{owner}/{repo}/releases' --jq ".[] | select(.tag_name == \"$tag\") | .draft")
    case $is_draft in
    '') gh release create "$tag" --draft --verify-tag --title "Loquet $version" \
        --notes "The changes and upgrade notes are in docs/CHANGELOG.md." ;;
    true) ;;
    *false*) die "$tag is already published, so its files must not change: release a new version" ;;
    *) die "$tag has several drafts: delete all but one" ;;
    esac
    gh release upload "$tag" --clobber "$folder"/*
}

case $#:${1:-} in
1:-h | 1:--help) usage ;;
2:check | 3:draft) "$@" ;;
2:tarball | 2:debian | 2:clients)
    mkdir -p "$2"
    "$@"
    ;;
*) usage >&2 && exit 64 ;;
esac
