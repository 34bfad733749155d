# What a preset chooses, and the flags that follow from it.
set(GEMINGA_SANITIZE "" CACHE STRING "Sanitizer of this build: empty, address, thread or fuzz")
set_property(CACHE GEMINGA_SANITIZE PROPERTY STRINGS "" address thread fuzz)
# Inside of another project (FetchContent, add_subdirectory) only the client library is built.
if(PROJECT_IS_TOP_LEVEL)
    set(all ON)
else()
    set(all OFF)
endif()
option(GEMINGA_SERVER "Build the program geminga; it needs RocksDB and nng" ${all})
set(GEMINGA_TESTS AUTO CACHE STRING "Build tests: ON, OFF, or AUTO (when Criterion is installed)")
set_property(CACHE GEMINGA_TESTS PROPERTY STRINGS AUTO ON OFF)
option(GEMINGA_LTO "Link-time optimisation of geminga and the benchmarks" OFF)
option(GEMINGA_CHECKS "Fail the build on a violation of the include table or the style" ${all})

if(NOT CMAKE_BUILD_TYPE AND PROJECT_IS_TOP_LEVEL)
    set(CMAKE_BUILD_TYPE Release CACHE STRING "Release or Debug" FORCE)
endif()

set(oldest_GNU 16)
set(oldest_Clang 22)
if(CMAKE_C_COMPILER_VERSION VERSION_LESS "${oldest_${CMAKE_C_COMPILER_ID}}")
    message(FATAL_ERROR "Geminga needs GCC ${oldest_GNU} or clang ${oldest_Clang}, and ${CMAKE_C_COMPILER} is version "
        "${CMAKE_C_COMPILER_VERSION}.\nRemove ${CMAKE_BINARY_DIR}/CMakeCache.txt, which names that compiler. "
        "./run then fetches GCC ${oldest_GNU} if it is missing.")
endif()

set(CMAKE_C_STANDARD 23)
set(CMAKE_C_STANDARD_REQUIRED ON)
set(CMAKE_C_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)

# CMake's own release flags define NDEBUG. Asserts stay on here, so the flags are ours.
set(CMAKE_C_FLAGS_RELEASE "-O2 -g1 -fno-omit-frame-pointer")
set(CMAKE_C_FLAGS_DEBUG "-O0 -g3 -fno-omit-frame-pointer")

add_compile_definitions(_GNU_SOURCE)
include_directories("${PROJECT_SOURCE_DIR}" "${PROJECT_BINARY_DIR}/generated")
add_compile_options("-ffile-prefix-map=${PROJECT_SOURCE_DIR}/=")
add_link_options(-Wl,--as-needed)
link_libraries(pthread)

# gcc clears and copies structs of 100 bytes and more with `rep stos` and `rep movs`, which take longer to start than
# vector instructions need for the whole struct. Each message passes through several such structs.
if(CMAKE_C_COMPILER_ID STREQUAL "GNU" AND CMAKE_SYSTEM_PROCESSOR STREQUAL "x86_64")
    foreach(function memset memcpy)
        add_compile_options(-m${function}-strategy=vector_loop:512:noalign,libcall:-1:noalign)
    endforeach()
endif()

if(GEMINGA_SANITIZE STREQUAL "address")
    set(sanitize -fsanitize=address,undefined -fno-sanitize-recover=all)
elseif(GEMINGA_SANITIZE STREQUAL "thread")
    set(sanitize -fsanitize=thread)
elseif(GEMINGA_SANITIZE STREQUAL "fuzz")
    if(NOT CMAKE_C_COMPILER_ID MATCHES "Clang")
        message(FATAL_ERROR "The fuzz build needs libFuzzer: use the preset 'fuzz' (CC=clang-22).")
    endif()
    set(sanitize -fsanitize=fuzzer-no-link,address,undefined -fno-sanitize-recover=all)
    add_compile_options("-fsanitize-coverage-ignorelist=${PROJECT_SOURCE_DIR}/tests/fuzz/unguided.txt")
elseif(GEMINGA_SANITIZE)
    message(FATAL_ERROR "GEMINGA_SANITIZE=${GEMINGA_SANITIZE}: say address, thread, fuzz or ''.")
endif()
if(GEMINGA_SANITIZE)
    set(CMAKE_C_FLAGS_RELEASE "-O1 -g1 -fno-omit-frame-pointer")
    add_compile_options(${sanitize})
    add_link_options(${sanitize})
endif()
# The system's libraries of the sanitizers may be those of an older gcc.
if(GEMINGA_SANITIZE AND CMAKE_C_COMPILER_ID STREQUAL "GNU")
    execute_process(COMMAND "${CMAKE_C_COMPILER}" -print-file-name=libasan.so
        OUTPUT_VARIABLE library OUTPUT_STRIP_TRAILING_WHITESPACE COMMAND_ERROR_IS_FATAL ANY)
    file(REAL_PATH "${library}" library)
    cmake_path(GET library PARENT_PATH CMAKE_BUILD_RPATH)
endif()

# gcc writes objects that link with and without LTO, so tests link fast and only what ships is
# optimised across files. clang's thin LTO objects are bitcode: everything links through lld.
set(GEMINGA_LTO_LINK "")
if(GEMINGA_LTO AND NOT GEMINGA_SANITIZE)
    if(CMAKE_C_COMPILER_AR AND CMAKE_C_COMPILER_RANLIB)
        set(CMAKE_AR "${CMAKE_C_COMPILER_AR}")
        set(CMAKE_RANLIB "${CMAKE_C_COMPILER_RANLIB}")
    endif()
    if(CMAKE_C_COMPILER_ID STREQUAL "GNU")
        add_compile_options(-flto=auto -ffat-lto-objects)
        set(GEMINGA_LTO_LINK -flto=auto)
        add_link_options(-fno-lto)
    else()
        add_compile_options(-flto=thin)
        add_link_options(-flto=thin -fuse-ld=lld "-Wl,--thinlto-cache-dir=${PROJECT_BINARY_DIR}/lto")
    endif()
endif()
