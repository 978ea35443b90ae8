# The pure heart: no socket, file, clock, thread or random number.
add_library(lq_consensus STATIC
    lq_map.c lq_deadlines.c lq_pool.c
    lq_table.c lq_table_read.c lq_table_free.c lq_prefetch.c lq_lock.c lq_grant.c lq_shared_holders.c lq_wait_queue.c lq_name_intern.c
    lq_origin.c lq_cluster_instance.c lq_digest.c lq_snapshot_write.c lq_snapshot_read.c
    lq_listing.c lq_prefix_search.c lq_monitor.c lq_history.c lq_hot_keys.c lq_histogram.c
    lq_journal_encode.c lq_journal_fault.c lq_journal_record.c lq_journal_scan.c lq_journal_sector.c lq_journal_state.c
    lq_local_backend.c lq_acl.c lq_session_acl.c
    lq_outbuf.c lq_session.c lq_session_notifications.c lq_caller.c lq_request.c lq_request_lifecycle.c lq_force_release.c lq_hub.c)
target_include_directories(lq_consensus PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_consensus PUBLIC lq_protocol PRIVATE PkgConfig::SODIUM PkgConfig::XXHASH)

# Above all of this, and apart from it: simple mode links without it.
add_subdirectory(replica)
