# shellcheck shell=bash
# Sourced first by the scripts that install dependencies, build or test. Sets $top and $builds, and activates the dependencies
# that came from conda-forge. It must work in bash 3.2, which macOS has.

if [ "$(uname -s)" != Linux ]; then
    cat >&2 <<'TEXT'
Loquet builds only on Linux. On macOS and Windows, run it in a container (docs/containers.md), from the top of the source tree:

    docker build -f deploy/container/Dockerfile -t loquet:local .
    docker run -d --name loquet -p 127.0.0.1:7311:7311 -p 127.0.0.1:7313:7313 -v loquet-data:/var/lib/loquet -e LOQUETD_INSECURE=true loquet:local
    docker exec loquet loquet run --wait 10 inventory -- echo "one at a time"

These work in PowerShell too. The web UI is then at http://127.0.0.1:7313/, and `docker rm -f loquet` removes the server.
TEXT
    exit 1
fi

top=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
builds=$(cd "$top" && realpath -ms "${LQ_BUILD:-build}")
deps=$(cd "$top" && realpath -m "${LQ_DEPS:-$builds/deps}")

# A conda environment cannot be moved, so the file that activates it records its path.
has_conda_deps() {
    grep -qsxF "# $deps" "$deps/env"
}

activate_deps() {
    # shellcheck disable=SC1091 # conda.sh writes it
    ! has_conda_deps || . "$deps/env"
}

# Keeps the clients away from the user's own cluster, and from its certificates.
ignore_client_settings() {
    export LOQUET_CONFIG=/dev/null
    unset LOQUET_{ENDPOINTS,ADMIN,NAME,TLS,TLS_CA,TLS_CERT,TLS_KEY}
}

# require_writable FOLDER: creates the folder, or exits with advice.
require_writable() {
    mkdir -p "$1" 2>/dev/null && [ -w "$1" ] && return
    printf 'Cannot write to %s. Set LQ_BUILD to another directory, or if root made this one, run: sudo chown -R %q %q\n' \
        "$1" "$(id -u)" "$builds" >&2
    exit 1
}

# After a run under sudo, gives build/ to the user who owns the source tree. Root file systems must keep their owners, and
# a file with several links may also be in one of root's package caches.
return_build_to_user() {
    if [ "$(id -u)" -eq 0 ] && [ "${SUDO_UID:-0}" != 0 ] && [ "$SUDO_UID" = "$(stat -c %u "$top")" ] && [ -d "$top/build" ]; then
        (cd "$top" && find build -xdev -path build/roots -prune -o -uid 0 \( -type d -o -links 1 \) \
            -exec chown -h "$SUDO_UID:${SUDO_GID:-}" {} +) || true
    fi
}

# compiling COMMAND...: runs the command with a heap that grows in large steps and uses huge pages. Otherwise, a compiler
# spends a sixth of its short life on page faults.
compiling() {
    GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=$((64 << 20)):glibc.malloc.trim_threshold=$((256 << 20)) "$@"
}

activate_deps
