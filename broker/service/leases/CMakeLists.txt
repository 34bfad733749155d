# Lending single messages of a Shared subscription.
gem_library(gem_broker_leases
    SOURCES acts.c borrowing.c compacted.c failures.c intake.c lag.c leases.c memory.c queue.c remote.c selector.c singles.c stored.c table.c wire.c
    DEPENDS gem_broker_rpc gem_broker_handles gem_broker_offsets gem_broker_service gem_broker_features gem_broker_topic gem_proto gem_runtime)
