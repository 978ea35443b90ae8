# Tests of the client library against a real loquetd, and of its installed form. Tests of the core are in tests/unit.
loquet_build_quickly()
add_library(lq_client_rig STATIC idle_threads.c server_process.c)
target_include_directories(lq_client_rig PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_client_rig PUBLIC lq_test ${CMAKE_DL_LIBS})

# Extra arguments are environment variables. If ctest runs with LQ_TLS=1, all of these tests use TLS.
function(loquet_client_test name library)
    add_executable(test_client_${name} test_${name}.c)
    target_link_libraries(test_client_${name} PRIVATE lq_client_rig ${library})
    loquet_add_test(client client_${name} ${LOQUET_PYTHON} tests.clients.c.with_tls)
    set_tests_properties(unit.client_${name} PROPERTIES ENVIRONMENT "LOQUETD=$<TARGET_FILE:loquetd>;${ARGN}")
endfunction()

loquet_client_test(blocking loquet_client)
loquet_client_test(fork loquet_client)
loquet_client_test(shared_locks_api loquet_client)
loquet_client_test(dns loquet_client)
loquet_client_test(uv_dns loquet_client_uv)
loquet_client_test(threads loquet_client)
target_include_directories(test_client_threads PRIVATE ${PROJECT_SOURCE_DIR}/client/c/blocking)
loquet_client_test(uv loquet_client_uv)
loquet_client_test(uv_fork loquet_client_uv)
loquet_client_test(uv_holders loquet_client_uv)
loquet_client_test(uv_fake_server loquet_client_uv)
loquet_client_test(fake "loquet_client_testing;loquet_client_uv")
loquet_client_test(fake_claims loquet_client_testing)
loquet_client_test(pools_api "loquet_client_testing;loquet_client_uv")
loquet_client_test(elections loquet_client_testing)
loquet_client_test(uv_elections "loquet_client_testing;loquet_client_uv")
loquet_client_test(uv_stalls "loquet_client_testing;loquet_client_uv")
loquet_client_test(tls loquet_client_uv LQ_TLS=1)
loquet_client_test(tls_wire "loquet_client;OpenSSL::SSL" LQ_TLS=1)
string(COMPARE NOTEQUAL "${LOQUET_SANITIZE}" "" is_sanitized)
target_compile_definitions(test_client_tls PRIVATE IS_SANITIZED=${is_sanitized})
add_dependencies(check-client loquetd)

# Only the library without sanitizers is shipped.
if(NOT LOQUET_SANITIZE)
    add_test(NAME unit.client_package
        COMMAND ${PROJECT_SOURCE_DIR}/tests/parts.sh run_pytest tests/clients/c/test_package.py)
    set_tests_properties(unit.client_package PROPERTIES LABELS unit ENVIRONMENT LOQUETD=${CMAKE_BINARY_DIR}/server/loquetd)
endif()

# The multithreaded workload for the fault injection in test_faults.py. It uses only the public headers.
add_executable(lq_users threaded_workload_behaviors.c threaded_workload_history.c threaded_workload_main.c)
target_link_libraries(lq_users PRIVATE lq_strict loquet_client Threads::Threads)

# The workload for test_reconnect_storm.py, in which many clients lose their node at once.
add_executable(lq_crowd reconnect_storm_workload.c)
target_include_directories(lq_crowd PRIVATE ${PROJECT_SOURCE_DIR}/client/c/uv)
target_link_libraries(lq_crowd PRIVATE lq_strict loquet_client_uv)

# tests/cluster/upgrade builds this program with each release's headers. It is compiled here too, so that the static checks see it.
add_library(lq_released_program OBJECT ../../cluster/upgrade/released_program.c)
target_link_libraries(lq_released_program PRIVATE lq_strict loquet_client_uv)
