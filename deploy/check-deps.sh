#!/bin/bash
# Lists the tools and libraries that Loquet needs, and which of them are missing. Works on any Linux distribution and
# installs nothing. Exits with 1 if something is missing.
#
# usage: deploy/check-deps.sh [build] [test]         (default: build; test adds what the quick test run needs)
set -uo pipefail

missing=0

# need DESCRIPTION COMMAND...: reports the dependency as missing unless COMMAND succeeds.
need() {
    if "${@:2}" >/dev/null 2>&1; then
        echo "found    $1"
    else
        echo "MISSING  $1"
        missing=$((missing + 1))
    fi
}

need_programs() {
    local program
    for program; do
        need "$program" command -v "$program"
    done
}

need_library() {
    need "$1 $2 or later, with headers (pkg-config module '$1')" pkg-config --atleast-version="$2" "$1"
}

has_cmake() {
    local version
    read -r _ _ version < <(cmake --version) && printf '%s\n' "$1" "$version" | sort -V -C
}

has_header() {
    ${CC:-cc} -E - <<<"#include <$1>"
}

has_llhttp() {
    has_header llhttp.h || has_header llhttp/llhttp.h || [ -e /usr/share/llhttp/llhttp.c ] || [ -e /usr/local/share/llhttp/llhttp.c ]
}

with_tests=
for group; do
    case $group in
    build) ;;
    test) with_tests=yes ;;
    -h | --help) exec sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" ;;
    *) echo "check-deps: unknown group '$group': see --help" >&2 && exit 64 ;;
    esac
done

need "a C compiler (gcc 12, clang 14 or later) and the C library's headers" has_header stdio.h
need "CMake 3.25 or later" has_cmake 3.25
need_programs make pkg-config python3
need "libunistring, with headers" has_header unistr.h
need "llhttp 8.1 or later, with headers (or the sources in Debian's node-llhttp)" has_llhttp
need_library openssl 3
while read -r module version; do
    need_library "$module" "$version"
done < <(sed -nE 's/^ *loquet_require\(\S+ (\S+) (\S+) .*/\1 \2/p' "$(dirname "$0")/../server/packages.cmake")
if [ -n "$with_tests" ]; then
    need_programs c++ clang clang-format git openssl ps shellcheck
    need "clang's sanitizer runtime (compiler-rt)" clang -fsanitize=address,undefined -xc -o /dev/null - <<<'int main(void) {}'
    need_library check 0.15
    need_library sqlite3 3
    need "/usr/bin/python3 3.11 or later, with cryptography, jsonschema, yaml, pytest, pytest-timeout and pytest-xdist" \
        /usr/bin/python3 -c 'import cryptography, jsonschema, yaml, pytest, pytest_timeout, xdist, sys; assert sys.version_info >= (3, 11)'
fi
if [ "$missing" -gt 0 ]; then
    echo "Install what is missing with this system's package manager, then run the command again."
    echo "If raft is not packaged, its source is at https://github.com/cowsql/raft."
fi
[ "$missing" -eq 0 ]
