# The fault layer under data directories, loaded with LD_PRELOAD. It stands in for functions of libc, so their checked
# variants, which the compiler would put in, are left out; and so are sanitizers, which want to be loaded first.
if(LOQUET_SANITIZE)
    return()
endif()
add_library(lqfaults SHARED faults_undo_log.c faults_control.c faults_data.c faults_hooks.c faults_names.c faults_paths.c
                            faults_unsupported.c faults_uring.c)
# Placed after lq_strict and in one piece, so that CMake does not drop any part as a repetition.
add_library(lq_unfortified INTERFACE)
target_compile_options(lq_unfortified INTERFACE "SHELL:-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=0")
target_link_libraries(lqfaults PRIVATE lq_strict lq_unfortified ${CMAKE_DL_LIBS} pthread PkgConfig::URING)

# A clock that the system corrects, loaded in the same way.
add_library(lqslew SHARED slew.c)
target_link_libraries(lqslew PRIVATE lq_strict lq_unfortified)
