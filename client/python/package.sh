#!/bin/bash
# Builds the source distribution, and the wheel from it. Prints nothing unless the build fails.
#
# usage: client/python/package.sh FOLDER
set -euo pipefail

out=$(realpath -m "${1:?usage: client/python/package.sh FOLDER}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp -r "$(dirname "$0")" "$work/source" # Build from a copy, because setuptools writes into the source directory.
cd "$work"
/usr/bin/python3 -m build --no-isolation --outdir "$out" source >log 2>&1 || { cat log >&2 && exit 1; }
