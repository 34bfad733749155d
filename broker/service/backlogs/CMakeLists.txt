# The messages of a queue in a topic.
gem_library(gem_broker_backlogs
    SOURCES
        appending.c backlog.c counter.c chains.c checkpoint.c horizon.c identities.c intake.c
        marks.c operations.c other_regions.c placing.c probe.c
        publishers.c removal.c replay.c rereading.c settling.c spill.c state.c stream.c taken.c
        unpacking.c urgent.c weighing.c weights.c
    DEPENDS gem_broker_handles gem_broker_offsets gem_broker_rpc gem_broker_manage gem_broker_service gem_broker_features gem_broker_topic gem_proto gem_runtime)
