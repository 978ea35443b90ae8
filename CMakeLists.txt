cmake_minimum_required(VERSION 3.25)
# A release also changes the version in loquet.h, both package.json files, client/node/package-lock.json,
# client/java/pom.xml, the Python client's __init__.py, Chart.yaml and the image tag in deploy/kubernetes/README.md.
project(loquet VERSION 0.5.0 LANGUAGES C DESCRIPTION "A lock service: fair queues, leases, fencing tokens")

set(CMAKE_C_STANDARD 11)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

# As a subproject (add_subdirectory, FetchContent), Loquet provides only the client library, and builds only the targets that
# are linked. The parent project controls the build type and the installation.
set(LOQUET_UNLESS_LINKED EXCLUDE_FROM_ALL)
if(PROJECT_IS_TOP_LEVEL)
    set(LOQUET_UNLESS_LINKED)
    if(NOT CMAKE_BUILD_TYPE)
        set(CMAKE_BUILD_TYPE RelWithDebInfo)
    endif()
    include(GNUInstallDirs)
    include(CheckPIESupported)
    check_pie_supported(LANGUAGES C)
endif()

set(LOQUET_SANITIZE "" CACHE STRING "Sanitizers, as given to -fsanitize= (address,undefined or thread)")
option(LOQUET_HARDEN "Enable the hardening flags of a release build" OFF)
option(LOQUET_LTO "Enable link-time optimization" OFF)
option(LOQUET_COVERAGE "Measure line coverage (gcov)" OFF)
option(LOQUET_FUZZ "Build the libFuzzer targets (needs clang)" OFF)
option(LOQUET_SERVER "Build the server and the CLI; if OFF, build only the client library" ${PROJECT_IS_TOP_LEVEL})
option(LOQUET_CLIENT "Build the client library and the CLI" ON)
set(LOQUET_TLS AUTO CACHE STRING "TLS support in a client-only build: ON, OFF, or AUTO (if OpenSSL 3 is found)")
option(LOQUET_TESTS "Build the tests" ${LOQUET_SERVER})
option(LOQUET_BENCH "Build the load generator (needs hiredis and nghttp2)" OFF)
option(LOQUET_PLANTED "Compile in mutants (deliberate bugs) to verify that the tests detect them (tests/sim)" OFF)
option(LOQUET_WERROR "Treat warnings as errors, as tests/run.sh --all does" OFF)
set(LOQUET_RAFT_PREFIX "" CACHE PATH
    "Prefix of a static libraft, with include/raft.h and lib/libraft.a; if empty, use the system library")

# ---- Warnings and code generation: every Loquet target links lq_strict.
add_library(lq_strict INTERFACE)
target_compile_options(lq_strict INTERFACE
    -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wstrict-prototypes
    -Wmissing-prototypes -Wpointer-arith -Wcast-qual -Wwrite-strings -Wundef -Wformat=2 -Wvla
    -Wswitch-enum -Wnull-dereference -fno-common -fno-strict-overflow)
target_compile_definitions(lq_strict INTERFACE _GNU_SOURCE LOQUET_VERSION="${PROJECT_VERSION}")

# Adds each of the given flags that the compiler supports on the target architecture.
include(CheckCompilerFlag)
function(loquet_add_supported_flags)
    set(CMAKE_REQUIRED_FLAGS -Werror) # clang only warns about some flags that it ignores
    foreach(flag ${ARGN})
        string(MAKE_C_IDENTIFIER "LOQUET_HAS${flag}" is_supported)
        check_compiler_flag(C ${flag} ${is_supported})
        if(${is_supported})
            target_compile_options(lq_strict INTERFACE ${flag})
        endif()
    endforeach()
endfunction()

if(LOQUET_LTO)
    # On x86, gcc would otherwise clear and copy small structs and keys with string instructions, which have a high startup cost.
    loquet_add_supported_flags(-mstringop-strategy=libcall)
endif()
if(LOQUET_WERROR)
    target_compile_options(lq_strict INTERFACE -Werror)
endif()
if(LOQUET_PLANTED)
    target_compile_definitions(lq_strict INTERFACE LOQUET_PLANTED)
endif()
if(LOQUET_SANITIZE)
    target_compile_options(lq_strict INTERFACE -fsanitize=${LOQUET_SANITIZE} -fno-omit-frame-pointer
        -fno-sanitize-recover=all)
    target_link_options(lq_strict INTERFACE -fsanitize=${LOQUET_SANITIZE})
    target_compile_definitions(lq_strict INTERFACE LOQUET_FREES_ALL)
endif()
if(LOQUET_HARDEN)
    target_compile_options(lq_strict INTERFACE -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3)
    loquet_add_supported_flags(-fstack-protector-strong -fstack-clash-protection -fcf-protection -mbranch-protection=standard)
    target_link_options(lq_strict INTERFACE -Wl,-z,relro,-z,now -Wl,-z,noexecstack)
