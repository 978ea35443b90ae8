# shellcheck shell=bash
# Functions for the scripts that bundle shared libraries. The script that sources them defines give_up.

# Prints the path of every library that these programs load.
libraries_of() {
    local needed
    needed=$(ldd "$@") || give_up "these must be programs of this system that load libraries: $*"
    ! grep 'not found' <<<"$needed" >&2 || give_up "libraries are missing: run deploy/install-deps.sh build"
    sed -n 's/^.*\s\(\/\S*\) (0x.*/\1/p' <<<"$needed" | sort -u
}

# Prints the Debian package that owns a file, as NAME or NAME:ARCHITECTURE.
package_of() {
    local file package
    file=$(realpath "$1")
    # dpkg knows some files by the names that they had before /lib and /bin moved into /usr.
    package=$(dpkg-query -S "$file" "${file#/usr}" 2>/dev/null | sed -n 's/^\(\S*\): .*/\1/p' | head -1) || true
    [ -n "$package" ] || give_up "$file is from no package, so its licence is not known"
    echo "$package"
}
