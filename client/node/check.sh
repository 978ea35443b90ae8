#!/bin/bash
# Checks the Node.js client: runs eslint, the type checker and the tests, which include the packed package and the
# examples in docs/programs/node.md.
#
# usage: client/node/check.sh
#
# Requires node, npm and openssl. The server is LOQUETD, or else the release build. The tools in package-lock.json are
# installed under LQ_BUILD (default: build/), so nothing is written to the source tree.
set -euo pipefail

here=$(cd "$(dirname "$0")" && pwd)
root=$(cd "$here/../.." && pwd)
build=$(realpath -m "${LQ_BUILD:-$root/build}")
tools=$build/node
# shellcheck source=../../tests/support/reports.sh
. "$root/tests/support/reports.sh"
LOQUETD=${LOQUETD:-$build/release/server/loquetd}
for program in node npm openssl "$LOQUETD"; do
    if ! command -v "$program" >/dev/null; then
        echo "check.sh: $program not found: run deploy/install-deps.sh, and build the preset release" >&2
        exit 1
    fi
done
LOQUETD=$(realpath "$(command -v "$LOQUETD")")
export LOQUETD LQ_NODE_TOOLS=$tools/node_modules
export npm_config_audit=false npm_config_fund=false npm_config_update_notifier=false

mkdir -p "$tools"
if ! cmp -s "$here/package-lock.json" "$tools/installed.json"; then
    cp "$here/package.json" "$here/package-lock.json" "$tools"
    (cd "$tools" && npm ci --include=dev --ignore-scripts --prefer-offline)
    cp "$here/package-lock.json" "$tools/installed.json"
fi

# From here on nothing uses the network. With these, every start of node would spend most of its time reading the machine's CAs.
unset NODE_EXTRA_CA_CERTS SSL_CERT_DIR

failed=0
step() {
    "$@" || failed=$((failed + 1))
}

cd "$root"
NODE_PATH=$LQ_NODE_TOOLS step "$LQ_NODE_TOOLS/.bin/eslint" --config "$here/eslint.config.js" client/node \
    tests/clients/conformance/drivers/node tests/clients/apps/programs deploy/examples/queues
step "$LQ_NODE_TOOLS/.bin/tsc" --project "$here" --typeRoots "$LQ_NODE_TOOLS/@types"
for file in "$here"/test/*.test.js; do
    step timeout 300 node --test-reporter=spec --test-reporter-destination=stdout \
        --test-reporter=junit --test-reporter-destination="$(new_report node)" "$file"
done
[ "$failed" -eq 0 ]
