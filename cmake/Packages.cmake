# `cpack` in the build folder writes Debian packages, `cpack --config CPackSourceConfig.cmake` a source archive.
set(CPACK_PACKAGE_VENDOR "Geminga")
set(CPACK_PACKAGE_CONTACT "The Geminga maintainers <geminga@example.org>")
set(CPACK_PACKAGE_DESCRIPTION_SUMMARY "Apache Pulsar's brokers, bookies and metadata service as one program")
set(CPACK_RESOURCE_FILE_LICENSE "${PROJECT_SOURCE_DIR}/LICENSE")
set(CPACK_PACKAGING_INSTALL_PREFIX /usr)
set(CPACK_STRIP_FILES ON)
set(CPACK_GENERATOR DEB)
set(CPACK_SOURCE_GENERATOR TGZ)
set(CPACK_SOURCE_IGNORE_FILES "/\\\\.git/" "/build/" "/data/" "__pycache__" "/\\\\.cache/")

set(CPACK_DEB_COMPONENT_INSTALL ON)
set(CPACK_COMPONENTS_ALL server library development)
set(CPACK_COMPONENTS_GROUPING IGNORE)
set(CPACK_DEBIAN_FILE_NAME DEB-DEFAULT)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS ON)
set(CPACK_DEBIAN_PACKAGE_SHLIBDEPS_PRIVATE_DIRS "${PROJECT_BINARY_DIR}")
set(CPACK_DEBIAN_SERVER_PACKAGE_NAME geminga)
set(CPACK_DEBIAN_SERVER_PACKAGE_SECTION net)
# Loaded with the first request to an object store, so the program's own list does not name it.
set(CPACK_DEBIAN_SERVER_PACKAGE_DEPENDS "libcurl4")
set(CPACK_DEBIAN_SERVER_PACKAGE_CONTROL_EXTRA "${PROJECT_SOURCE_DIR}/packaging/debian/conffiles"
    "${PROJECT_SOURCE_DIR}/packaging/debian/postinst" "${PROJECT_SOURCE_DIR}/packaging/debian/prerm")
set(CPACK_DEBIAN_LIBRARY_PACKAGE_NAME libgeminga0)
set(CPACK_DEBIAN_LIBRARY_PACKAGE_SECTION libs)
set(CPACK_DEBIAN_LIBRARY_DESCRIPTION "Client library for Pulsar's brokers, for C and C++")
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_NAME libgeminga-dev)
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_SECTION libdevel)
set(CPACK_DEBIAN_DEVELOPMENT_DESCRIPTION "Header and static library of the client library for Pulsar's brokers")
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_DEPENDS "libgeminga0 (= ${PROJECT_VERSION})")
# Programs that link the static library need these, too.
set(CPACK_DEBIAN_DEVELOPMENT_PACKAGE_RECOMMENDS
    "liblz4-dev, libsnappy-dev, zlib1g-dev, libzstd-dev, libssl-dev, libjansson-dev")
include(CPack)
