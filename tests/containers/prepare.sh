#!/bin/bash
# Installs the tools and builds the image that `pytest tests/containers` and `pytest tests/helm` need. Those test the image,
# the Compose file and the Kubernetes manifests without a container engine. See docs/containers.md.
set -euo pipefail

root=$(cd "$(dirname "$0")/../.." && pwd)
out=$(realpath -m "${LQ_BUILD:-$root/build}")
tools=$out/container-tools
packages=(docker-compose kubernetes-client=1.34 kubernetes-server=1.34 kubernetes-helm=4.2)

if command -v micromamba >/dev/null && ! grep -qsxF "${packages[*]}" "$tools/installed"; then
    rm -rf "$tools"
    micromamba create --quiet --yes --prefix "$tools" --override-channels --channel conda-forge "${packages[@]}"
    echo "${packages[*]}" >"$tools/installed"
fi

image=${LQ_IMAGE:-$out/image}
rm -rf "$image"
"$root/deploy/container/rootfs.sh" "$image" "${LOQUETD:-$out/release/server/loquetd}" "${LOQUET:-$out/release/client/cli/loquet}"
