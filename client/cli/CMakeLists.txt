# The command line: one file per command (cmd_*.c) behind the table in main.c. What needs no process, socket or terminal
# is a library of its own, so that tests can link it.
add_library(lq_cli_core STATIC lq_backup_verify.c lq_top_view.c lq_columns.c lq_health.c lq_init_plan.c lq_latency.c lq_lock_tables.c lq_number.c lq_query.c
    lq_status_json.c lq_security_report.c lq_locks_json.c lq_min_hold.c lq_loss_reason.c lq_safe_text.c lq_holder_format.c lq_format.c)
target_include_directories(lq_cli_core PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_cli_core PUBLIC loquet_client lq_conf PkgConfig::JANSSON PRIVATE lq_unistring PkgConfig::LZ4 PkgConfig::XXHASH)

add_executable(loquet
    main.c cmd_acquire.c cmd_bench.c cmd_cluster.c cmd_cluster_init.c cmd_completion.c cmd_fence.c cmd_force_release.c cmd_locks.c cmd_member.c
    cmd_ping.c cmd_release.c cmd_renew.c cmd_run.c cmd_show.c cmd_snapshot.c cmd_status.c cmd_top.c cmd_version.c cmd_who.c cmd_why.c
    lq_args.c lq_single_request.c lq_conf_file.c lq_temp_file.c lq_exit.c lq_fence.c lq_download.c lq_flags.c lq_frontend.c lq_process_group.c lq_help.c lq_http.c lq_supervisor.c
    lq_supervisor_lock.c lq_descendants.c lq_server_nonce.c lq_member_change.c lq_output.c lq_failure.c lq_run.c lq_screen.c lq_client_name.c lq_settings.c
    lq_retention.c lq_signals.c lq_node_selector.c lq_status_poll.c lq_report.c lq_cli_tls.c lq_tty.c lq_blocking_request.c lq_server_addresses.c)
target_link_libraries(loquet PRIVATE lq_cli_core PkgConfig::CONFIG PkgConfig::CURL OpenSSL::SSL PkgConfig::XXHASH)
install(TARGETS loquet RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})

# Completion, printed by the program itself, to where the shells look.
if(NOT can_run_programs)
    return()
endif()
function(loquet_completion shell file folder)
    add_custom_command(OUTPUT completion/${file}
        COMMAND ${CMAKE_COMMAND} -E make_directory completion
        COMMAND loquet completion ${shell} > completion/${file}
        DEPENDS loquet VERBATIM)
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/completion/${file} DESTINATION ${CMAKE_INSTALL_DATADIR}/${folder})
endfunction()
loquet_completion(bash loquet bash-completion/completions)
loquet_completion(zsh _loquet zsh/site-functions)
add_custom_target(loquet_completions ALL DEPENDS
    ${CMAKE_CURRENT_BINARY_DIR}/completion/loquet ${CMAKE_CURRENT_BINARY_DIR}/completion/_loquet)
