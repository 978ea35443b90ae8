# The pure core of the client: what it asks of whom, and what answers, losses and times mean. No socket, no clock.
add_library(lq_client_core OBJECT
    lq_answer.c lq_ask.c lq_channel.c lq_channels.c lq_core.c lq_deadline.c lq_dial.c lq_instances.c lq_lease.c lq_loss.c
    lq_plan.c lq_received.c lq_render.c lq_secure.c lq_undone.c)
target_include_directories(lq_client_core PUBLIC
    ${PROJECT_SOURCE_DIR}/client/include ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_client_core PUBLIC lq_protocol)
