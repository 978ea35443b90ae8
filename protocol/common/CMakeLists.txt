# What loquetd and loquet share, apart from the formats. The client library uses none of it.
# It does not link lq_protocol, because loquet gets lq_check.c and lq_mem.c from the client library.
add_library(lq_common STATIC lq_conf_file.c lq_json.c lq_nearest.c lq_run_json.c lq_secret.c lq_wrap.c)
target_include_directories(lq_common PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_common PUBLIC lq_conf PkgConfig::JANSSON PRIVATE PkgConfig::CONFIG)
