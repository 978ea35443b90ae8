# lq_test: the random number generator, seeds and main() of the C tests, built on Check.
add_library(lq_test STATIC lq_junit.c lq_test.c lq_test_main.c)
target_include_directories(lq_test PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_test PUBLIC lq_strict PkgConfig::CHECK)

# lq_props: a generator of protocol frames, and property checks for arbitrary byte streams.
add_library(lq_props STATIC lq_frame_properties.c)
target_link_libraries(lq_props PUBLIC lq_test lq_protocol)
