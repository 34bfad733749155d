# How a folder declares what it builds. Every source is listed by name, next to its folder.
#
#   gem_library(gem_proto SOURCES wire.c … DEPENDS gem_runtime)
#   gem_unit_test(runtime SOURCES test_slab.c … DEPENDS gem_runtime)
#   gem_sim_test(cluster SOURCES test_cluster.c … DEPENDS gem_sim [TIMEOUT 300])
#   gem_fuzz_target(frame SOURCES fuzz_frame.c DEPENDS gem_proto [RUNS 20000])
#   gem_bench(runtime SOURCES bench_runtime.c … DEPENDS gem_runtime)
#
# The test helpers also register with ctest and in suites.txt, which tools/run_suites.py reads.
include(CTest)

# A static library. Outside runtime/ and tests/, runtime/banned.h comes in front of every file.
function(gem_library name)
    cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
    add_library(${name} STATIC ${arg_SOURCES})
    target_compile_options(${name} PRIVATE ${GEMINGA_WARNINGS})
    gem_link(${name} ${arg_DEPENDS})
    gem_ban_calls(${name})
endfunction()

# gem_planted_bugs(LIBRARY SOURCE…) builds these sources a second time, with the bugs of runtime/planted.h.
# A test that depends on LIBRARY_planted links the new objects in place of the library's.
function(gem_planted_bugs library)
    set(name ${library}_planted)
    add_library(${name} OBJECT EXCLUDE_FROM_ALL ${ARGN})
    target_compile_options(${name} PRIVATE ${GEMINGA_WARNINGS})
    target_compile_definitions(${name} PRIVATE GEMINGA_PLANTED_BUGS)
    target_link_libraries(${name} PUBLIC ${library})
endfunction()

# Puts runtime/banned.h in front of every file of a target outside runtime/ and tests/.
function(gem_ban_calls name)
    cmake_path(RELATIVE_PATH CMAKE_CURRENT_SOURCE_DIR BASE_DIRECTORY "${PROJECT_SOURCE_DIR}"
        OUTPUT_VARIABLE folder)
    if(TARGET gem_precompiled AND folder MATCHES "^broker/(topic|features|service|http|node)(/|$)")
        target_precompile_headers(${name} REUSE_FROM gem_precompiled_topic)
    elseif(TARGET gem_precompiled AND folder MATCHES "^(meta|bookie|broker|cli)(/|$)")
        target_precompile_headers(${name} REUSE_FROM gem_precompiled)
    elseif(NOT folder MATCHES "^(runtime|tests)(/|$)")
        set(banned "${PROJECT_SOURCE_DIR}/runtime/banned.h")
        target_compile_options(${name} PRIVATE -include "${banned}")
        get_target_property(sources ${name} SOURCES)
        set_property(SOURCE ${sources} APPEND PROPERTY OBJECT_DEPENDS "${banned}")
    endif()
endfunction()

# gem_administrative(TARGET [EXCEPT REGEX]): no message passes the target's sources, which wait for the network or the
# metadata service most of their time. With -O1 they compile a quarter faster.
function(gem_administrative name)
    cmake_parse_arguments(arg "" "EXCEPT" "" ${ARGN})
    get_target_property(sources ${name} SOURCES)
    if(arg_EXCEPT)
        list(FILTER sources EXCLUDE REGEX "${arg_EXCEPT}")
    endif()
    if(CMAKE_BUILD_TYPE STREQUAL "Release" AND NOT GEMINGA_SANITIZE AND NOT GEMINGA_LTO)
        set_property(SOURCE ${sources} APPEND PROPERTY COMPILE_OPTIONS -O1)
    endif()
endfunction()

# Objects that can be part of a shared library, where only what its header declares is visible.
function(gem_position_independent)
    set_target_properties(${ARGN} PROPERTIES POSITION_INDEPENDENT_CODE ON C_VISIBILITY_PRESET hidden)
endfunction()

