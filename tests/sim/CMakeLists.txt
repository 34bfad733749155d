# The seeded simulator tests.
add_subdirectory(system)
add_subdirectory(mqtt_link)
add_subdirectory(amqp_link)
add_subdirectory(amqp_queue)
add_subdirectory(kafka)
add_subdirectory(mqtt)
add_subdirectory(scaling)

gem_sim_test(sim
    SOURCES
        machine/disk_world.c machine/peer.c machine/test_sim_chaos.c machine/test_sim_clock.c
        machine/test_sim_determinism.c machine/test_sim_disk.c machine/test_sim_disk_faults.c machine/test_sim_disk_random.c
        machine/test_sim_file_conformance.c machine/test_sim_kv.c machine/test_sim_kv_conformance.c machine/test_sim_kv_data.c
        machine/test_sim_network.c machine/test_sim_nodes.c machine/test_sim_speed.c
    DEPENDS gem_sim gem_runtime)

# Ledgers on whole bookies, with all that can go wrong.
gem_sim_test(ledger_cluster
    SOURCES test_ledger.c test_ledger_handles.c ledger/clients.c ledger/founder.c ledger/nodes.c
        ledger/stack.c
    DEPENDS gem_ledger_planted gem_ledger_core_planted
        gem_bookie_repairer gem_ledger gem_bookie_node gem_meta_node gem_meta_client gem_sim gem_proto
        gem_runtime
    TIMEOUT 900)

# The worked example under faults.
gem_sim_test(append_service SOURCES test_append_service.c DEPENDS gem_example gem_sim gem_runtime)

# A metadata cluster under faults, and the checker of what its clients saw.
gem_sim_test(meta
    SOURCES
        meta/test_meta_client.c meta/test_meta_cluster.c meta/test_meta_drill.c meta/test_meta_history.c meta/test_meta_resize.c
        meta/test_meta_puts.c
        meta/clients.c meta/history.c meta/nodes.c meta/settle.c meta/world.c
    DEPENDS gem_meta_node gem_meta_client gem_sim gem_runtime
    TIMEOUT 1500)

# Damage reports, from the logs of servers into the metadata.
gem_sim_test(meta_damage_reports
    SOURCES meta/test_meta_damage_reports.c meta/clients.c meta/history.c meta/nodes.c meta/world.c
    DEPENDS gem_meta_node gem_meta_client gem_sim gem_runtime)

gem_sim_test(tables
    SOURCES meta/test_tables.c meta/clients.c meta/history.c meta/nodes.c meta/world.c
    DEPENDS gem_broker_auth gem_meta_node gem_meta_client gem_sim gem_runtime
    TIMEOUT 900)

# A distant copy of records, as brokers have of a shared configuration store.
gem_sim_test(meta_mirror
    SOURCES meta/test_meta_mirror.c meta/clients.c meta/history.c meta/nodes.c meta/world.c
    DEPENDS gem_meta_node gem_meta_client gem_sim gem_runtime
    TIMEOUT 900)

# Metadata servers with an error in each of their calls to the disk, one at a time.
gem_sim_test(meta_disk
    SOURCES
        meta/test_meta_disk.c
        meta/clients.c meta/history.c meta/nodes.c meta/settle.c meta/world.c
    DEPENDS gem_meta_node gem_meta_client gem_sim gem_runtime
    TIMEOUT 600)

# A bookie's core on real journals and a real store, crashed at any point.
gem_sim_test(bookie_core SOURCES test_bookie_core.c
    DEPENDS gem_bookie_journal_planted
        gem_bookie_core gem_bookie_store gem_bookie_journal gem_sim gem_proto gem_runtime)

