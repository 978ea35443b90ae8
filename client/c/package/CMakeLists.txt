# Installs the headers and the pkg-config and CMake package files. The installed tree is relocatable.
include(CMakePackageConfigHelpers)

set(LOQUET_CMAKE_DIR ${CMAKE_INSTALL_LIBDIR}/cmake/loquet)
set(LOQUET_PC_DIR ${CMAKE_INSTALL_LIBDIR}/pkgconfig)
file(RELATIVE_PATH LOQUET_PC_TO_PREFIX /prefix/${LOQUET_PC_DIR} /prefix)

# Only the static libraries need these. "Requires.private" would make pkg-config demand OpenSSL's headers of every user.
set(LOQUET_TLS_LIBS "")
if(LOQUET_OPENSSL_FOUND)
    set(LOQUET_TLS_LIBS "-lssl -lcrypto")
    find_package(PkgConfig QUIET)
    if(PkgConfig_FOUND)
        pkg_check_modules(LOQUET_LIBSSL QUIET libssl)
    endif()
    set(LOQUET_TLS_STATIC_LIBS ${LOQUET_TLS_LIBS})
    if(LOQUET_LIBSSL_FOUND)
        list(JOIN LOQUET_LIBSSL_STATIC_LIBRARIES " -l" LOQUET_TLS_STATIC_LIBS)
        string(PREPEND LOQUET_TLS_STATIC_LIBS -l)
    endif()
endif()

set(modules loquet loquet-testing)
set(headers ../include/loquet.h ../include/loquet_election.h ../include/loquet_set.h ../include/loquet_testing.h)
set(archives loquet_client loquet_client_testing)
set(shared loquet_shared loquet_shared_testing)
if(UV_FOUND)
    list(APPEND modules loquet-uv)
    list(APPEND headers ../include/loquet_uv.h)
    list(APPEND archives loquet_client_uv)
    list(APPEND shared loquet_shared_uv)
endif()
install(TARGETS ${archives} ARCHIVE DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(TARGETS ${shared} LIBRARY DESTINATION ${CMAKE_INSTALL_LIBDIR})
install(FILES ${headers} DESTINATION ${CMAKE_INSTALL_INCLUDEDIR})

foreach(name ${modules})
    configure_file(${name}.pc.in ${name}.pc @ONLY)
    install(FILES ${CMAKE_CURRENT_BINARY_DIR}/${name}.pc DESTINATION ${LOQUET_PC_DIR})
endforeach()

configure_package_config_file(loquetConfig.cmake.in loquetConfig.cmake INSTALL_DESTINATION ${LOQUET_CMAKE_DIR}
    PATH_VARS CMAKE_INSTALL_LIBDIR CMAKE_INSTALL_INCLUDEDIR)
write_basic_package_version_file(loquetConfigVersion.cmake COMPATIBILITY SameMajorVersion)
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/loquetConfig.cmake ${CMAKE_CURRENT_BINARY_DIR}/loquetConfigVersion.cmake
    DESTINATION ${LOQUET_CMAKE_DIR})

# LTO bytecode breaks linking with any other gcc version. The archives also contain regular object code.
if(LOQUET_LTO AND CMAKE_C_COMPILER_ID STREQUAL GNU)
    install(CODE "set(objcopy \"${CMAKE_OBJCOPY}\")" CODE [[
        foreach(file ${CMAKE_INSTALL_MANIFEST_FILES})
            if(file MATCHES "/libloquet(_uv|_testing)?\\.a$")
                execute_process(COMMAND ${objcopy} -R .gnu.lto_* -R .gnu.debuglto_* "$ENV{DESTDIR}${file}" COMMAND_ERROR_IS_FATAL ANY)
            endif()
        endforeach()]])
endif()
