# Geo-replication: sends what is published here to other clusters.
gem_library(gem_broker_replication SOURCES cluster_data.c compacted_backlog.c copy_doubt.c entry_sight.c feed_starts.c markers.c memory_share.c migration.c policy.c queue_copies.c refill.c reloading.c remote.c remote_topic.c replicated_subscriptions.c replication.c replicator.c
        replicator_offsets.c replicator_read.c replicator_send.c restore_hold.c settling.c
        positions/arrival.c positions/feeds.c positions/group_state.c positions/handover.c positions/intake.c positions/kinship.c positions/lacks.c
        positions/late.c positions/log_start.c positions/moves.c positions/origins.c positions/partner.c positions/positions.c positions/refill_wait.c positions/removals.c positions/report.c positions/reporter.c positions/roll_call.c positions/starts.c positions/tally.c positions/terminated.c positions/tombstones.c positions/travellers.c
        schema_versions.c shadow_access.c shadow_replicator.c shadows.c snapshot_search.c stand_in.c standstill.c tenant_clusters.c web_request.c
    DEPENDS gem_broker_compaction gem_client gem_broker_schemas gem_broker_auth gem_broker_config gem_broker_topic gem_broker_managed gem_broker_base gem_meta_client gem_proto
        gem_runtime gem::jansson)
