#!/bin/bash
# Builds and tests with the oldest versions of deploy/deps/table.txt. Runs inside a Debian 11 root (run.sh floors bullseye),
# which has those of the libraries and of Python. The compiler, glibc, CMake and OpenSSL come from conda-forge.
set -euo pipefail
# shellcheck source=deploy/deps/table.sh
. deploy/deps/table.sh

create() {
    [ -e "$1" ] || micromamba create --quiet --yes --prefix "$1" --override-channels --channel conda-forge "${@:2}"
}

# Without Ninja, so that one test builds with make.
mapfile -t wanted < <(names_in quick | grep -vxE 'gcc|cmake|ninja|openssl|raft|llhttp')
apt-get update -qq
packages_for apt "${wanted[@]}" | DEBIAN_FRONTEND=noninteractive xargs apt-get install -qq --no-install-recommends binutils >/dev/null
create /opt/gcc "gcc_impl_linux-64=${minimum[gcc]}" sysroot_linux-64=2.28 "openssl=${minimum[openssl]}.0"
create /opt/cmake "cmake=${minimum[cmake]}"
ln -sf /opt/cmake/bin/{cmake,ctest} /usr/local/bin
export CC=/opt/gcc/bin/x86_64-conda-linux-gnu-gcc CMAKE_PREFIX_PATH=/opt/gcc PKG_CONFIG_PATH=/opt/gcc/lib/pkgconfig
export CFLAGS='-idirafter /usr/include -idirafter /usr/include/x86_64-linux-gnu' CMAKE_LIBRARY_PATH=/usr/lib/x86_64-linux-gnu
export LDFLAGS=-Wl,--allow-shlib-undefined # Debian 11's libraries need its glibc 2.31 at run time.

for name in "${wanted[@]}" openssl; do
    if [ "${kind[$name]}" = module ] && [[ $(pkg-config --modversion "$name"). != "${minimum[$name]}".* ]]; then
        echo "$name is at $(pkg-config --modversion "$name"), so this does not test its minimum, ${minimum[$name]}"
        exit 1
    fi
done

deploy/build.sh quick -DLOQUET_WERROR=ON -DLOQUET_HARDEN=ON -DLOQUET_SYSTEMD=ON -DLOQUET_URING=ON
newest=$(objdump -p build/quick/{server/loquetd,client/cli/loquet} | grep -o 'GLIBC_2[0-9.]*' | sort -V | tail -n 1)
printf '%s\n' "$newest" GLIBC_2.28 | sort -V -C || { echo "the programs need $newest" && exit 1; }
tests/run.sh
