#!/bin/bash
# Installs tools that Debian lacks from conda-forge into LQ_BUILD/tools, and prints the directory of each. Does nothing,
# and needs no network, if they are up to date. Exits with 77 if that needs micromamba and it is not in PATH.
#
# usage: tests/support/conda_tool.sh NAME...
set -euo pipefail

declare -A packages=(
    [actionlint]="actionlint=1.7.12"
    [containers]="docker-compose kubernetes-client=1.34 kubernetes-server=1.34 kubernetes-helm=4.2"
    [glibc-2.28]="sysroot_linux-64=2.28"
    [jdk-21]="openjdk=21"
    [node-newest]="nodejs=26.10.0"
    [python-3.9]="python=3.9 pytest"
    [python-newest]="python=3.15.1 pytest"
    [python-windows]="--platform=win-64 python=3.11.16"
    [staticcheck-v0.7.0]="staticcheck=2026.1"
    [traefik]="traefik=3.7.1"
)

tools=$(realpath -m "${LQ_BUILD:-$(dirname "$0")/../../build}")/tools
mkdir -p "$tools"
for name; do
    prefix=$tools/$name
    read -ra wanted <<<"${packages[$name]:?unknown tool}"
    exec 9>"$prefix.lock"
    flock 9
    # An environment cannot be moved, so its path is part of the stamp.
    if ! grep -qsxF "$prefix ${wanted[*]}" "$prefix/stamp"; then
        command -v micromamba >/dev/null || exit 77
        rm -rf "$prefix"
        micromamba create --quiet --yes --prefix "$prefix" --override-channels --channel conda-forge "${wanted[@]}" >&2
        echo "$prefix ${wanted[*]}" >"$prefix/stamp"
    fi
    echo "$prefix"
done
