# State machines on the partitions of system topics.
gem_library(gem_broker_machines
    SOURCES appends.c machine.c machines.c own_log.c partition_count.c
    DEPENDS gem_broker_fetch gem_broker_service gem_broker_compaction gem_broker_topic gem_proto gem_runtime gem::jansson)
