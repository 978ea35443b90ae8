# The deterministic core: no sockets, files, clocks, threads or random numbers.
add_subdirectory(table)
add_subdirectory(session)
add_subdirectory(journal)
add_subdirectory(replica)
