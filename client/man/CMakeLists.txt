# The man pages, made of what the programs and headers say of themselves. They need Python only for being made.
find_package(Python3 COMPONENTS Interpreter)
if(NOT Python3_Interpreter_FOUND)
    message(STATUS "No man pages: they are made with Python 3 (Debian package python3)")
    return()
endif()

set(headers ${CMAKE_CURRENT_SOURCE_DIR}/../c/include/loquet.h ${CMAKE_CURRENT_SOURCE_DIR}/../c/include/loquet_uv.h
    ${CMAKE_CURRENT_SOURCE_DIR}/../c/include/loquet_testing.h ${CMAKE_CURRENT_SOURCE_DIR}/../c/include/loquet_election.h
    ${CMAKE_CURRENT_SOURCE_DIR}/../c/include/loquet_set.h)
list(JOIN CMAKE_CROSSCOMPILING_EMULATOR " " emulator)
set(script ${CMAKE_CURRENT_SOURCE_DIR}/make_man.py)
set(pages ${CMAKE_CURRENT_BINARY_DIR}/pages)
set(server none)
if(LOQUET_SERVER)
    set(server $<TARGET_FILE:loquetd>)
endif()
add_custom_command(OUTPUT ${pages}/made
    COMMAND ${CMAKE_COMMAND} -E rm -rf ${pages}
    COMMAND ${CMAKE_COMMAND} -E env "LOQUET_EMULATOR=${emulator}" ${Python3_EXECUTABLE} -B ${script} ${pages} ${PROJECT_VERSION}
            $<TARGET_FILE:loquet> ${server} ${headers}
    COMMAND ${CMAKE_COMMAND} -E touch ${pages}/made
    DEPENDS loquet $<TARGET_NAME_IF_EXISTS:loquetd> ${script} ${headers} VERBATIM)
add_custom_target(loquet_man ALL DEPENDS ${pages}/made)
install(DIRECTORY ${pages}/ DESTINATION ${CMAKE_INSTALL_MANDIR} PATTERN made EXCLUDE)
