# The pure core of a node of a cluster. The only place that knows raft; simple mode links without it.
add_library(lq_replica STATIC
    lq_raftlog.c lq_cluster_clock.c lq_members.c lq_snapfile.c lq_restored.c
    lq_effects.c lq_store.c lq_recovery.c lq_replay.c lq_rebirth.c
    lq_engine.c lq_engine_change.c lq_engine_read.c lq_engine_receive.c lq_engine_send.c
    lq_replica.c lq_replica_start.c lq_replica_status.c lq_skip.c lq_levels.c lq_creation.c lq_quarantine.c
    lq_life.c lq_boots.c lq_lives.c lq_replica_disk.c lq_peers.c lq_reach.c lq_receive.c lq_apply.c
    lq_home.c lq_home_ready.c lq_home_requests.c lq_home_backend.c lq_leader.c lq_propose.c lq_expiry.c lq_snapshots.c lq_transfer.c lq_change.c)
target_include_directories(lq_replica PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_replica PUBLIC lq_consensus PRIVATE lq_libraft PkgConfig::LZ4 PkgConfig::XXHASH)
