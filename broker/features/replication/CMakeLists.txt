# Geo-replication: sends what is published here to other clusters.
gem_library(gem_broker_replication SOURCES cluster_data.c compacted_backlog.c copy_doubt.c entry_decision.c feed_starts.c markers.c memory_share.c migration.c policy.c queue_copies.c
        reloading.c remote.c remote_topic.c replicated_subscriptions.c replication.c replicator.c
        replicator_read.c replicator_send.c restore_hold.c settling.c
        positions/arrival.c positions/group_state.c positions/intake.c positions/lacks.c positions/origins.c
        positions/positions.c positions/removals.c positions/report.c positions/reporter.c positions/travellers.c
        schema_versions.c shadow_access.c shadow_replicator.c shadows.c snapshot_search.c standstill.c tenant_clusters.c web_request.c
    DEPENDS gem_broker_compaction gem_client gem_broker_schemas gem_broker_auth gem_broker_config gem_broker_topic gem_broker_managed gem_broker_base gem_meta_client gem_proto
        gem_runtime gem::jansson)
