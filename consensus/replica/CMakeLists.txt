# A cluster node without I/O. This is the only library that uses libraft.
add_library(lq_replica STATIC
    lq_apply.c lq_apply_entry.c lq_boot_history.c lq_boot_number.c lq_cluster_backend.c lq_cluster_clock.c
    lq_cluster_creation.c lq_commit_window.c lq_dead_origins.c lq_disaster_recovery.c lq_drop_budget.c lq_effects.c
    lq_engine.c lq_engine_accessors.c lq_engine_membership.c lq_engine_receive.c lq_engine_send.c lq_entry_builder.c
    lq_expire_before_command.c lq_election.c lq_ballots.c
    lq_feature_levels.c lq_leader.c lq_leadership_transfer.c lq_log_store.c lq_members.c
    lq_libraft_fields.c lq_libraft_heap.c lq_libraft_probe.c lq_send_window.c lq_snapshot_sender.c lq_member_replacement.c
    lq_membership_change.c lq_peer_dispatch.c lq_peer_rtt.c lq_peers.c lq_proposer.c lq_proposer_readiness.c
    lq_proposer_requests.c lq_quarantine.c lq_raftlog.c lq_replica.c lq_replica_disk_events.c lq_replica_start.c
    lq_replica_status.c lq_revocation_log.c lq_rollback_detection.c lq_snapfile.c lq_snapshot_load.c lq_snapshot_transfer.c
    lq_snapshotter.c lq_startup_recovery.c
    lq_health.c lq_peer_reports.c lq_sync_times.c lq_timeouts.c lq_token_floor.c)
target_include_directories(lq_replica PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_replica PUBLIC lq_session lq_journal PRIVATE lq_libraft PkgConfig::LZ4 PkgConfig::XXHASH)
