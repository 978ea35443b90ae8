# A cluster node: connects the Raft replica to the disk, the peer links and the admin API.
add_library(lq_node STATIC lq_node.c lq_node_addresses.c lq_node_cluster_identity.c lq_node_effects.c
    lq_node_old_cluster_probes.c lq_node_rejoin.c lq_node_stats.c lq_node_start.c lq_node_status.c lq_node_volume.c)
target_include_directories(lq_node PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_node PUBLIC lq_base lq_replica lq_disk lq_peers lq_admin)
