# The sans-I/O core of the client, without sockets or clocks. lq_core_impl.h describes its layers.
add_library(lq_client_core OBJECT
    lq_channel.c lq_channel_assign.c lq_channel_failure.c lq_channel_pool.c lq_channel_receive.c lq_core.c lq_dial.c
    lq_split_brain_guard.c lq_lease.c lq_operation.c lq_operation_deadline.c lq_operation_encode.c
    lq_operation_response.c lq_operation_submit.c lq_renewal_plan.c lq_retry.c lq_dial_race.c
    lq_stagger.c lq_stall.c lq_tls_backoff.c lq_campaign.c lq_channel_watches.c lq_client_watch.c lq_key_set.c
    lq_key_state.c lq_attempts.c lq_abandon.c lq_channel_liveness.c lq_background_release.c lq_first_contact.c
    lq_core_io.c lq_core_timers.c)
target_include_directories(lq_client_core PUBLIC
    ${PROJECT_SOURCE_DIR}/client/c/include ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_client_core PUBLIC lq_protocol)
