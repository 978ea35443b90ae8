#!/bin/bash
# Tests the image, the Compose file and the Kubernetes manifests without a container engine. See docs/containers.md.
#
# usage: tests/containers/run.sh [--helm] [NAME]...
#   --helm  run the slow tests in tests/helm instead
set -euo pipefail

root=$(cd "$(dirname "$0")/../.." && pwd)
out=$(realpath -m "${LQ_BUILD:-$root/build}")
tools=$out/container-tools
packages=(docker-compose kubernetes-client=1.34 kubernetes-server=1.34 kubernetes-helm=4.2)
export LOQUETD=${LOQUETD:-$out/release/server/loquetd} LOQUET=${LOQUET:-$out/release/client/cli/loquet}
export PYTHONPATH=$root/tests/site:$root/tests/containers PYTHONDONTWRITEBYTECODE=1 LOQUET_TEST_JOBS=${LOQUET_TEST_JOBS:-3}
folder=containers
[ "${1:-}" != --helm ] || { folder=helm && shift; }

if command -v micromamba >/dev/null; then
    if ! grep -qsxF "${packages[*]}" "$tools/installed"; then
        rm -rf "$tools"
        micromamba create --quiet --yes --prefix "$tools" --override-channels --channel conda-forge "${packages[@]}"
        echo "${packages[*]}" >"$tools/installed"
    fi
    export LQ_CONTAINER_TOOLS=yes PATH=$tools/bin:$PATH
fi

export LQ_IMAGE=$out/image
rm -rf "$LQ_IMAGE"
"$root/deploy/container/rootfs.sh" "$LQ_IMAGE" "$LOQUETD" "$LOQUET"
exec "$root/tests/integration/run.py" --in "$root/tests/$folder" "$@"
