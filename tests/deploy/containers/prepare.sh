#!/bin/bash
# Installs the tools and builds the image that `pytest tests/deploy/containers` and `pytest tests/deploy/helm` need. Those test the image,
# the Compose file and the Kubernetes manifests without a container engine. See README.md.
set -euo pipefail

root=$(cd "$(dirname "$0")/../../.." && pwd)
out=$(realpath -m "${LQ_BUILD:-$root/build}")
LQ_BUILD=$out "$root/tests/support/conda_tool.sh" containers glibc-2.28 || [ $? -eq 77 ]

image=${LQ_IMAGE:-$out/image}
rm -rf "$image"
"$root/deploy/container/rootfs.sh" "$image" "${LOQUETD:-$out/release/server/loquetd}" "${LOQUET:-$out/release/client/cli/loquet}"
