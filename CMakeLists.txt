cmake_minimum_required(VERSION 3.25)
# The version lives here and nowhere else.
project(loquet VERSION 0.2.0 LANGUAGES C DESCRIPTION "A lock service: fair queues, leases, fencing tokens")

set(CMAKE_C_STANDARD 11)
set(CMAKE_C_EXTENSIONS ON)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_POSITION_INDEPENDENT_CODE ON)

# Inside of another project (add_subdirectory, FetchContent) this is the client library alone, built as far as it is linked:
# how programs are built and what is installed is for that project to say.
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
option(LOQUET_HARDEN "Hardening flags of a release build" OFF)
option(LOQUET_LTO "Optimise across files when linking" OFF)
option(LOQUET_COVERAGE "Count executed lines (gcov)" OFF)
option(LOQUET_FUZZ "Build the libFuzzer targets (needs clang)" OFF)
option(LOQUET_SERVER "Build the server and the command line; off: the client library alone" ${PROJECT_IS_TOP_LEVEL})
option(LOQUET_CLIENT "Build the client library and command line" ON)
option(LOQUET_TESTS "Build the tests" ${LOQUET_SERVER})
option(LOQUET_BENCH "Build the load generator (needs hiredis and nghttp2)" OFF)
option(LOQUET_PLANTED "Faults that can be planted, to show that tests find them (tests/sim)" OFF)
option(LOQUET_WERROR "Treat warnings as errors" OFF)
set(LOQUET_RAFT_PREFIX "" CACHE PATH
    "Folder of a static libraft, as tests/sim/raft_assertions.sh makes it; empty: the system's library")

# ---- Warnings and code generation: every target of ours links lq_strict.
add_library(lq_strict INTERFACE)
target_compile_options(lq_strict INTERFACE
    -Wall -Wextra -Wpedantic -Wshadow -Wconversion -Wsign-conversion -Wstrict-prototypes
    -Wmissing-prototypes -Wpointer-arith -Wcast-qual -Wwrite-strings -Wundef -Wformat=2 -Wvla
    -Wswitch-enum -Wnull-dereference -fno-common -fno-strict-overflow)
target_compile_definitions(lq_strict INTERFACE _GNU_SOURCE LOQUET_VERSION="${PROJECT_VERSION}")
if(LOQUET_LTO AND CMAKE_C_COMPILER_ID STREQUAL GNU AND CMAKE_SYSTEM_PROCESSOR STREQUAL x86_64)
    # gcc would clear and copy small structs and keys with string instructions, which take long to start.
    target_compile_options(lq_strict INTERFACE -mstringop-strategy=libcall)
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
    target_compile_options(lq_strict INTERFACE -U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3
        -fstack-protector-strong -fstack-clash-protection -fcf-protection)
    target_link_options(lq_strict INTERFACE -Wl,-z,relro,-z,now -Wl,-z,noexecstack)
endif()
if(LOQUET_LTO)
    set(CMAKE_INTERPROCEDURAL_OPTIMIZATION ON)
    if(CMAKE_C_COMPILER_ID STREQUAL GNU)
        # Programs that are linked without it (the many unit tests) find plain code, too.
        set(CMAKE_C_COMPILE_OPTIONS_IPO -flto=auto -ffat-lto-objects)
    endif()
endif()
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
    message(FATAL_ERROR "The tests need the server: LOQUET_SERVER=OFF goes with LOQUET_TESTS=OFF")
endif()

# ---- Dependencies, each with the oldest version that was tried. ./deploy/install-deps.sh installs them.
set(CMAKE_FIND_PACKAGE_TARGETS_GLOBAL ON) # a program of another project links them with the library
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

if(LOQUET_SERVER)
    include(server/packages.cmake)
else()
    find_package(PkgConfig)
    if(PkgConfig_FOUND)
        pkg_check_modules(UV IMPORTED_TARGET GLOBAL libuv>=1.44)
    endif()
    if(NOT UV_FOUND)
        message(STATUS "No loquet::uv, the client for programs with a libuv loop: pkg-config finds no libuv 1.44 or later")
    endif()
endif()

# ---- Layers. A layer's headers are visible only to targets that link it, so an include that points
# upward or sideways does not compile: server -> consensus -> protocol <- client.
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
