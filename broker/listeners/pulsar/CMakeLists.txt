# Pulsar's binary protocol.
gem_library(gem_broker_server
    SOURCES
        access.c
        acks.c
        command_permissions.c
        commands.c
        conn.c
        consumer.c
        consumer_requests.c
        fetches.c
        forwarded_client.c
        keep_alive.c
        layouts.c
        lookup.c
        migrated.c
        partitions.c
        producer.c
        role_share.c
        schemas.c
        send_latency.c
        server.c
        topic_jobs.c
        topic_lists.c
        topic_names.c
        topic_requests.c
        topic_selection.c
        transactions.c
    DEPENDS gem_broker_txn_calls gem_broker_rpc gem_broker_fetch gem_broker_service gem_proto gem_runtime)

gem_folders(front)
