#!/bin/bash
# Lists the tools and libraries that Loquet needs, and which of them are missing. Works on any Linux distribution and
# installs nothing. Exits with 1 if something that is required is missing.
#
# usage: deploy/check-deps.sh [GROUP]
#   cli     to build the command line
#   build   to build the server too (default)
#   quick   for the quick test run too; test is another name for it
set -euo pipefail
# shellcheck source=deps/environment.sh
. "$(dirname "$0")/deps/environment.sh"
# shellcheck source=deps/table.sh
. "$top/deploy/deps/table.sh"

for group; do
    case $group in
    cli | build | quick | test) ;;
    -h | --help) exec sed -n '2,/^set/{s/^# \{0,1\}//p}' "$0" ;;
    *) echo "check-deps: unknown group '$group': see --help" >&2 && exit 64 ;;
    esac
done

leave_other_environments
missing=()
for name in $(names_in "${@:-build}"); do
    if is_present "$name"; then
        echo "found    $(describe "$name")"
        continue
    fi
    case ${need[$name]} in
    required) echo "MISSING  $(describe "$name")" && missing+=("$name") ;;
    optional) echo "absent   $(describe "$name"): optional" ;;
    pinned) echo "absent   $(describe "$name"): the build downloads and compiles it" ;;
    esac
done
[ ${#missing[@]} -eq 0 ] || { advise "${missing[@]}" && exit 1; }
