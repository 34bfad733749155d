# Transaction coordinators.
gem_library(gem_broker_transactions
    SOURCES assignment.c coordinators.c remote.c
    DEPENDS gem_transaction_coordinator gem_broker_features gem_broker_replication gem_broker_auth gem_broker_owners gem_broker_topic
        gem_broker_base gem_client gem_meta_client gem_proto gem_runtime)

# One coordinator, without connections.
gem_library(gem_transaction_coordinator
    SOURCES coordinator.c log.c log_record.c participants.c roles.c table.c
    DEPENDS gem_broker_managed gem_proto gem_runtime)
