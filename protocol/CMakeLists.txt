# What loquetd and loquet share beyond the protocol: the form of their configuration files, and of times in them.
add_library(lq_conf STATIC lq_conf.c lq_duration.c)
target_include_directories(lq_conf PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_conf PUBLIC lq_strict)

add_library(lq_protocol STATIC lq_check.c lq_mem.c lq_heap.c lq_buffer.c lq_key.c lq_name.c lq_frame.c
            lq_entry.c lq_feature_level.c lq_message.c lq_message_hello.c lq_lease_clock.c)
target_include_directories(lq_protocol PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_protocol PUBLIC lq_strict lq_conf PRIVATE lq_unistring)

if(LOQUET_PLANTED)
    target_sources(lq_protocol PRIVATE lq_planted.c)
endif()

# What the client library has inside: the same without any state (lq_mem.c).
add_library(lq_protocol_client OBJECT lq_check.c lq_mem.c lq_heap.c lq_buffer.c lq_key.c lq_frame.c
            lq_duration.c lq_lease_clock.c)
target_compile_definitions(lq_protocol_client PRIVATE LOQUET_LIBRARY)
if(LOQUET_PLANTED)
    target_sources(lq_protocol_client PRIVATE lq_planted.c)
endif()
target_include_directories(lq_protocol_client PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_protocol_client PUBLIC lq_strict PRIVATE lq_unistring)
