# Compaction of topics. It and the part for offsets use each other.
gem_library(gem_broker_compaction
    SOURCES chunks.c cleanup.c cleanup_policy.c compacted_ledger.c compaction.c external.c messages.c monitor.c output.c
        ownership.c readers.c run.c snapshot_owners.c stream.c survivors.c
    DEPENDS gem_broker_features gem_broker_units gem_broker_topic gem_broker_managed gem_ledger gem_proto gem_runtime)