function(gem_link name)
    target_link_libraries(${name} PUBLIC ${ARGN})
endfunction()

# Enters those subfolders that exist.
function(gem_folders)
    foreach(folder IN LISTS ARGN)
        if(EXISTS "${CMAKE_CURRENT_SOURCE_DIR}/${folder}/CMakeLists.txt")
            add_subdirectory(${folder})
        endif()
    endforeach()
endfunction()

function(gem_program name folder)
    add_executable(${name} ${ARGN})
    set_target_properties(${name} PROPERTIES
        RUNTIME_OUTPUT_DIRECTORY "${PROJECT_BINARY_DIR}/${folder}")
    target_compile_options(${name} PRIVATE ${GEMINGA_WARNINGS})
    target_link_options(${name} PRIVATE -Wl,-z,relro,-z,now)
endfunction()

# Test programs are many: mold links one in a quarter of the time that GNU's linker needs.
if(NOT CMAKE_CROSSCOMPILING AND NOT GEMINGA_LTO)
    find_program(GEMINGA_MOLD mold)
endif()

# Tests are long and spend their time in the libraries, so they are not optimised, which halves the time to compile them.
function(gem_unoptimised name)
    if(NOT GEMINGA_SANITIZE)
        # Without optimisation gcc does not know the ranges of numbers, and warns of each short buffer.
        target_compile_options(${name} PRIVATE -O0 $<$<C_COMPILER_ID:GNU>:-Wno-format-truncation>)
    endif()
endfunction()

# The object of a helper, which is compiled once for all programs that name it. `path` is from the root of the tree.
# The simulator's helpers are optimised: they are the clients and the checks of each seed.
function(gem_test_helper path result)
    string(MAKE_C_IDENTIFIER "${path}" name)
    if(NOT TARGET ${name})
        add_library(${name} OBJECT EXCLUDE_FROM_ALL "${PROJECT_SOURCE_DIR}/${path}")
        target_compile_options(${name} PRIVATE ${GEMINGA_WARNINGS})
        if(NOT path MATCHES "^tests/sim/")
            gem_unoptimised(${name})
        endif()
    endif()
    set(${result} $<TARGET_OBJECTS:${name}> PARENT_SCOPE)
endfunction()

# A test program. Its sources in tests/ are helpers unless they are named test_* or fuzz_*.
function(gem_test_program name kind)
    set(sources "")
    foreach(source IN LISTS ARGN)
        cmake_path(ABSOLUTE_PATH source NORMALIZE OUTPUT_VARIABLE path)
        cmake_path(RELATIVE_PATH path BASE_DIRECTORY "${PROJECT_SOURCE_DIR}")
        if(path MATCHES "^tests/")
            set_property(GLOBAL APPEND_STRING PROPERTY GEMINGA_TEST_SOURCES "${name}\t${path}\n")
            if(NOT path MATCHES "/(test|fuzz)_[^/]*$")
                gem_test_helper("${path}" source)
            endif()
        endif()
        list(APPEND sources "${source}")
    endforeach()
    gem_program(${name} tests/${kind} ${sources})
    gem_unoptimised(${name})
    if(GEMINGA_MOLD AND NOT GEMINGA_LTO)
        # A build id is a hash of the whole program, which nothing reads from a test.
        target_link_options(${name} PRIVATE -fuse-ld=mold -Wl,--build-id=none)
    endif()
endfunction()

# kind, name, timeout in seconds, then the program and its arguments.
function(gem_suite kind name timeout target)
    list(JOIN ARGN "\t" arguments)
    set_property(GLOBAL APPEND_STRING PROPERTY GEMINGA_SUITES
        "${kind}\t${name}\t${timeout}\t$<TARGET_FILE:${target}>\t${arguments}\n")
    add_test(NAME ${kind}/${name} COMMAND ${target} ${ARGN} WORKING_DIRECTORY "${PROJECT_SOURCE_DIR}")
    set_tests_properties(${kind}/${name} PROPERTIES TIMEOUT ${timeout} LABELS ${kind})
