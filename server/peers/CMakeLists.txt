# Links with the other nodes.
add_library(lq_peers STATIC lq_contest.c lq_conn.c lq_conn_read.c lq_dialler.c lq_greet.c lq_links.c lq_outqueue.c lq_port.c
    lq_links_tls.c lq_probe.c lq_question.c lq_resolver.c lq_verdict.c)
target_include_directories(lq_peers PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_peers PUBLIC lq_tls lq_replica)
