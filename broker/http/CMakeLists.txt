# The admin API, and all else that a broker answers over HTTP.
gem_library(gem_broker_admin
    SOURCES
        admin.c
        call/access.c call/audit.c call/bundle_calls.c call/bundle_list.c call/call.c call/call_limits.c
        call/fields.c call/forward.c call/http_server.c call/old_paths.c call/operations.c
        call/peer_urls.c call/records.c call/redirect.c call/relay.c call/topic_room.c
        cluster/backups.c cluster/bookie_status.c cluster/bookies.c cluster/brokers.c cluster/clusters.c cluster/health.c
        cluster/heartbeat.c cluster/isolation.c cluster/load_reports.c cluster/metadata_servers.c
        cluster/damage.c cluster/damage_watch.c cluster/reachability.c
        cluster/judgement.c cluster/protection.c cluster/roster.c cluster/strain.c cluster/survey_run.c
        cluster/amqp.c cluster/decisions.c cluster/kafka.c cluster/listener_call.c
        cluster/mqtt.c cluster/offload_scan.c cluster/resource_groups.c cluster/stores.c cluster/users.c
        deleted/checks.c deleted/deleted.c deleted/records.c deleted/return.c
        functions/multipart.c functions/package_call.c functions/package_download.c
        functions/package_metadata.c functions/package_removal.c functions/package_store.c
        functions/package_upload.c functions/packages.c functions/workers.c
        cluster/accounts.c metrics/group_metrics.c metrics/load_metrics.c metrics/metric_rows.c metrics/metrics.c
        metrics/offload_metrics.c metrics/otlp.c metrics/otlp_topics.c metrics/telemetry.c
        metrics/telemetry_settings.c metrics/topic_metrics.c metrics/totals_only.c metrics/transaction_metrics.c
        namespaces/bundle_split.c namespaces/bundles.c namespaces/definitions.c namespaces/hash_positions.c namespaces/local.c
        namespaces/namespace_call.c namespaces/namespace_objects.c
        namespaces/namespace_policies.c namespaces/namespace_removal.c
        namespaces/namespaces.c namespaces/offload_policies.c namespaces/policy_check.c
        namespaces/own_spaces.c namespaces/permissions.c namespaces/removed_routes.c namespaces/tenant_limits.c namespaces/tenant_spaces.c namespaces/tenants.c
        stats/broker_stats.c stats/internals.c stats/key_stats.c stats/replication_stats.c stats/stats_merge.c
        stats/stats_tree.c
        stats/lag.c stats/rate_history.c stats/why_blocked.c
        stats/topic_internals.c stats/topic_ledgers.c stats/topic_stats.c stats/topic_summaries.c
        stats/topic_details.c
        topics/avro_encoding.c topics/backlog.c topics/compaction.c topics/coordinator_unload.c
        topics/dead_letters.c topics/json_check.c topics/topic_settings.c
        topics/encoding.c topics/halves.c topics/lookup.c topics/manage_call.c topics/messages.c topics/offload.c
        topics/message_json.c topics/partitions.c topics/positions.c
        topics/publishing.c topics/schema_json.c topics/schemas.c
        topics/subscriptions.c topics/topic_branches.c topics/topic_bundle.c topics/topic_call.c
        topics/topic_policies.c topics/topic_properties.c topics/topics.c topics/websocket.c
        region/custody.c region/salvage.c region/salvaged_topics.c
        region/restored_ledgers.c region/restored_topics.c
        region/loaded_topics.c region/status.c region/stored_topics.c region/survey.c region/tally.c
        search/chunks.c search/found.c search/query.c search/search_call.c search/step.c search/walk.c
        trace/trace_call.c trace/trace_events.c trace/trace_ids.c trace/trace_states.c
        transactions/topic_transactions.c transactions/transaction_positions.c transactions/transactions.c
    DEPENDS gem_broker_health gem_broker_backup gem_broker_backup_format gem_broker_restore gem_broker_definitions gem_broker_documents gem_broker_reach gem_broker_mirrors gem_broker_leases gem_broker_offsets gem_broker_manage gem_broker_topic_policies
        gem_autorecovery gem_broker_transactions gem_broker_console gem_broker_websocket gem_broker_compaction gem_broker_avro gem_broker_auth gem_broker_schemas gem_broker_load_manager gem_broker_owners gem_broker_config gem_broker_features gem_broker_topic gem_meta_client gem_runtime gem::jansson)

gem_folders(console)
gem_administrative(gem_broker_admin EXCEPT "^(call|metrics|search|stats|topics)/")
