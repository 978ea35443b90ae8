# The HTTP lock API and the HTTP code that the admin API shares, without I/O.
# The token file has its own library, because the trust store loads it.
add_library(lq_bearer STATIC lq_bearer_tokens.c)
target_include_directories(lq_bearer PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_bearer PUBLIC lq_session PRIVATE PkgConfig::SODIUM)

add_custom_command(
    OUTPUT lq_openapi.c
    COMMAND ${CMAKE_COMMAND} -DINPUT=${CMAKE_CURRENT_SOURCE_DIR}/openapi.json -DOUTPUT=lq_openapi.c
        -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
    DEPENDS embed.cmake openapi.json
    VERBATIM)
add_library(lq_http STATIC
    lq_http_api.c lq_http_call.c lq_http_call_query.c lq_http_conn.c lq_http_error.c lq_http_grant.c lq_http_head.c
    lq_http_json.c lq_http_outcome.c lq_http_parser.c lq_http_parser_callbacks.c lq_http_response.c lq_http_route.c
    lq_http_session.c lq_http_slots.c lq_http_state.c lq_http_target.c lq_pool_json.c
    ${CMAKE_CURRENT_BINARY_DIR}/lq_openapi.c)
target_link_libraries(lq_http PUBLIC lq_base lq_bearer PkgConfig::JANSSON PRIVATE lq_llhttp PkgConfig::SODIUM)
install(FILES openapi.json DESTINATION ${CMAKE_INSTALL_DATADIR}/loquet)
