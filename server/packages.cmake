# System dependencies of the server and the CLI, each with the oldest tested version.
find_package(PkgConfig REQUIRED)
# Requires a pkg-config module. Optional extra arguments explain the minimum version in the error message.
function(loquet_require name module version package)
    pkg_check_modules(${name} IMPORTED_TARGET GLOBAL "${module}>=${version}")
    if(NOT ${name}_FOUND)
        message(FATAL_ERROR "Loquet needs ${module} ${version} or later (Debian package ${package}). "
                            ${ARGN} "Run ./deploy/install-deps.sh, or install ${package} by other means. "
                            "-DLOQUET_SERVER=OFF builds only the client library, which does not need it.")
    endif()
endfunction()
loquet_require(UV libuv 1.44 libuv1-dev)
loquet_require(SODIUM libsodium 1.0.18 libsodium-dev)
loquet_require(XXHASH libxxhash 0.8.0 libxxhash-dev)
loquet_require(CONFIG libconfig 1.5 libconfig-dev)
loquet_require(JANSSON jansson 2.13 libjansson-dev)
loquet_require(SYSTEMD libsystemd 252 libsystemd-dev)
loquet_require(GNUTLS gnutls 3.7 libgnutls28-dev)
loquet_require(URING liburing 2.3 liburing-dev)
loquet_require(LZ4 liblz4 1.9 liblz4-dev)
if(LOQUET_CLIENT)
    loquet_require(CURL libcurl 7.87 libcurl4-openssl-dev)
endif()

# Debian 13 has llhttp as a library. Debian 12 has only its C sources, in the package node-llhttp, which
# deploy/install-deps.sh unpacks under /usr/local.
find_library(LLHTTP_LIBRARY llhttp)
if(LLHTTP_LIBRARY)
    find_path(LLHTTP_INCLUDE llhttp.h PATH_SUFFIXES llhttp REQUIRED)
    add_library(lq_llhttp INTERFACE)
    target_link_libraries(lq_llhttp INTERFACE ${LLHTTP_LIBRARY})
    target_include_directories(lq_llhttp SYSTEM INTERFACE ${LLHTTP_INCLUDE})
else()
    find_path(LLHTTP_SHARE llhttp/llhttp.c PATHS /usr/share /usr/local/share NO_DEFAULT_PATH NO_CMAKE_FIND_ROOT_PATH)
    if(NOT LLHTTP_SHARE)
        message(FATAL_ERROR "Loquet needs llhttp 8.1 or later (Debian package libllhttp-dev, or node-llhttp on Debian 12). "
                            "Run ./deploy/install-deps.sh, or install llhttp by other means. "
                            "-DLOQUET_SERVER=OFF builds only the client library, which does not need it.")
    endif()
    add_library(lq_llhttp STATIC ${LLHTTP_SHARE}/llhttp/api.c ${LLHTTP_SHARE}/llhttp/http.c ${LLHTTP_SHARE}/llhttp/llhttp.c)
    target_include_directories(lq_llhttp SYSTEM PUBLIC ${LLHTTP_SHARE}/include/llhttp)
    target_compile_definitions(lq_llhttp PUBLIC LLHTTP_STRICT_MODE=1)
    # It gets the same sanitizers and hardening as Loquet's own code, but no warnings.
    target_link_libraries(lq_llhttp PRIVATE lq_strict)
    target_compile_options(lq_llhttp PRIVATE -w)
endif()

add_library(lq_libraft INTERFACE)
if(LOQUET_RAFT_PREFIX)
    if(NOT EXISTS ${LOQUET_RAFT_PREFIX}/lib/libraft.a)
        message(FATAL_ERROR "LOQUET_RAFT_PREFIX is set, but ${LOQUET_RAFT_PREFIX}/lib/libraft.a does not exist.")
    endif()
    target_include_directories(lq_libraft SYSTEM INTERFACE ${LOQUET_RAFT_PREFIX}/include)
    target_link_libraries(lq_libraft INTERFACE ${LOQUET_RAFT_PREFIX}/lib/libraft.a)
else()
    loquet_require(RAFT raft 0.22.1 libraft-dev
        "Version 0.15, which Debian 12 has, commits entries of older terms by counting replicas, so it can lose "
        "an acknowledged lock. Debian 12 has a newer one in bookworm-backports. ")
    target_link_libraries(lq_libraft INTERFACE PkgConfig::RAFT)
endif()