# What clients know of ledgers and bookies, on a metadata node.
gem_sim_test(ledgers
    SOURCES
        ledgers/stage.c ledgers/test_ledger_store.c ledgers/test_racks.c ledgers/test_registry.c
        meta/clients.c meta/history.c meta/nodes.c meta/world.c
    DEPENDS gem_ledger gem_bookie_client gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# A whole bookie with its metadata and clients under faults.
gem_sim_test(bookie
    SOURCES test_bookie.c bookie/clients.c bookie/maker.c bookie/nodes.c bookie/promises.c bookie/world.c
    DEPENDS gem_bookie_node_planted gem_bookie_core_planted gem_bookie_journal_planted gem_bookie_store_planted
        gem_bookie_node gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime
    TIMEOUT 1200)

# The same bookie, with an error in each single call to its disks, one at a time.
gem_sim_test(bookie_disk_errors
    SOURCES test_bookie_disk_errors.c bookie/clients.c bookie/maker.c bookie/nodes.c bookie/promises.c
        bookie/world.c
    DEPENDS gem_bookie_node gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime
    TIMEOUT 600)

# Bookies that lose entries, by rot or for want of a journal, and get them back.
gem_sim_test(integrity
    SOURCES test_integrity.c ledger/clients.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_bookie_node_planted
        gem_bookie_repairer gem_ledger gem_bookie_node gem_meta_node gem_meta_client gem_sim gem_proto
        gem_runtime
    TIMEOUT 600)

# A topic's log that two brokers want, on the same bookies.
gem_sim_test(managed
    SOURCES managed/test_managed.c managed/brokers.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_broker_managed gem_bookie_repairer gem_ledger gem_bookie_node gem_meta_node gem_meta_client gem_sim
        gem_proto gem_runtime
    TIMEOUT 600)

# The same log on ledgers and records in memory, where any call can fail.
gem_sim_test(managed_rules
    SOURCES managed/test_managed_drill.c managed/test_managed_tail.c managed/test_managed_offload.c managed/test_managed_pages.c managed/test_managed_rules.c managed/test_managed_shadow.c managed/bucket.c
        managed/storage.c managed/user.c
    DEPENDS gem_broker_managed gem_ledger_core gem_proto gem_runtime)

# Transactions on such a log, with participants that fail.
gem_sim_test(coordinator SOURCES test_coordinator.c managed/storage.c
    DEPENDS gem_transaction_coordinator gem_broker_managed gem_ledger_core gem_proto gem_runtime)

# Offloaded ledgers, with objects in memory, too.
gem_sim_test(offload
    SOURCES test_offload.c test_offload_costs.c test_offload_damage.c test_offload_put_back.c managed/objects.c
        managed/offloaded.c managed/offloading.c managed/storage.c managed/user.c
    DEPENDS gem_broker_offload gem_broker_managed gem_ledger_core gem_proto gem_runtime)

# Backups of hosts that write ledgers and records, on the same bookies.
gem_sim_test(backup
    SOURCES backup/test_backup.c backup/test_copies.c backup/test_places.c backup/test_refill.c backup/bucket.c
        backup/test_series.c backup/stage.c ledger/founder.c ledger/nodes.c
    DEPENDS gem_broker_standby gem_broker_backup gem_bookie_repairer gem_ledger gem_bookie_node gem_meta_node
        gem_meta_client gem_sim gem_proto gem_runtime)

# Auto-recovery between the deaths of bookies.
gem_sim_test(autorecovery
    SOURCES test_autorecovery.c ledger/clients.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_autorecovery gem_bookie_repairer gem_ledger gem_bookie_node gem_meta_node gem_meta_client gem_sim
        gem_proto gem_runtime
    TIMEOUT 600)

# Bookies that are drained while processes are killed.
gem_sim_test(drain
    SOURCES test_drain.c ledger/drainer.c ledger/founder.c ledger/nodes.c ledger/recoverer.c ledger/tester.c
    DEPENDS gem_autorecovery gem_bookie_repairer gem_ledger gem_bookie_node gem_meta_node gem_meta_client gem_sim
        gem_proto gem_runtime
    TIMEOUT 600)

# Auto-recovery with an error in each of its calls, one at a time, and the racks of replicas.
gem_sim_test(repair
    SOURCES test_ledger_large.c test_ledger_repair.c test_ledger_racks.c test_ledger_replicas.c ledger/founder.c ledger/nodes.c ledger/recoverer.c
        ledger/test_copy.c ledger/tester.c
    DEPENDS gem_autorecovery gem_bookie_repairer gem_ledger gem_bookie_node gem_meta_node gem_meta_client gem_sim
        gem_proto gem_runtime
    TIMEOUT 600)

# The client while its brokers come and go.
gem_sim_test(client SOURCES client/test_client.c client/brokers.c
    DEPENDS gem_client gem_sim gem_proto gem_runtime)
gem_sim_test(client_credentials SOURCES client/test_credentials.c DEPENDS gem_client gem_sim gem_runtime)
gem_sim_test(client_transactions SOURCES client/test_client_transactions.c client/brokers.c
    DEPENDS gem_client gem_sim gem_proto gem_runtime)
gem_sim_test(client_entries SOURCES client/test_client_entries.c client/brokers.c
    DEPENDS gem_client gem_sim gem_proto gem_runtime)

# The audit log.
gem_sim_test(audit SOURCES test_audit.c DEPENDS gem_broker_auth gem_broker_config gem_sim gem_runtime)

# The keys of an issuer of OpenID Connect.
gem_sim_test(issuers SOURCES test_issuers.c DEPENDS gem_broker_auth gem_broker_config gem_sim gem_runtime)

# Two proxies between clients and simple brokers.
gem_sim_test(proxy SOURCES proxy/test_proxy.c proxy/brokers.c proxy/clients.c
    DEPENDS gem_broker_proxy gem_sim gem_proto gem_runtime)

# Brokers that are told the end of a transaction.
gem_sim_test(transaction_remote SOURCES test_transaction_remote.c client/brokers.c
    DEPENDS gem_broker_transactions gem_broker_config gem_client gem_sim gem_proto gem_runtime)

# A whole cluster with one broker, and what its clients are told.
gem_sim_test(broker
    SOURCES
        test_broker.c broker/checks.c broker/consuming.c broker/drill.c broker/moving.c broker/nodes.c
        broker/peer.c broker/producing.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_broker_service_planted gem_broker_topic_planted
        gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime
    TIMEOUT 900)
if(TARGET sim_broker)
    foreach(name ledger_create ledger_open ledger_append ledger_append_summed ledger_free ledger_read
            ledger_close ledger_delete meta_record_read meta_record_list meta_record_create meta_record_create_ephemeral
            meta_record_create_child meta_record_write meta_record_delete meta_record_change)
        target_link_options(sim_broker PRIVATE -Wl,--wrap=${name})
    endforeach()
endif()

# Clusters that replicate a topic to each other.
gem_sim_test(replication
    SOURCES
        test_replication.c test_replication_apart.c test_replication_purges.c regions/clients.c
        test_replication_groups.c kafka/link.c kafka/requests.c
        regions/flood.c regions/founding.c regions/operator.c regions/pair.c
        regions/servers.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime gem::jansson
    TIMEOUT 900)
if(TARGET sim_replication)
    target_link_options(sim_replication PRIVATE
        -Wl,--wrap=client_producer_replication_level -Wl,--wrap=replication_marker_decode)
endif()

# Clusters that exchange the configs and deletions of topics.
gem_sim_test(definitions
    SOURCES test_definitions.c regions/operator.c regions/servers.c regions/clients.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime gem::jansson)

# How long topics are away when their broker is killed.
gem_sim_test(failover
    SOURCES test_failover.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# What listeners use: identity, resolve, attach, and the table of listeners.
gem_sim_test(service_seam
    SOURCES service/stage.c service/test_identity.c service/test_listener.c service/test_resolve.c
        service/attaching.c service/test_attach.c service/test_topic_load.c service/test_logins.c
        service/resolve_batch.c
        ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# Half messages of an application with a database, on two whole brokers.
gem_sim_test(halves
    SOURCES queues/halves/shop.c queues/halves/test_halves.c service/cluster.c
        ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_test_lib gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime
    TIMEOUT 600)
if(TARGET sim_halves)
    target_link_options(sim_halves PRIVATE -Wl,--wrap=managed_absence_judge,--wrap=managed_ledger_append)
endif()

# Delayed messages on their way from a staging topic to its target, on two whole brokers.
gem_sim_test(scheduled
    SOURCES queues/scheduled/test_scheduled.c queues/halves/shop.c service/cluster.c
        ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_test_lib gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime
    TIMEOUT 600)

# The ids of the schema registry, on two brokers under faults.
gem_sim_test(registry
    SOURCES service/cluster.c service/test_registry.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_test_lib gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# Managing topics through broker/service, on two brokers with two loops each.
gem_sim_test(manage
    SOURCES service/cluster.c service/managing.c service/test_manage.c service/test_manage_faults.c service/test_manage_rights.c service/test_rules.c service/tokens.c
        ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# Split batches, priorities and prefetched delays on whole brokers that are killed.
gem_sim_test(queue_split
    SOURCES queues/split/driver.c queues/split/test_prefetch.c queues/split/test_priorities.c queues/split/test_split.c
        service/cluster.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_test_lib gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime
    TIMEOUT 600)
# Retries and dead letters on the same two brokers.
gem_sim_test(queue_retries
    SOURCES queues/retries/test_retries.c queues/retries/test_retry_drill.c queues/retries/test_send_back.c
        queues/retries/workers.c queues/split/driver.c service/tokens.c
        service/cluster.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_test_lib gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime
    TIMEOUT 600)
if(TARGET sim_queue_retries)
    target_link_options(sim_queue_retries PRIVATE -Wl,--wrap=managed_ledger_delete)
endif()

# Side logs of topics and subscriptions, on the same two brokers.
gem_sim_test(queue_side_log
    SOURCES queues/test_side_log.c service/cluster.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_test_lib gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# Which broker has which topics, on a metadata node.
gem_sim_test(owners
    SOURCES owners/test_owners.c owners/test_owners_drill.c owners/test_owners_move.c owners/test_owners_split.c owners/test_owners_table.c owners/shared_table.c owners/stage.c
        meta/clients.c meta/history.c meta/nodes.c meta/world.c
    DEPENDS gem_broker_owners gem_broker_units gem_broker_topic gem_ledger gem_meta_node gem_meta_client gem_sim
        gem_proto gem_runtime)

if(TARGET sim_owners)
    foreach(name client_producer_open client_producer_send client_producer_close)
        target_link_options(sim_owners PRIVATE -Wl,--wrap=${name})
    endforeach()
endif()

# Which sessions of a broker may write, by the role of its cluster.
gem_sim_test(role_guard
    SOURCES owners/test_role_guard.c owners/stage.c meta/clients.c meta/history.c meta/nodes.c meta/world.c
    DEPENDS gem_broker_node gem_ledger gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# The load manager: which broker gets which bundle, and what moves.
gem_sim_test(load
    SOURCES test_load.c test_load_decisions.c owners/stage.c meta/clients.c meta/history.c meta/nodes.c meta/world.c
    DEPENDS gem_broker_load_manager gem_broker_owners gem_broker_topic gem_ledger gem_meta_node gem_meta_client gem_sim
        gem_proto gem_runtime)

# Compactions of a topic whose broker is killed at each of its calls to storage.
gem_sim_test(compaction
    SOURCES test_compaction.c test_compaction_readers.c compaction/broker.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_broker_features gem_bookie_repairer gem_ledger gem_bookie_node gem_meta_node gem_meta_client gem_sim
        gem_proto gem_runtime
    TIMEOUT 600)
if(TARGET sim_compaction)
    foreach(name ledger_create ledger_open ledger_append ledger_read ledger_close ledger_delete meta_record_change)
        target_link_options(sim_compaction PRIVATE -Wl,--wrap=${name})
    endforeach()
endif()

# Transactions on the topics and subscriptions of a broker.
gem_sim_test(transactions
    SOURCES test_transactions.c transactions/client.c transactions/copying.c transactions/test_former_owner.c
        transactions/test_damaged_marker.c transactions/test_segments.c
        queues/split/driver.c service/cluster.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_test_lib gem_broker_node gem_broker_config gem_bookie_repairer gem_client gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime
    TIMEOUT 600)
if(TARGET sim_transactions)
    target_link_options(sim_transactions PRIVATE -Wl,--wrap=managed_ledger_read -Wl,--wrap=broker_snapshot_put)
endif()

# The key index and the history of a topic that moves between two brokers.
gem_sim_test(trace
    SOURCES queues/test_trace.c handles/places.c handles/stage.c handles/users.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_test_lib gem_broker_handles gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# Writers and subscribers of broker/service on two brokers with two loops.
gem_sim_test(handles
    SOURCES test_handles.c test_handle_drill.c test_handle_ends.c test_handle_options.c handles/places.c handles/stage.c handles/users.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_test_lib gem_broker_handles gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# Fetches, state machines and WebSockets on two whole brokers.
gem_sim_test(service
    SOURCES
        service/cluster.c service/fetching.c service/test_fetch.c service/test_former_standby.c service/test_machines.c service/test_websocket.c
        service/test_fetch_remote.c service/test_read_ahead.c service/test_storage_policies.c service/test_unclaimed.c service/test_zones.c service/tokens.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_broker_rpc gem_broker_fetch gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger
        gem_bookie_node gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)
if(TARGET sim_service)
    target_link_options(sim_service PRIVATE -Wl,--wrap=managed_ledger_append)
endif()

# Two whole brokers whose links are cut.
gem_sim_test(reach
    SOURCES service/test_reach.c service/cluster.c service/fetching.c kafka/client.c kafka/link.c kafka/requests.c
        ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# The log of an MQTT shard on two whole brokers.
gem_sim_test(shard_log
    SOURCES service/cluster.c service/shard_model.c service/test_shard_log.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_broker_mqtt gem_broker_machines gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger
        gem_bookie_node gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# Time to live of messages, and the mover, on two whole brokers.
gem_sim_test(expiry
    SOURCES queues/expiry/test_expiry.c queues/expiry/test_mover.c queues/expiry/users.c service/cluster.c
        ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_test_lib gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)

# Filters of subscriptions and consumers, on two whole brokers.
gem_sim_test(filters
    SOURCES queues/filters/test_cases.c queues/filters/test_drill.c queues/filters/test_sweeper.c
        queues/filters/workers.c service/cluster.c ledger/founder.c ledger/nodes.c ledger/stack.c
    DEPENDS gem_test_lib gem_broker_node gem_broker_config gem_client gem_bookie_repairer gem_ledger gem_bookie_node
        gem_meta_node gem_meta_client gem_sim gem_proto gem_runtime)
