# The on-disk format of the write-ahead log: encoding, and scanning at startup.
add_library(lq_journal STATIC
    lq_journal_writer.c lq_journal_error_text.c lq_journal_record.c lq_journal_scan.c lq_journal_sector.c
    lq_journal_salvage.c lq_journal_state.c)
target_include_directories(lq_journal PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_journal PUBLIC lq_protocol PRIVATE PkgConfig::XXHASH)