endfunction()

function(gem_write_suites)
    get_property(suites GLOBAL PROPERTY GEMINGA_SUITES)
    file(GENERATE OUTPUT "${PROJECT_BINARY_DIR}/suites.txt" CONTENT "${suites}")
    get_property(sources GLOBAL PROPERTY GEMINGA_TEST_SOURCES)
    file(GENERATE OUTPUT "${PROJECT_BINARY_DIR}/test_sources.txt" CONTENT "${sources}")  # for tools/choose_suites.py
endfunction()

# A Criterion program, with the main of tests/unit/runner.c.
function(gem_criterion_test kind name timeout)
    cmake_parse_arguments(arg "" "TIMEOUT" "SOURCES;DEPENDS" ${ARGN})
    if(NOT GEMINGA_HAS_TESTS)
        return()
    endif()
    if(arg_TIMEOUT)
        set(timeout ${arg_TIMEOUT})
    endif()
    set(target ${kind}_${name})
    gem_test_program(${target} ${kind} ${arg_SOURCES} "${PROJECT_SOURCE_DIR}/tests/unit/runner.c")
    gem_link(${target} ${arg_DEPENDS} gem_test_lib)
    target_link_libraries(${target} PRIVATE gem::criterion)
    gem_suite(${kind} ${name} ${timeout} ${target})
endfunction()

function(gem_unit_test name)
    gem_criterion_test(unit ${name} 120 ${ARGN})
endfunction()

function(gem_sim_test name)
    gem_criterion_test(sim ${name} 300 ${ARGN})
endfunction()

# In the fuzz build a libFuzzer program. In all others the same target replays its corpus
# (tests/fuzz/corpus/NAME) and then RUNS seeded mutations of it, so it is a test anywhere.
function(gem_fuzz_target name)
    cmake_parse_arguments(arg "" "RUNS;TIMEOUT" "SOURCES;DEPENDS" ${ARGN})
    if(NOT arg_RUNS)
        set(arg_RUNS 20000)
    endif()
    if(NOT arg_TIMEOUT)
        set(arg_TIMEOUT 120)
    endif()
    if(NOT GEMINGA_SANITIZE STREQUAL "fuzz")
        list(APPEND arg_SOURCES "${PROJECT_SOURCE_DIR}/tests/fuzz/replay_main.c")
    endif()
    gem_test_program(fuzz_${name} fuzz ${arg_SOURCES})
    gem_link(fuzz_${name} ${arg_DEPENDS} gem_test_lib)
    set(corpus "${PROJECT_SOURCE_DIR}/tests/fuzz/corpus/${name}")
    if(GEMINGA_SANITIZE STREQUAL "fuzz")
        # libFuzzer adds what it finds to the first folder, so that one is the build's.
        set(found "${PROJECT_BINARY_DIR}/corpus/${name}")
        file(MAKE_DIRECTORY "${found}")
        if(NOT EXISTS "${corpus}")
            set(corpus "")
        endif()
        target_link_options(fuzz_${name} PRIVATE -fsanitize=fuzzer)
        gem_suite(fuzz ${name} ${arg_TIMEOUT} fuzz_${name}
            -seed=1 -runs=${arg_RUNS} "${found}" ${corpus})
    else()
        gem_suite(fuzz ${name} ${arg_TIMEOUT} fuzz_${name} --seed=1 --runs=${arg_RUNS} "${corpus}")
    endif()
endfunction()

# A benchmark: BUILD/bench/bench_NAME, started by ./bench NAME.
function(gem_bench name)
    cmake_parse_arguments(arg "" "" "SOURCES;DEPENDS" ${ARGN})
    gem_program(bench_${name} bench ${arg_SOURCES})
    target_link_options(bench_${name} PRIVATE ${GEMINGA_LTO_LINK})
    gem_link(bench_${name} ${arg_DEPENDS})
endfunction()
