# Libraries of the system, each behind one target gem::NAME. A missing one is named by its Debian
# package. What each is for: docs/dependencies.md.
find_package(Threads REQUIRED)

function(gem_find name package header library)
    string(TOUPPER "GEMINGA_${name}" prefix)
    find_path(${prefix}_INCLUDE "${header}")
    find_library(${prefix}_LIBRARY "${library}")
    mark_as_advanced(${prefix}_INCLUDE ${prefix}_LIBRARY)
    if(NOT ${prefix}_INCLUDE OR NOT ${prefix}_LIBRARY)
        if("OPTIONAL" IN_LIST ARGN)
            return()
        endif()
        message(FATAL_ERROR
            "Geminga needs ${name}: <${header}> and lib${library} were not found.\n"
            "On Debian: apt-get install ${package}   (./run and ./test install what is missing)")
    endif()
    add_library(gem::${name} UNKNOWN IMPORTED GLOBAL)
    set_target_properties(gem::${name} PROPERTIES
        IMPORTED_LOCATION "${${prefix}_LIBRARY}"
        INTERFACE_SYSTEM_INCLUDE_DIRECTORIES "${${prefix}_INCLUDE}")
endfunction()

# Sets GEMINGA_GOOGLE_FOLDER_FILES to the folder that has google/FOLDER/FILE. The files are the same for all processors.
# Other distributions have google/type in a package for Python.
function(gem_find_protos folder package file)
    string(TOUPPER "GEMINGA_GOOGLE_${folder}_FILES" root)
    file(GLOB python_folders /usr/lib/python3*/site-packages)
    find_path(${root} "google/${folder}/${file}" NO_CMAKE_FIND_ROOT_PATH
        PATHS /usr/include /usr/share/gocode/src/github.com/gogo/googleapis ${python_folders})
    mark_as_advanced(${root})
    if(NOT ${root})
        message(FATAL_ERROR
            "Geminga needs google/${folder}/${file}, which was not found. -D${root}=FOLDER names its place.\n"
            "On Debian: apt-get install ${package}   (./run and ./test install what is missing)")
    endif()
endfunction()

gem_find(lz4 liblz4-dev lz4.h lz4)
gem_find(snappy libsnappy-dev snappy-c.h snappy)
gem_find(zlib zlib1g-dev zlib.h z)
gem_find(zstd libzstd-dev zstd.h zstd)
gem_find(ssl libssl-dev openssl/ssl.h ssl)
gem_find(crypto libssl-dev openssl/crypto.h crypto)
gem_find(jansson libjansson-dev jansson.h jansson)
if(GEMINGA_SERVER)
    gem_find(nng libnng-dev nng/nng.h nng)
    gem_find(rocksdb librocksdb-dev rocksdb/c.h rocksdb)
    gem_find(expat libexpat1-dev expat.h expat)
    gem_find(yaml libyaml-dev yaml.h yaml)
    gem_find(crypt libcrypt-dev crypt.h crypt)
    gem_find(curl libcurl4-openssl-dev curl/curl.h curl)
    gem_find_protos(protobuf libprotobuf-dev descriptor.proto)
    gem_find_protos(type golang-github-gogo-googleapis-dev datetime.proto)
endif()
if(GEMINGA_SERVER AND NOT GEMINGA_SANITIZE)
    gem_find(jemalloc libjemalloc-dev jemalloc/jemalloc.h jemalloc)
endif()

if(NOT GEMINGA_SERVER)
    set(GEMINGA_TESTS OFF)
elseif(GEMINGA_TESTS STREQUAL "AUTO")
    gem_find(criterion libcriterion-dev criterion/criterion.h criterion OPTIONAL)
elseif(GEMINGA_TESTS)
    gem_find(criterion libcriterion-dev criterion/criterion.h criterion)
endif()
if(GEMINGA_TESTS AND TARGET gem::criterion)
    set(GEMINGA_HAS_TESTS TRUE)
else()
    set(GEMINGA_HAS_TESTS FALSE)
    message(STATUS "Tests are not built: GEMINGA_TESTS=${GEMINGA_TESTS}, and Criterion "
        "(libcriterion-dev) is needed. ./test installs it.")
endif()
