#!/bin/bash
# Lints the Python client, builds and installs it, and tests what was installed against a real server.
#
# usage: check.sh [ARGUMENTS OF unittest, such as -k fork]
# LOQUETD names the server (default: in LQ_BUILD, or build/). LQ_PYTHON names the interpreter under test.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
tools=/usr/bin/python3
LOQUETD=$(realpath -m "${LOQUETD:-${LQ_BUILD:-$root/build}/release/server/loquetd}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export LOQUETD PYTHONDONTWRITEBYTECODE=1
unset PYTHONPATH

quietly() {
    "$@" >"$work/log" 2>&1 || { cat "$work/log" >&2; return 1; }
}

cd "$root"
mkdir "$work/examples"
"$tools" "$here/tests/page.py" "$work/examples"
"$tools" -m flake8 "$here/src" "$here/tests" tests/conformance/drivers/python "$work/examples"
"$tools" -m mypy --config-file "$here/pyproject.toml" --cache-dir /dev/null "$here/src" "$work/examples"

cd "$work"
cp -r "$here" source # setuptools writes beside the source
quietly "$tools" -m build --no-isolation --outdir dist source # the sdist, and from that the wheel
"${LQ_PYTHON:-$tools}" -m venv --without-pip venv
packages=$(venv/bin/python -c 'import sysconfig; print(sysconfig.get_path("purelib"))')
quietly "$tools" -m pip install --no-index --no-cache-dir --target "$packages" dist/loquet-*.whl
venv/bin/python -m unittest discover --start-directory "$here/tests" "$@"
