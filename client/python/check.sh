#!/bin/bash
# Lints, builds and installs the Python client, then tests the installed package against a real server.
# usage: check.sh [test] [ARGUMENTS OF pytest, such as -k fork]     ("test" omits the linters)
# LOQUETD is the server binary (default: the release build in LQ_BUILD, or in build/).
# LQ_PYTHON is the interpreter to test with. It must have pytest.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
tools=/usr/bin/python3
LOQUETD=$(realpath -m "${LOQUETD:-${LQ_BUILD:-$root/build}/release/server/loquetd}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
export LOQUETD PYTHONDONTWRITEBYTECODE=1
unset PYTHONPATH
# shellcheck source=../../tests/support/reports.sh
. "$root/tests/support/reports.sh"

quietly() {
    "$@" >"$work/log" 2>&1 || { cat "$work/log" >&2; return 1; }
}

cd "$root"
if [ "${1:-}" = test ]; then
    shift
else
    mkdir "$work/examples"
    "$tools" "$here/tests/doc_examples.py" "$work/examples"
    "$tools" -m flake8 "$here/src" "$here/tests" "$here/examples" tests/clients/conformance/drivers/python "$work/examples"
    "$tools" -m mypy --config-file "$here/pyproject.toml" --cache-dir /dev/null "$here/src" "$here/examples" "$work/examples"
fi

cd "$work"
"$here/package.sh" dist
"${LQ_PYTHON:-$tools}" -m venv --without-pip --system-site-packages venv
packages=$(venv/bin/python -c 'import sysconfig; print(sysconfig.get_path("purelib"))')
quietly "$tools" -m pip install --no-index --no-cache-dir --target "$packages" dist/loquet-*.whl
PYTEST_PYTHON=venv/bin/python PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 run_pytest -c "$here/pyproject.toml" -o pythonpath= \
    --quiet "$here/tests" "$@"
