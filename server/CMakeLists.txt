# The I/O layer around the core: libuv, sockets, files, clocks, configuration and logging. It is split into libraries so that
# tests can link parts of it: the shared base; then TLS, disk, peers and the admin API; the node that combines them; the server.
add_library(lq_base STATIC
    lq_address.c lq_clock.c lq_clock_drift.c lq_eviction.c lq_eviction_log.c lq_file.c lq_handshake_scheduler.c
    lq_listen_socket.c lq_log.c lq_log_rate_limit.c lq_loop_stats.c lq_privileges.c lq_stream.c lq_thread.c lq_web_guard.c
    config/lq_config.c config/lq_config_cluster.c config/lq_config_env.c config/lq_config_file.c config/lq_config_reload.c
    config/lq_option_parse.c
    config/lq_option_quota.c config/lq_option_table.c)
target_include_directories(lq_base PUBLIC ${CMAKE_CURRENT_SOURCE_DIR} ${CMAKE_CURRENT_SOURCE_DIR}/config)
target_link_libraries(lq_base PUBLIC lq_replica PkgConfig::UV Threads::Threads PRIVATE PkgConfig::CONFIG PkgConfig::XXHASH)

if(LOQUET_PLANTED)
    target_sources(lq_base PRIVATE lq_test_hooks.c)
endif()

add_subdirectory(http)
add_subdirectory(tls)
add_subdirectory(disk)
add_subdirectory(peers)
add_subdirectory(admin)
add_subdirectory(node)

add_library(lq_server STATIC
    lq_client_conn.c lq_client_listener.c lq_client_protocol.c lq_client_strangers.c lq_reload_request.c lq_sd_notify.c
    lq_server.c lq_server_reload.c lq_server_admin_adapter.c lq_server_http_adapter.c lq_server_quota.c
    lq_server_revocations.c lq_server_start.c lq_server_stop.c lq_server_tls_config.c lq_token_reserve.c)
target_link_libraries(lq_server PUBLIC lq_node PRIVATE PkgConfig::SYSTEMD)

add_executable(loquetd main.c)
target_link_libraries(loquetd PRIVATE lq_server)
install(TARGETS loquetd RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
