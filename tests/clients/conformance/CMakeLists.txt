# The conformance driver for libloquet; see tests/clients/conformance/README.md.
add_executable(lq_conformance drivers/c/commands.c drivers/c/elections.c drivers/c/line_protocol.c drivers/c/main.c
    drivers/c/measurements.c)
target_link_libraries(lq_conformance PRIVATE lq_strict loquet_client Threads::Threads)
