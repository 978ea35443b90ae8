# The pure core of the client: what it asks of whom, and what answers, losses and times mean. No socket, no clock.
add_library(lq_client_core OBJECT
    lq_operation_response.c lq_operation.c lq_channel.c lq_channel_pool.c lq_core.c lq_operation_deadline.c lq_dial.c lq_instance_guard.c lq_lease.c lq_channel_failure.c
    lq_renewal_plan.c lq_channel_receive.c lq_operation_encode.c lq_tls_policy.c lq_retry.c)
target_include_directories(lq_client_core PUBLIC
    ${PROJECT_SOURCE_DIR}/client/c/include ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_client_core PUBLIC lq_protocol)
