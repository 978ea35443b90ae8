# shellcheck shell=bash
# Helpers for the scripts that bundle shared libraries. The sourcing script must define die.

# Prints the path of every shared library that the given programs load.
libraries_of() {
    local needed
    needed=$(ldd "$@") || die "expected dynamically linked programs for this system: $*"
    ! grep 'not found' <<<"$needed" >&2 || die "libraries are missing: run deploy/install-deps.sh build"
    sed -n 's/^.*\s\(\/\S*\) (0x.*/\1/p' <<<"$needed" | sort -u
}

# Prints the Debian package that owns a file, as NAME or NAME:ARCHITECTURE.
package_of() {
    local file package
    file=$(realpath "$1")
    # dpkg still lists some files under their paths from before the /usr merge.
    package=$(dpkg-query -S "$file" "${file#/usr}" 2>/dev/null | sed -n 's/^\(\S*\): .*/\1/p' | head -1) || true
    [ -n "$package" ] || die "$file does not belong to a package, so its license is unknown"
    echo "$package"
}

# Prints the path of llhttp's license if the given program does not load llhttp as a library, and therefore contains it.
llhttp_license_of() {
    local file
    [[ $(ldd "$1") != *libllhttp* ]] || return 0
    for file in /usr{,/local}/share/doc/node-llhttp/copyright; do
        [ ! -e "$file" ] || { echo "$file" && return; }
    done
    die "the license of llhttp is missing: run deploy/install-deps.sh build"
}

# Prints the path of the libraft that the build links into loquetd.
libraft_archive() {
    echo "$(pkg-config --variable=libdir raft)/libraft.a"
}

# Prints the notice that libraft's license requires of a program that contains it.
libraft_notice() {
    cat <<'TEXT'
loquetd contains the library raft (https://github.com/cowsql/raft), linked statically and unchanged. That library and its use
are covered by the GNU Lesser General Public License, version 3, with an exception that allows static linking. Its full notice is
the copyright file of libraft-dev, and common-licenses has LGPL-3 and GPL-3. Its source is the Debian source package raft.
TEXT
}

# add_license FILE: copies the license of a library to licenses in the current directory, and records its version.
add_license() {
    local package
    package=$(package_of "$1")
    install -D -m 644 "/usr/share/doc/${package%:*}/copyright" "licenses/${package%:*}"
    dpkg-query -W -f '${Package}\t${source:Package}\t${source:Version}\n' "$package" >>licenses/versions.tsv
}

# bundle FILE: copies a shared library to lib/loquet in the current directory, and adds its license.
bundle() {
    install -D -m 644 -t lib/loquet "$1"
    add_license "$1"
}

# finish_bundle PREFIX: makes the programs in bin load the libraries in PREFIX/lib/loquet, and completes the licenses.
finish_bundle() {
    cp -r /usr/share/common-licenses licenses/
    sort -u -o licenses/versions.tsv{,}
    # Unlike DT_RUNPATH, DT_RPATH also applies to indirect dependencies, so the libraries stay unmodified.
    patchelf --force-rpath --set-rpath "$1/lib/loquet" bin/*
}
