# Wire and log formats. base/ has the containers and utilities that the server and the client share.
set(include_folders ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/base)

# The syntax of configuration files and durations, for loquetd and loquet.
add_library(lq_conf STATIC base/lq_conf_preprocess.c base/lq_duration.c)
target_include_directories(lq_conf PUBLIC ${include_folders})
target_link_libraries(lq_conf PUBLIC lq_strict)

if(LOQUET_PROGRAMS)
    add_subdirectory(common)
endif()

set(common base/lq_buffer.c base/lq_check.c base/lq_heap.c base/lq_lease_clock.c base/lq_libc.c base/lq_mem.c lq_frame.c
    lq_key.c lq_pool_digest.c lq_run_step.c)

# What the lock table and the sessions need besides. The C client's fake server compiles it too.
set(table lq_command.c lq_entry.c lq_entry_decode.c lq_entry_header.c lq_feature_level.c lq_holder_name.c
    lq_identity_ranking.c lq_quota.c lq_revocation.c base/lq_freelist.c base/lq_map.c)
list(TRANSFORM table PREPEND ${CMAKE_CURRENT_SOURCE_DIR}/)
set(LOQUET_SERVER_PROTOCOL ${table} PARENT_SCOPE)

add_library(lq_protocol STATIC ${common} ${table} lq_peer_hello.c lq_peer_message.c)
target_include_directories(lq_protocol PUBLIC ${include_folders})
target_link_libraries(lq_protocol PUBLIC lq_strict lq_conf PRIVATE lq_unistring)

# The subset that the client library embeds. LOQUET_LIBRARY leaves out the allocation counters of lq_mem.c.
add_library(lq_protocol_client OBJECT ${common} base/lq_duration.c)
target_compile_definitions(lq_protocol_client PRIVATE LOQUET_LIBRARY)
target_include_directories(lq_protocol_client PUBLIC ${include_folders})
target_link_libraries(lq_protocol_client PUBLIC lq_strict PRIVATE lq_unistring)
