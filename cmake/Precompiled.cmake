# The precompiled headers of the servers: runtime/banned.h, and the headers that most of their sources include.
# Builds with clang or a sanitizer go without them, and so find a source that lacks an include.
if(NOT GEMINGA_SERVER OR GEMINGA_SANITIZE OR CMAKE_DISABLE_PRECOMPILE_HEADERS OR NOT CMAKE_C_COMPILER_ID STREQUAL "GNU")
    return()
endif()

set(CMAKE_PCH_PROLOGUE "")  # CMake's own makes them system headers, whose macros get no warnings
set(CMAKE_PCH_WARN_INVALID OFF)  # with flags that do not match, gcc reads the headers themselves

set(headers banned.h arena.h hash.h log.h loop.h machine.h stream.h)
list(TRANSFORM headers PREPEND "${PROJECT_SOURCE_DIR}/runtime/")
file(CONFIGURE OUTPUT generated/precompiled.c CONTENT "// CMake needs a source in each target.\n")
foreach(target gem_precompiled gem_precompiled_topic)
    add_library(${target} OBJECT "${PROJECT_BINARY_DIR}/generated/precompiled.c")
    target_compile_options(${target} PRIVATE ${GEMINGA_WARNINGS})
    target_precompile_headers(${target} PRIVATE ${headers} <assert.h> <inttypes.h> <jansson.h>)
endforeach()
target_precompile_headers(gem_precompiled_topic PRIVATE "${PROJECT_SOURCE_DIR}/broker/topic/topic.h")
