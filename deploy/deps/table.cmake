# Finds the dependencies of table.txt, and defines LOQUET_MINIMUM_<name> for each.
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${CMAKE_CURRENT_LIST_DIR}/table.txt)
file(STRINGS ${CMAKE_CURRENT_LIST_DIR}/table.txt rows REGEX "^[a-z]")
foreach(row ${rows})
    string(REGEX MATCHALL "[^ ]+" fields "${row}")
    list(POP_FRONT fields name kind minimum group need apt dnf)
    set(LOQUET_MINIMUM_${name} ${minimum})
    set(version " ${minimum} or later")
    if(minimum STREQUAL "-")
        set(version "")
    endif()
    string(REPLACE "," " " LOQUET_DESCRIPTION_${name} "${name}${version} (apt: ${apt}; dnf: ${dnf})")
    set(LOQUET_GROUP_${name} ${group})
endforeach()

# Stops with a message that says how to get a dependency, or how to do without it.
function(loquet_missing name)
    set(group ${LOQUET_GROUP_${name}})
    set(without_build " The command line alone does not need it: -DLOQUET_SERVER=OFF -DLOQUET_CLI=ON.")
    set(without_quick " Only the tests need it: -DLOQUET_TESTS=OFF.")
    if(LOQUET_SERVER AND group STREQUAL cli)
        set(group build)
    endif()
    message(FATAL_ERROR "Loquet needs ${LOQUET_DESCRIPTION_${name}}. Run ./deploy/install-deps.sh ${group}, and then "
                        "./deploy/build.sh, which also finds packages from conda-forge."
                        "${without_${LOQUET_GROUP_${name}}}")
endfunction()

# Looks for a pkg-config module. Sets PREFIX_FOUND, and defines the target PkgConfig::PREFIX.
# WANTED is ON if the module is required, AUTO if it is optional, and OFF to leave it out.
function(loquet_find prefix name wanted)
    set(is_found FALSE)
    if(wanted AND PkgConfig_FOUND)
        pkg_check_modules(${prefix} QUIET IMPORTED_TARGET GLOBAL "${name}>=${LOQUET_MINIMUM_${name}}")
        if(${prefix}_FOUND)
            set(is_found TRUE)
        endif()
    endif()
    string(TOUPPER "${wanted}" wanted)
    if(wanted AND NOT wanted STREQUAL AUTO AND NOT is_found)
        loquet_missing(${name})
    endif()
    set(${prefix}_FOUND ${is_found} PARENT_SCOPE)
endfunction()
