# shellcheck shell=bash
# Sourced first by the scripts that install dependencies, build or test. Sets $top and $builds, and activates the dependencies
# that came from conda-forge. It must work in bash 3.2, which macOS has.

if [ "$(uname -s)" != Linux ]; then
    cat >&2 <<'TEXT'
Loquet builds only on Linux. On macOS and Windows, run it in a container (docs/install/packages.md), from the top of the source tree:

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

is_conda_environment() {
    [ -d "$1/conda-meta" ]
}

require_plain_deps() {
    [[ $deps =~ ^[[:alnum:]/._@+-]+$ ]] && return
    echo "conda-forge's packages do not work in '$deps'. Set LQ_DEPS to a directory without blanks or special characters" >&2
    exit 1
}

# activation LIBS TOOLS: prints the shell commands that make a build use the libraries and programs of these environments.
activation() {
    local libs=$1 tools=$2 compiler
    compiler=$libs/bin/$(uname -m)-conda-linux-gnu-gcc
    echo "# $deps"
    echo "case :\$PATH: in *:$tools/bin:*) ;; *) export PATH=\"$tools/bin:\$PATH\" ;; esac"
    [ ! -x "$tools/bin/python3" ] || echo "export LQ_TEST_PYTHON=\${LQ_TEST_PYTHON:-$tools/bin/python3}"
    [ -d "$libs" ] || return 0
    cat <<TEXT
case \${PKG_CONFIG_PATH:-}:\${LDFLAGS:-} in *$libs/lib/pkgconfig:*rpath,$libs/lib*) ;; *)
    export LDFLAGS="-Wl,-rpath,$libs/lib\${LDFLAGS:+ \$LDFLAGS}"
    export CMAKE_PREFIX_PATH="$libs\${CMAKE_PREFIX_PATH:+:\$CMAKE_PREFIX_PATH}"
    export PKG_CONFIG_PATH="$libs/lib/pkgconfig\${PKG_CONFIG_PATH:+:\$PKG_CONFIG_PATH}"
esac
TEXT
    [ ! -x "$libs/bin/pkg-config" ] || echo "export PKG_CONFIG=$libs/bin/pkg-config"
    # This compiler has a C library of its own, so it cannot use the system's libraries.
    [ ! -x "$compiler" ] || echo "export CC=$compiler PKG_CONFIG_LIBDIR=$libs/lib/pkgconfig:$libs/share/pkgconfig"
}

# $deps has either the environments that install-deps.sh made, or one of the user's.
activate_deps() {
    if is_conda_environment "$deps"; then
        require_plain_deps
        eval "$(activation "$deps" "$deps")"
    elif has_conda_deps; then
        # shellcheck disable=SC1091 # conda.sh writes it
        . "$deps/env"
    fi
}

# Succeeds if a path or option points into one of $other_environments. A base environment contains others, and so may contain $deps.
is_in_other_environment() {
    local prefix
    for prefix in "${other_environments[@]}"; do
        [[ $1/ != *"$prefix"[/=]* || ($1/ == *"$deps"/* && $deps == "$prefix"/*) ]] || return 0
    done
    return 1
}

# drop_from VARIABLE SEPARATOR: removes the paths or options that point into $other_environments.
drop_from() {
    local IFS=$2 word words kept=()
    read -r -a words <<<"${!1:-}"
    for word in "${words[@]}"; do
        if ! is_in_other_environment "$word"; then
            kept+=("$word")
        elif [[ ${#kept[@]} -gt 0 && ${kept[-1]} =~ ^-(I|L|B|isystem|idirafter|-sysroot|Wl,-rpath(-link)?)$ ]]; then
            unset 'kept[-1]'
        fi
    done
    if [ ${#kept[@]} -gt 0 ]; then printf -v "$1" %s "${kept[*]}"; else unset "$1"; fi
}

# Takes the conda environments that are active or in PATH out of the build, except those of $deps. Sets $other_environments.
# Their compiler and pkg-config do not see the system's libraries. A distribution's own conda has the system as its base
# environment, which must stay.
leave_other_environments() {
    local folder name word
    other_environments=()
    while read -r folder; do
        [[ $folder/ -ef $deps || $folder/ -ef $deps/tools || $folder/ -ef $deps/libs || $folder/ -ef /usr || $folder/ -ef / ]] ||
            ! is_conda_environment "$folder" || other_environments+=("$folder")
    done < <(tr : '\n' <<<"$PATH:${CONDA_PREFIX:-}" | sed -E 's,(/bin)?/?$,,' | sort -u)
    [ ${#other_environments[@]} -gt 0 ] || return 0
    for name in PATH CPATH {CMAKE_{PREFIX,INCLUDE,LIBRARY},PKG_CONFIG,C_INCLUDE,LIBRARY,LD_LIBRARY,LD_RUN}_PATH PKG_CONFIG_LIBDIR; do
        drop_from "$name" :
    done
    drop_from CFLAGS ' '
    drop_from LDFLAGS ' '
    for name in CC PKG_CONFIG; do
        for word in ${!name:-}; do
            if is_in_other_environment "$word" || { [[ $word == *-conda*-linux-* ]] && ! command -v -- "$word" >/dev/null; }; then
                unset "$name"
            fi
        done
    done
    unset CONDA_PREFIX CONDA_BUILD_SYSROOT HOST # conda-forge's pkg-config follows these, also the one in $deps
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
