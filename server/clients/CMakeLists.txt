# The client ports and their connections.
add_library(lq_clients STATIC
    lq_clients.c lq_client_conn.c lq_client_listener.c lq_client_liveness.c lq_client_protocol.c lq_client_strangers.c)
target_include_directories(lq_clients PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_clients PUBLIC lq_base lq_http lq_tls)
