# Installs the setup tools, as the component "tools". The Debian packages lay them out differently.
set(folder lib/loquet-tools)
file(GLOB scripts CONFIGURE_DEPENDS setup/*.sh)
install(PROGRAMS ${scripts} DESTINATION ${folder}/setup COMPONENT tools)
install(FILES prometheus/alerts.yml prometheus/dashboard.json DESTINATION ${folder}/prometheus COMPONENT tools)

set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS certificates.sh)
file(READ certificates.sh text)
string(REPLACE "usage: certificates.sh" "usage: loquet-certificates" text "${text}")
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/certificates.sh "${text}")
install(PROGRAMS ${CMAKE_CURRENT_BINARY_DIR}/certificates.sh restart.sh DESTINATION ${folder} COMPONENT tools)

# Adds a command that runs a script with the programs of its own installation, whatever the caller's PATH.
function(loquet_tool name script)
    file(RELATIVE_PATH path ${CMAKE_INSTALL_FULL_BINDIR} ${CMAKE_INSTALL_PREFIX}/${folder}/${script})
    file(CONFIGURE OUTPUT ${name} @ONLY CONTENT [[
#!/bin/sh
bin=$(dirname "$(realpath "$0")")
PATH=$bin:$PATH exec "$bin/@path@" "$@"
]])
    install(PROGRAMS ${CMAKE_CURRENT_BINARY_DIR}/${name} DESTINATION ${CMAKE_INSTALL_BINDIR} COMPONENT tools)
endfunction()
loquet_tool(loquet-setup setup/setup.sh)
loquet_tool(loquet-certificates certificates.sh)
if(NOT LOQUET_SERVER)
    return()
endif()
loquet_tool(loquet-install-node setup/install-node.sh)
loquet_tool(loquet-reset-node setup/reset-node.sh)
loquet_tool(loquet-restart restart.sh)

# The units and users, for the prefix /usr/local. They would override those of the packages, so they are installed only on request.
file(GLOB units *.service *.timer)
install(FILES ${units} DESTINATION lib/systemd/system COMPONENT systemd EXCLUDE_FROM_ALL)
file(READ debian/loquet.sysusers client_users)
file(READ debian/loquetd.sysusers server_users)
file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/loquet.conf "${client_users}${server_users}")
install(FILES ${CMAKE_CURRENT_BINARY_DIR}/loquet.conf DESTINATION lib/sysusers.d COMPONENT systemd EXCLUDE_FROM_ALL)