endif()
if(LOQUET_LTO)
    set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
    if(CMAKE_C_COMPILER_ID STREQUAL GNU)
        # Fat objects also contain ordinary code, so that the unit tests can link without LTO.
        set(CMAKE_C_COMPILE_OPTIONS_IPO -flto=auto -ffat-lto-objects)
    endif()
endif()
# Turns LTO off for the directory's remaining targets. With LTO, each test program compiles its libraries again.
macro(loquet_link_quickly)
    if(CMAKE_INTERPROCEDURAL_OPTIMIZATION AND CMAKE_C_COMPILER_ID STREQUAL GNU)
        set(CMAKE_INTERPROCEDURAL_OPTIMIZATION OFF)
        add_link_options(-fno-lto)
    endif()
endmacro()
# Lowers the optimization level in a directory of many small test programs, which would otherwise dominate the build time.
# The libraries that they link stay optimized.
macro(loquet_build_quickly)
    if(CMAKE_INTERPROCEDURAL_OPTIMIZATION AND CMAKE_C_COMPILER_ID STREQUAL GNU)
        loquet_link_quickly()
        add_compile_options(-Og -g1)
    elseif(LOQUET_SANITIZE)
        add_compile_options(-O0)
    endif()
endmacro()
if(LOQUET_COVERAGE)
    target_compile_options(lq_strict INTERFACE --coverage -O0)
    target_link_options(lq_strict INTERFACE --coverage)
endif()
if(LOQUET_FUZZ)
    if(NOT CMAKE_C_COMPILER_ID MATCHES "Clang")
        message(FATAL_ERROR "LOQUET_FUZZ needs clang: configure with -DCMAKE_C_COMPILER=clang (preset fuzz)")
    endif()
    target_compile_options(lq_strict INTERFACE -fsanitize=fuzzer-no-link)
endif()

if(LOQUET_TESTS AND NOT LOQUET_SERVER)
    message(FATAL_ERROR "The tests need the server: LOQUET_SERVER=OFF requires LOQUET_TESTS=OFF")
endif()

# ---- Dependencies, each with the oldest tested version. ./deploy/install-deps.sh installs them.
set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON) # a parent project must link them along with the library
find_package(Threads REQUIRED)
find_library(UNISTRING_LIBRARY unistring)
find_path(UNISTRING_INCLUDE unistr.h)
if(NOT UNISTRING_LIBRARY OR NOT UNISTRING_INCLUDE)
    message(FATAL_ERROR "Loquet needs libunistring (Debian package libunistring-dev). "
                        "Run ./deploy/install-deps.sh, or: apt-get install libunistring-dev")
endif()
add_library(lq_unistring INTERFACE)
target_include_directories(lq_unistring SYSTEM INTERFACE ${UNISTRING_INCLUDE})
target_link_libraries(lq_unistring INTERFACE ${UNISTRING_LIBRARY})

set(LOQUET_OPENSSL_FOUND FALSE)
if(LOQUET_TLS OR LOQUET_SERVER)
    find_package(OpenSSL 3 QUIET)
    if(OpenSSL_FOUND AND TARGET OpenSSL::SSL)
        set(LOQUET_OPENSSL_FOUND TRUE)
    elseif(LOQUET_TLS MATCHES "^(AUTO|auto)$" AND NOT LOQUET_SERVER)
        message(STATUS "libloquet is built without TLS: OpenSSL 3 was not found")
    else()
        message(FATAL_ERROR "Loquet needs OpenSSL 3 for TLS (Debian package libssl-dev). "
                            "Run ./deploy/install-deps.sh, or: apt-get install libssl-dev")
    endif()
endif()

if(LOQUET_SERVER)
    include(server/packages.cmake)
else()
    find_package(PkgConfig)
    if(PkgConfig_FOUND)
        pkg_check_modules(UV IMPORTED_TARGET GLOBAL libuv>=1.44)
    endif()
    if(NOT UV_FOUND)
        message(STATUS "Skipping loquet::uv (the libuv client): pkg-config did not find libuv 1.44 or later")
    endif()
endif()

# ---- Layers. A layer's headers are visible only to targets that link it, so an include that points
# upward or sideways does not compile. tests/static/check_layers.py lists the layers.
add_subdirectory(protocol ${LOQUET_UNLESS_LINKED})
if(LOQUET_SERVER)
    add_subdirectory(consensus)
    add_subdirectory(server)
endif()
if(LOQUET_CLIENT)
    add_subdirectory(client ${LOQUET_UNLESS_LINKED})
endif()
if(LOQUET_TESTS)
    enable_testing()
    add_subdirectory(tests)
endif()
