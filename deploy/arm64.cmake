# Toolchain for cross-compiling to arm64 on Debian. deploy/install-deps.sh arm64 installs what it needs.
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR aarch64)
set(CMAKE_C_COMPILER aarch64-linux-gnu-gcc)
set(PKG_CONFIG_EXECUTABLE /usr/bin/aarch64-linux-gnu-pkg-config CACHE FILEPATH "pkg-config for arm64")
# The build runs the programs to generate man pages and shell completions.
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-aarch64)
