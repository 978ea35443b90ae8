# Example programs for users to copy. tests/clients/c/test_examples.py runs them.
loquet_require(SQLITE sqlite3 3.40 libsqlite3-dev)
loquet_build_quickly()
foreach(name worker election leader fenced slots)
    add_executable(example_${name} ${name}.c)
    set_target_properties(example_${name} PROPERTIES OUTPUT_NAME ${name})
    target_link_libraries(example_${name} PRIVATE lq_strict loquet_client)
endforeach()
target_link_libraries(example_fenced PRIVATE PkgConfig::SQLITE)
