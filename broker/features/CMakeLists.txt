# Features of topics. A new one is a file here and a line in features.h.
file(GLOB_RECURSE features CONFIGURE_DEPENDS RELATIVE "${CMAKE_CURRENT_SOURCE_DIR}" *.c)
list(FILTER features EXCLUDE REGEX "^(compaction|replication)/")
gem_folders(compaction replication)
gem_library(gem_broker_features SOURCES ${features} DEPENDS gem_broker_schemas gem_broker_compaction gem_broker_replication gem_broker_topic gem_broker_managed gem_proto gem_runtime)
