# The page of the admin interface: its sources become one HTML file, and that a constant in C.
find_package(Python3 REQUIRED COMPONENTS Interpreter)
file(GLOB sources CONFIGURE_DEPENDS *.html *.css *.js)
add_custom_command(
    OUTPUT lq_page.c
    COMMAND ${Python3_EXECUTABLE} -B ${CMAKE_CURRENT_SOURCE_DIR}/make_page.py lq_page.c
    DEPENDS make_page.py ${sources}
    VERBATIM)
add_library(lq_page STATIC ${CMAKE_CURRENT_BINARY_DIR}/lq_page.c)
target_include_directories(lq_page PUBLIC ${CMAKE_CURRENT_SOURCE_DIR})
target_link_libraries(lq_page PRIVATE lq_strict)
