# The library for applications: libgeminga.so and BUILD/libgeminga.a, with the functions of client/blocking/geminga.h
# and no other visible name. Objects with a sanitizer or of clang's thin LTO would ask too much of a program that links them.
if(GEMINGA_SANITIZE OR (GEMINGA_LTO AND NOT CMAKE_C_COMPILER_ID STREQUAL "GNU"))
    return()
endif()

set(parts gem_client_blocking gem_client gem_client_core gem_proto gem_runtime gem_runtime_absent)
set(needs gem::lz4 gem::snappy gem::zlib gem::zstd gem::ssl gem::crypto gem::jansson Threads::Threads m)
list(TRANSFORM parts REPLACE "(.+)" "$<TARGET_OBJECTS:\\1>" OUTPUT_VARIABLE objects)

# The soname changes when a program has to be compiled anew.
add_library(geminga_shared SHARED ${objects})
set_target_properties(geminga_shared PROPERTIES
    OUTPUT_NAME geminga VERSION ${PROJECT_VERSION} SOVERSION 0 LINKER_LANGUAGE C
    LIBRARY_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}"
    LINK_DEPENDS "${CMAKE_CURRENT_SOURCE_DIR}/geminga.map")
target_link_options(geminga_shared PRIVATE
    "LINKER:--version-script=${CMAKE_CURRENT_SOURCE_DIR}/geminga.map" LINKER:-z,defs LINKER:-z,relro,-z,now)
target_link_libraries(geminga_shared PRIVATE ${needs})

# One object whose inner names are local, so that none of them can clash with the application's.
set(archive "${PROJECT_BINARY_DIR}/libgeminga.a")
set(object "${CMAKE_CURRENT_BINARY_DIR}/geminga.o")
if(CMAKE_CROSSCOMPILING)
    set(GEMINGA_OBJCOPY "${CMAKE_OBJCOPY}")
endif()
find_program(GEMINGA_OBJCOPY NAMES objcopy REQUIRED)
mark_as_advanced(GEMINGA_OBJCOPY)
add_custom_command(OUTPUT "${archive}"
    COMMAND "${CMAKE_C_COMPILER}" -r -nostdlib -fno-lto -o "${object}" ${objects}
    COMMAND "${GEMINGA_OBJCOPY}" --wildcard "--keep-global-symbol=geminga_*" "--remove-section=.gnu.lto_*" "${object}"
    COMMAND "${CMAKE_COMMAND}" -E rm -f "${archive}"
    COMMAND "${CMAKE_AR}" qcs "${archive}" "${object}"
    DEPENDS ${parts} ${objects}
    COMMAND_EXPAND_LISTS VERBATIM
    COMMENT "Joining libgeminga.a")
add_custom_target(geminga_archive ALL DEPENDS "${archive}")
add_library(geminga_static STATIC IMPORTED GLOBAL)
add_dependencies(geminga_static geminga_archive)
set_target_properties(geminga_static PROPERTIES IMPORTED_LOCATION "${archive}")
target_link_libraries(geminga_static INTERFACE ${needs})

# What applications name: the same targets as in an installed package (geminga-config.cmake.in).
configure_file("${PROJECT_SOURCE_DIR}/client/blocking/geminga.h" "${PROJECT_BINARY_DIR}/include/geminga.h" COPYONLY)
foreach(library geminga_shared geminga_static)
    target_include_directories(${library} INTERFACE "${PROJECT_BINARY_DIR}/include")
endforeach()
add_library(geminga::geminga ALIAS geminga_shared)
add_library(geminga::static ALIAS geminga_static)
