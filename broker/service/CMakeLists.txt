# What every protocol needs between a connection and a topic.
gem_library(gem_broker_service
    SOURCES
        connection_limits.c
        listener.c
        operator_call.c
        service.c
        unique_ids.c
        attach/attachment.c
        attach/consumer.c
        attach/idempotents.c
        attach/joining.c
        attach/producer.c
        attach/publishing.c
        attach/queue_search.c
        attach/replicator_name.c
        attach/request.c
        attach/schema_check.c
        attach/schemas.c
        attach/seeking.c
        attach/subscribing.c
        attach/subscription_properties.c
        attach/topic_load.c
        attach/transactions.c
        attach/unsubscribing.c
        identity/grant_watch.c
        identity/logins.c
        identity/permission.c
        identity/principal.c
        identity/role_share.c
        resolve/assignment.c
        resolve/batch.c
        resolve/list_query.c
        resolve/list_watch.c
        resolve/members_query.c
        resolve/namespace_query.c
        resolve/owner_query.c
        resolve/owners_query.c
        resolve/record_watch.c
        resolve/partitions_query.c
        resolve/partitions_watch.c
        resolve/sizes_query.c
        resolve/snapshot.c
        resolve/standing_query.c
    DEPENDS gem_broker_transactions gem_broker_parts gem_broker_schemas gem_broker_auth gem_broker_owners gem_broker_topic gem_client gem_proto gem_runtime)
gem_planted_bugs(gem_broker_service attach/publishing.c)
gem_folders(net manage documents handles reader fetch offsets leases machines rpc backlogs holds mirrors reach transactions)
