#!/bin/bash
# Builds the Python wheel and the npm package, and installs them beside the frameworks from install_frameworks.sh.
#
# usage: tests/clients/apps/install_clients.sh
set -euo pipefail

root=$(cd "$(dirname "$0")/../../.." && pwd)
out=$(realpath -m "${LQ_BUILD:-$root/build}")/apps
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"

"$root/client/python/package.sh" .
pip=("$out/python/bin/python" -m pip --quiet --disable-pip-version-check --no-cache-dir)
"${pip[@]}" install --no-index --force-reinstall loquet-*.whl

# `npm install` would also rewrite the lock file and check every other package.
rm -rf "$out/node/node_modules/loquet"
tar -xf "$(npm pack --silent --offline "$root/client/node")"
mv package "$out/node/node_modules/loquet"
