# Reading topics by offset.
gem_library(gem_broker_offsets
    SOURCES chunk_search.c copy_wait.c keys.c worker.c lookup.c owners.c poll.c polled.c reader.c scan.c topic_access.c uncommitted.c
    DEPENDS gem_broker_mirrors gem_broker_rpc gem_broker_reader gem_broker_service gem_broker_features gem_broker_topic gem_proto gem_runtime)
