# Reading without a cursor.
gem_library(gem_broker_fetch
    SOURCES fetch.c range.c remote_read.c topic_read.c wire.c
    DEPENDS gem_broker_reader gem_broker_handles gem_broker_service gem_broker_features gem_broker_compaction gem_broker_replication gem_broker_topic gem_client gem_proto gem_runtime)
